// This node's part in the cluster's datastore: starts it once the log has founded it, and connects
// it with the links and with the membership (`DatastoreCoordinator`).

import Basics
package import DatastoreServer
import Logging
import Membership
import NIOCore
package import NodeKit
import Platform
import Replication
import Synchronization
import Transport

package final class DatastoreMember: Sendable {
  let context: NodeContext
  var loop: any EventLoop { context.datastoreLoop }

  /// What the membership's event loop tells.
  struct Membership {
    var links: SplitLinks?
    var appliedState: AppliedState?
    var driver: ReplicaDriver?
    var coordinator = DatastoreCoordinator()
    var isRequested = false
    var sizeLimit = Policy().datastoreLimitBytes
    /// When the running datastore has last reported its progress; nil if none runs.
    var lastProgress: Instant?
  }
  let membership = Mutex(Membership())
  /// What is damaged or missing since the last start; nil if nothing is.
  let firstExamination: EventLoopFuture<String?>

  /// What only the datastore's event loop accesses.
  final class LoopState {
    var node: DatastoreNode?
    /// Clients that connected before the datastore runs.
    var waiting: [EventLoopPromise<String?>] = []
    /// Why the cluster has not begun a datastore, as clients were told; nil if none asked for it.
    var refusal: String?
    /// Why the datastore ended; nil if it did not.
    var failure: String?
    /// Whether it did not start because its files are damaged, and no other node has the objects.
    var isDamaged = false
    var isStopped = false
  }
  let state: NIOLoopBound<LoopState>

  init(_ context: NodeContext) async throws {
    self.context = context
    let loop = context.datastoreLoop
    // Only an agent that was killed leaves its socket. It may have met damage.
    let wasKilled = context.directory.exists(context.directory.socket)
    firstExamination = Self.examine(context, isWhole: wasKilled)
    state = try await loop.submit { NIOLoopBound(LoopState(), eventLoop: loop) }.get()
  }

  func attach(_ links: SplitLinks, _ appliedState: AppliedState, _ driver: ReplicaDriver) {
    membership.withLock {
      $0.links = links
      $0.appliedState = appliedState
      $0.driver = driver
    }
    startIfFounded()
  }

  // MARK: Called by the membership's event loop

  /// Takes the datastore's limit, founding and roles from a new state of the cluster.
  func follow(_ cluster: Cluster) {
    let limit = cluster.policy.datastoreLimitBytes
    if membership.withLock({ exchange(&$0.sizeLimit, with: limit) }) != limit {
      loop.execute { self.state.value.node?.sizeLimit = limit }
    }
    // Before the newest recovery, the log describes a datastore that does not exist any more.
    guard cluster.lastIndex >= context.file.recovery?.index ?? 0 else { return }
    let changed = membership.withLock { $0.coordinator.follow(cluster) }
    if let changed { loop.execute { self.state.value.node?.step(.roles(changed)) } }
    startIfFounded()
  }

  func follow(_ replica: Replica) {
    let leader = replica.leader
    membership.withLock { $0.coordinator.followLeadership(of: replica) }
    loop.execute { self.state.value.node?.step(.preferLeader(leader?.rawValue)) }
    startIfFounded()
  }

  /// The membership finds this node's disk to be an old copy, or has caught up again.
  func trust(_ isTrusted: Bool) {
    membership.withLock { $0.coordinator.isDoubtful = !isTrusted }
    loop.execute { self.state.value.node?.step(.trust(isTrusted)) }
  }

  // MARK: Called by the datastore's event loop

  /// Frames come only after the membership's replica has handled what the peer sent before them. So
  /// a node that learns from its peer that its disk is an old copy abstains before it is asked.
  func handle(_ event: SideEvent) {
    switch event {
    case .frames(let peer, let payloads):
      for payload in payloads { state.value.node?.receive(payload, from: peer) }
    case .closed(let peer): state.value.node?.linkClosed(peer)
    case .dropped(let peer, let count): state.value.node?.dropped(frames: count, to: peer)
    }
  }

  // MARK: Starting

  private func startIfFounded() {
    let isDue = membership.withLock { $0.links != nil && $0.coordinator.takeStart() }
    if isDue { start(after: firstExamination) }
  }

  /// Opens the files. Those that are damaged have been set aside.
  func start(_ founding: DatastoreFounding) {
    let directory = context.directory
    do {
      let coordinator = membership.withLock { $0.coordinator }
      if coordinator.isDoubtful, !directory.exists(directory.datastoreDoubt) {
        try directory.write([], to: directory.datastoreDoubt)
      }
      try directory.makeDirectory(directory.datastore)
      var options = DatastoreOptions(
        cluster: context.file.clusterID?.rawValue ?? 0, node: context.file.nodeID?.rawValue ?? 0,
        directory: directory.datastore, founders: DatastoreRoles(founding))
      options.isDoubtful = directory.exists(directory.datastoreDoubt)
      options.hasLostObjects = try directory.read(directory.datastoreDoubt) == Self.lostObjects
      options.sizeLimit = membership.withLock { $0.sizeLimit }
      options.progressInterval = context.settings.watchProgress
      let node = try DatastoreNode(options, host: host, on: loop)
      state.value.node = node
      state.value.failure = nil
      // It has promised nothing yet. From now on, missing files are lost ones.
      try directory.write([], to: directory.datastoreMark)
      for input in coordinator.firstInputs { node.step(input) }
      answerWaiting(.success(nil))
    } catch {
      failToStart(error)
    }
  }

  func fail(_ reason: String, _ advice: String = "Restart the agent once the cause is removed") {
    if state.value.failure != reason {
      context.logger.error(
        "the datastore ended on this node: \(reason). Membership goes on. \(advice)")
    }
    state.value.node?.close()
    membership.withLock { $0.driver }?.post(.datastore(.ended))
    membership.withLock { $0.lastProgress = nil }
    state.value.failure = reason
    state.value.node = nil
    answerWaiting(.failure(Failure(reason)))
  }

  private func answerWaiting(_ result: Result<String?, any Error>) {
    for promise in state.value.waiting { promise.completeWith(result) }
    state.value.waiting = []
  }

  private var host: DatastoreHost {
    DatastoreHost(
      send: { [self] frames, peer in
        let links = membership.withLock { $0.links }
        links?.sendAside(frames, to: peer)
      },
      failed: { [self] reason, isOutvoted in
        loop.execute { self.recover(from: reason, isOutvoted: isOutvoted) }
      },
      members: { [self] in members },
      progressed: { [self] progress in
        let (driver, roles) = membership.withLock {
          $0.lastProgress = MonotonicClock.now()
          return ($0.driver, $0.coordinator.follow(progress))
        }
        driver?.post(.datastore(progress))
        if let roles { loop.execute { self.state.value.node?.step(.roles(roles)) } }
      },
      abstains: { [self] in remember(doubt: $0) },
      examine: { try LogExamination.datastoreDamage(in: $0, isWhole: true) },
      randomNumber: { Random.number() }, clock: { MonotonicClock.now() }, logger: context.logger)
  }

  /// Remembers over restarts whether this node abstains.
  private func remember(doubt abstains: Bool) {
    let directory = context.directory
    do {
      if abstains {
        try directory.write([], to: directory.datastoreDoubt)
      } else {
        try directory.remove(directory.datastoreDoubt)
      }
    } catch {
      loop.execute { self.fail("\(error)") }
    }
  }

  private var members: [EtcdMember] {
    guard let directory = membership.withLock({ $0.appliedState })?.directory else { return [] }
    let roles = membership.withLock { $0.coordinator.roles }
    return directory.controlPlane.map { entry in
      EtcdMember(
        id: entry.id.rawValue, name: entry.name,
        peerURL: entry.datastore.map { "https://\($0)" } ?? "",
        clientURL: clientURL(of: entry.id, at: entry.datastore?.host),
        isLearner: roles?.voters.contains(entry.id.rawValue) != true)
    }
  }

  /// Returns where a node serves clients. If this node serves on its own address or on all, the
  /// others are taken to do the same. Otherwise their addresses are unknown.
  private func clientURL(of node: NodeID, at host: Host?) -> String? {
    guard let api = context.settings.datastoreAPI else { return nil }
    if api.host == context.settings.address || api.host.isUnspecified { return host.map(api.url) }
    return node == context.file.nodeID ? api.description : nil
  }

  // MARK: Clients

  /// Founds the datastore if the cluster has none yet. Succeeds with nil once it runs, or with the
  /// reason why the cluster cannot begin one.
  func running() -> EventLoopFuture<String?> {
    if state.value.node != nil { return loop.makeSucceededFuture(nil) }
    if let failure = state.value.failure { return loop.makeFailedFuture(Failure(failure)) }
    let promise = loop.makePromise(of: String?.self)
    state.value.waiting.append(promise)
    found()
    return promise.futureResult
  }

  private func found() {
    let driver = membership.withLock { membership -> ReplicaDriver? in
      guard membership.coordinator.founding == nil, !membership.isRequested else { return nil }
      membership.isRequested = true
      return membership.driver
    }
    guard let driver else { return }
    context.tasks.start { [self] in
      let refusal = await requestFounding(driver)
      membership.withLock { $0.isRequested = false }
      guard let refusal else { return }
      loop.execute {
        // Clients ask again and again.
        if self.state.value.refusal != refusal {
          self.context.logger.warning("clients of the datastore are refused: \(refusal)")
        }
        self.state.value.refusal = refusal
        self.answerWaiting(.success(refusal))
      }
    }
  }

  /// Asks the cluster to begin the datastore. Returns why it does not; nil if it has begun.
  private func requestFounding(_ driver: ReplicaDriver) async -> String? {
    let request = Request(
      id: .generate(), command: .foundDatastore, actor: context.file.name,
      origin: context.file.nodeID)
    if let refusal = await driver.outdated(request) { return refusal.message }
    return switch await driver.submit(request, timeout: .seconds(30)) {
    case .committed: nil
    case .refused(_, _, let message): message
    case .unknown, .notLeader: "the datastore has not begun, because the cluster has no leader"
    }
  }

  // MARK: Questions of operators

  package var isFounded: Bool { membership.withLock { $0.coordinator.founding != nil } }

  /// Where clients connect over the network: a URL for each control-plane node.
  package var urls: [String] {
    guard let api = context.settings.datastoreAPI else { return [] }
    return api.isPlain ? [api.description] : members.compactMap(\.clientURL)
  }

  package struct Condition: Sendable {
    package var state: DatastoreAnswer.State
    /// Why it failed, or why it cannot begin.
    package var failure: String?
    /// Nil while it does not run.
    package var report: DatastoreReport?
  }

  package func condition() async throws -> Condition {
    let isFounded = isFounded
    return try await loop.submit {
      let state = self.state.value
      if let failure = state.failure { return Condition(state: .failed, failure: failure) }
      guard let node = state.node else {
        return isFounded
          ? Condition(state: .starting) : Condition(state: .absent, failure: state.refusal)
      }
      let report = node.condition
      if report.awaitsCopy { return Condition(state: .empty, report: report) }
      // After a start, the last part of a copy is applied once there is a leader.
      let isLoading = report.isLoading && report.leader != nil
      return Condition(state: isLoading ? .loading : .running, report: report)
    }.get()
  }

  /// For how long its event loop has stood still, if three reports are missing. A disk that
  /// hangs can stop the loop at a mapped page, and no other question is answered then.
  package var standstill: Duration? {
    guard let last = membership.withLock({ $0.lastProgress }) else { return nil }
    let age = MonotonicClock.now() - last
    return age >= DatastoreProgress.interval * 3 + .seconds(1) ? age : nil
  }

  /// Whether it has failed, or takes no writes because its disk is full.
  package var isBroken: Bool {
    get async {
      let isBroken = loop.submit {
        self.state.value.failure != nil || self.state.value.node?.isDiskFull == true
      }
      // This fails only if the event loop has shut down.
      return (try? await isBroken.get()) == true
    }
  }

  /// The number of connections of clients that know no other node.
  package var localConnections: Int {
    get async {
      // This fails only if the event loop has shut down, which closes all connections.
      let count = try? await loop.submit {
        self.state.value.node?.service?.localConnectionCount ?? 0
      }.get()
      return count ?? 0
    }
  }

  /// Returns whether the datastore has keys. Waits until it runs, and does not found it.
  package func hasKeys() async throws -> Bool {
    guard isFounded else { return false }
    _ = try await loop.flatSubmit { self.running() }.get()
    return try await loop.submit { self.state.value.node?.hasKeys ?? false }.get()
  }

  /// Returns the first keys of a datastore that runs.
  package func keys(limit: Int) async throws -> [String] {
    try await loop.submit { try self.state.value.node?.keys(limit: limit) ?? [] }.get()
  }

  // MARK: Stopping

  /// Hands leadership over, so that clients of other nodes need not wait for an election.
  func handOver() { loop.execute { self.state.value.node?.step(.handOver) } }

  func stop() async {
    // Both calls fail only if the event loop has shut down.
    try? await loop.submit {
      self.answerWaiting(.failure(Failure("this node is stopping")))
      self.state.value.node?.close()
    }.get()
    // The files may be moved after this.
    try? await loop.flatSubmit {
      self.state.value.isStopped = true
      return self.state.value.node?.close() ?? self.loop.makeSucceededVoidFuture()
    }.get()
  }
}
