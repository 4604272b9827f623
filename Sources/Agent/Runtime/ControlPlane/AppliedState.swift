// The state that a control-plane node has applied, shared with the rest of the agent.
//
// The replica's event loop writes it. HTTP handlers, links and followers read it from any thread
// and wait for changes on `applied` or `endpoints`.

package import Basics
import EventLog
import Logging
package import Membership
package import NIOCore
package import NodeKit
package import Platform
import Raft
package import Replication
import Synchronization
import Transport

package final class AppliedState: Sendable {
  /// The applied index.
  package let applied: VersionSignal
  /// The index of the last change to the endpoints.
  package let endpoints: VersionSignal
  /// Grows whenever the leader changes, or a link closes.
  package let contactChanges: VersionSignal

  private struct State {
    var directory: MemberDirectory
    var leader: NodeID?
    /// When the last known leader was lost; nil while a leader is known.
    var leaderLost: Instant?
    /// Whether any leader has been known since this agent started.
    var knewLeader = false
    var appliedIndex: UInt64 = 0
    var peers: [PeerTarget] = []
    /// The last two greetings of each admitted peer, the latest first.
    var greetings: [UInt64: [(greeting: PeerGreeting, address: Address?)]] = [:]
    /// Datastore addresses that peers announce and the log does not have yet. A peer that moved has
    /// to be dialled at its new address before it can tell the log.
    var announcedAddresses: [UInt64: Address] = [:]
    /// The index of the endpoint list that each worker last polled with, and when.
    var polls: [NodeID: (index: UInt64, at: Instant)] = [:]
    var onPeers: (@Sendable ([PeerTarget]) -> Void)?
    var isClosed = false
  }
  private let state: Mutex<State>
  package let links = OpenLinks()
  /// The latest encoded answer for `/v1/endpoints`.
  private let encodedEndpoints = Mutex<(answer: EndpointsAnswer, body: ByteBuffer)?>(nil)
  let context: NodeContext
  /// Members whose identity two agents use.
  let duplicates = Mutex(DuplicateAgents())
  /// Members that were refused for their release.
  let outdatedPeers = Mutex<Set<NodeID>>([])
  /// Address changes of members, as they are applied.
  package let addressChanges: AsyncStream<AddressChange>
  private let addressChangesContinuation: AsyncStream<AddressChange>.Continuation
  /// Whether a peer connection was rejected since the last `takeRejectedConnection()`.
  private let hasRejectedConnection = Atomic(false)
  private let ownID: NodeID
  private let hello: Hello
  private let log: EventLog

  init(context: NodeContext, log: EventLog) throws {
    guard let cluster = context.file.clusterID, let ownID = context.file.nodeID else {
      throw Failure("cannot start: \(context.directory.nodeFile) names no node", .damaged)
    }
    self.context = context
    self.log = log
    self.ownID = ownID
    // HTTP requests wait here, up to ten thousand: their timers stay off the replica's event loop.
    let loop = context.group.next()
    applied = VersionSignal(loop: loop)
    endpoints = VersionSignal(loop: loop)
    contactChanges = VersionSignal(loop: loop)
    (addressChanges, addressChangesContinuation) = AsyncStream.makeStream(
      bufferingPolicy: .bufferingNewest(256))
    let stored = try StoredIntroductions.load(context.directory)
    let directory = stored.directory(of: cluster, for: ownID)
    state = Mutex(State(directory: directory, leaderLost: MonotonicClock.now()))
    hello = Hello(
      protocolVersion: Version.protocolNumber, cluster: cluster, incarnation: 1, node: ownID,
      boot: log.bootNumber, nonce: Random.number(), lastIndex: 0, appliedIndex: 0,
      format: UInt32(Version.newestEventFormat), introductions: stored.introductions,
      datastore: context.settings.datastoreAddress)
  }

  package var directory: MemberDirectory { state.withLock { $0.directory } }
  /// Reads the directory without copying it.
  func withDirectory<T: Sendable>(_ body: (MemberDirectory) -> T) -> T {
    state.withLock { body($0.directory) }
  }
  /// Returns the endpoints for followers, encoded once for all of them.
  package func endpointsAnswer() throws -> (answer: EndpointsAnswer, body: ByteBuffer) {
    let answer = state.withLock { $0.directory.endpoints }
    return try encodedEndpoints.withLock { told in
      if let told, told.answer == answer { return told }
      let new = (answer, ByteBuffer(bytes: try JSON.encode(answer)))
      told = new
      return new
    }
  }

  package var appliedIndex: UInt64 { state.withLock { $0.appliedIndex } }
  package var leader: NodeID? { state.withLock { $0.leader } }
  /// Whether the node is stopping. Streams and long polls end then.
  package var isClosed: Bool { state.withLock { $0.isClosed } }

  /// The time since a leader was last known; zero while one is.
  package var timeWithoutLeader: Duration {
    guard let since = state.withLock({ $0.leaderLost }) else { return .zero }
    return MonotonicClock.now().elapsed(since: since)
  }

  /// Like `timeWithoutLeader`; nil if no leader has been known since this agent started.
  var sinceLeader: Duration? { state.withLock(\.knewLeader) ? timeWithoutLeader : nil }

  // MARK: Called by the replica's event loop

  /// Publishes newly applied events and the state after the last of them.
  /// - Parameter isInitial: publishes the members even if no event changed them.
  func publish(_ events: [RecordedEvent], _ cluster: Cluster, isInitial: Bool = false) {
    let parts: EventChanges = [.members, .datastoreRoles, .endpoints]
    let membership =
      isInitial || events.contains { !$0.envelope.event.type.changes.isDisjoint(with: parts) }
    let update = state.withLock { state -> ([PeerTarget], (@Sendable ([PeerTarget]) -> Void)?) in
      state.appliedIndex = cluster.lastIndex
      guard membership else { return ([], nil) }
      let previous = state.directory
      state.directory = previous.updated(with: cluster)
      for move in previous.addressChanges(in: events) { addressChangesContinuation.yield(move) }
      state.announcedAddresses = state.announcedAddresses.filter { id, _ in
        previous.datastore(of: id) == state.directory.datastore(of: id)
      }
      return (refreshPeers(&state), state.onPeers)
    }
    if let notify = update.1 { tellPeers(update.0, notify) }
    endpoints.advance(to: cluster.endpointIndex)
    applied.advance(to: cluster.lastIndex)
  }

  /// Records and logs the leader that the replica knows.
  func updateLeader(from replica: Replica, _ logger: Logger) {
    let leader = replica.leader
    let changed = state.withLock { state in
      let previous = state.leader
      state.leader = leader
      state.leaderLost = leader == nil ? (state.leaderLost ?? MonotonicClock.now()) : nil
      if leader != nil { state.knewLeader = true }
      return previous != leader
    }
    contactChanges.raise()
    guard changed else { return }
    if let leader {
      logger.info(
        "\(leader == ownID ? "this node" : directory.name(of: leader)) leads",
        metadata: ["term": "\(replica.raft.term)"])
    } else {
      logger.info("no leader is known", metadata: ["term": "\(replica.raft.term)"])
    }
  }

  /// Calls `notify` with the peers to keep links with, now and whenever they change.
  func onPeersChanged(_ notify: @escaping @Sendable ([PeerTarget]) -> Void) {
    let peers = state.withLock { state in
      state.onPeers = notify
      return refreshPeers(&state)
    }
    notify(peers)
  }

  /// Redials unreachable peers at once after an inbound link: the network works again.
  func redial(after peer: NodeID) {
    // Two agents with one identity close each other's links, so redialling at once would never end.
    if isDuplicated(peer) { return }
    let (peers, notify) = state.withLock { ($0.peers, $0.onPeers) }
    notify?(peers)
  }

  private func refreshPeers(_ state: inout State) -> [PeerTarget] {
    state.peers = state.directory.peers(without: ownID).compactMap { entry in
      dialAddress(of: entry, state).map {
        PeerTarget(
          id: entry.id.rawValue, address: HostPort($0.host.description, Int($0.port)),
          keyDigest: entry.key.bytes)
      }
    }
    return state.peers
  }

  /// Returns the address to dial: the one that the peer announced, else the operator's `--peer`,
  /// else the recorded one.
  private func dialAddress(of peer: MemberDirectory.Entry, _ state: State) -> Address? {
    if let announced = state.announcedAddresses[peer.id.rawValue] { return announced }
    guard let recorded = peer.datastore, state.greetings[peer.id.rawValue] == nil else {
      return peer.datastore
    }
    return context.settings.addressOverride(for: recorded, of: peer.name) ?? recorded
  }

  /// Notifies the links. A departed peer keeps its link for 500 ms, so that its last answer
  /// arrives.
  private func tellPeers(
    _ peers: [PeerTarget], _ notify: @escaping @Sendable ([PeerTarget]) -> Void
  ) {
    guard directory.hasDeparted else { return notify(peers) }
    context.coreLoop.scheduleTask(in: .milliseconds(500)) {
      let current = self.state.withLock { $0.peers }
      notify(current)
    }
  }

  /// Marks the node as stopping and wakes everybody who waits.
  package func close() {
    state.withLock { $0.isClosed = true }
    applied.wakeAll()
    endpoints.wakeAll()
    contactChanges.wakeAll()
    addressChangesContinuation.finish()
  }

  // MARK: Called by the links

  /// The encoded `Hello` that this node opens a connection with.
  var encodedHello: [UInt8] {
    var hello = hello
    hello.incarnation = max(1, directory.incarnation, recovery?.incarnation ?? 0)
    hello.lastIndex = log.lastIndex
    hello.appliedIndex = appliedIndex
    return hello.encoded()
  }

  /// Accepts a peer if the log has its key as a control-plane node, or a member introduced it.
  func admit(key bytes: [UInt8], greeting: [UInt8]) -> PeerAdmission {
    guard let key = Digest(bytes: bytes) else {
      return .refuse(reply: [0], reason: "its key has no digest")
    }
    let directory = directory
    if let departed = directory.departed(key) {
      let reply = NodeFile.DepartureRecord(departed)
      return .refuse(
        reply: (try? JSON.encode(reply)) ?? [0],
        reason: "\(departed.name) departed at index \(departed.index)")
    }
    guard let hello = try? Hello(decoding: greeting) else {
      return .refuse(reply: [0], reason: "its greeting is malformed")
    }
    guard hello.cluster == directory.cluster else {
      return .refuse(reply: [0], reason: "it is of cluster \(hello.cluster)")
    }
    let member = directory.entry(key)
    guard hello.format >= OldestPeer.format else {
      if let member { noteOutdated(member) }
      return .refuse(reply: [0], reason: OldestPeer.problem(with: "it"))
    }
    if let member, member.role == .controlPlane || member.id != hello.node {
      guard member.role == .controlPlane, member.id == hello.node else {
        return .refuse(reply: [0], reason: "\(member.name) is not the server it says")
      }
      recordGreeting(hello)
      return .accept(peer: member.id.rawValue)
    }
    guard let entry = directory.entry(introducedBy: hello, key: key),
      entry.since > member?.since ?? 0
    else {
      if let member {
        let reply = DemotionNotice(workerSince: member.since)
        return .refuse(
          reply: (try? JSON.encode(reply)) ?? [0],
          reason: "\(member.name) is a worker since index \(member.since)")
      }
      return .refuse(reply: [0], reason: "its key is not known here")
    }
    let update = state.withLock { state -> ([PeerTarget], (@Sendable ([PeerTarget]) -> Void)?) in
      state.directory.introduced[key] = entry
      return (refreshPeers(&state), state.onPeers)
    }
    if let notify = update.1 { context.coreLoop.execute { notify(update.0) } }
    recordGreeting(hello)
    return .accept(peer: entry.id.rawValue)
  }

  /// Remembers the datastore address that a peer announces, if the log has another.
  private func updateAnnouncedAddress(_ hello: Hello) {
    guard let address = hello.datastore else { return }
    let id = hello.node.rawValue
    let update = state.withLock { state -> ([PeerTarget], (@Sendable ([PeerTarget]) -> Void)?) in
      let moved = state.directory.datastore(of: id) == address ? nil : address
      guard state.announcedAddresses[id] != moved else { return ([], nil) }
      state.announcedAddresses[id] = moved
      return (refreshPeers(&state), state.onPeers)
    }
    if let notify = update.1 { context.coreLoop.execute { notify(update.0) } }
  }

  private func recordGreeting(_ hello: Hello) {
    let greeting = PeerGreeting(hello)
    let (isNew, otherAddress) = state.withLock { state -> (Bool, Address??) in
      let earlier = state.greetings[hello.node.rawValue] ?? []
      if earlier.first?.greeting == greeting { return (false, nil) }
      state.greetings[hello.node.rawValue] =
        [(greeting, hello.datastore)] + earlier.prefix(1)
      // An earlier start greets again after a newer one: both agents are alive.
      let isBack = earlier.count == 2 && earlier[1].greeting == greeting
      return (!isBack, isBack ? .some(earlier[0].address) : nil)
    }
    if let otherAddress { noteDuplicate(hello.node, at: [hello.datastore, otherAddress]) }
    if isNew { duplicates.withLock { $0.forget(hello.node) } }
    if !isDuplicated(hello.node) { updateAnnouncedAddress(hello) }
  }

  func noteRejectedConnection() { hasRejectedConnection.store(true, ordering: .relaxed) }
  package func takeRejectedConnection() -> Bool {
    hasRejectedConnection.exchange(false, ordering: .relaxed)
  }

  /// Returns the greeting with which a peer was last admitted.
  func greeting(of peer: UInt64) -> PeerGreeting? {
    state.withLock { $0.greetings[peer]?.first?.greeting }
  }

  /// The greeting of this start of the agent.
  var ownGreeting: PeerGreeting { PeerGreeting(hello) }

  /// Returns a signed introduction of a new member, after the introductions that prove this node's
  /// own membership.
  package func introduction(of node: NodeID, key: Digest, index: UInt64) throws -> [Introduction] {
    var introduction = Introduction(
      cluster: directory.cluster, incarnation: directory.incarnation, node: node, key: key,
      index: index, signer: context.identity.publicKeyDER, signature: [])
    introduction.signature = try context.identity.sign(introduction.statement)
    return hello.introductions.suffix(Introduction.chainLimit - 1) + [introduction]
  }

  // MARK: Polls of workers

  /// Records that a worker asked for endpoints newer than `index`.
  package func notePoll(_ worker: NodeID, index: UInt64) {
    state.withLock { $0.polls[worker] = (index, MonotonicClock.now()) }
  }

  /// The last poll of each worker that is still a member.
  package var polls: [String: ReplicaAnswer.WorkerPoll] {
    let now = MonotonicClock.now()
    return state.withLock { state in
      let members = Set(state.directory.members.map(\.id))
      state.polls = state.polls.filter { members.contains($0.key) }
      var out: [String: ReplicaAnswer.WorkerPoll] = [:]
      for (worker, poll) in state.polls {
        let age = now.elapsed(since: poll.at).wholeMilliseconds
        out[worker.description] = .init(index: poll.index, age: age)
      }
      return out
    }
  }

  // MARK: Waiting

  /// Waits until `isExpected` accepts the known leader.
  /// - Returns: false if the timeout ends first.
  package func waitForLeadership(
    timeout: Duration, until isExpected: @Sendable (NodeID?) -> Bool
  ) async -> Bool {
    // The wait throws only if the task is cancelled, which counts as a timeout.
    (try? await contactChanges.wait(until: Deadline(after: timeout)) { isExpected(leader) }) == true
  }
}

extension PeerGreeting {
  fileprivate init(_ hello: Hello) {
    self.init(boot: hello.boot, nonce: hello.nonce, format: hello.format)
  }
}
