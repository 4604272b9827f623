// The agent: a process that runs one node, whose role and cluster can change without a restart.
//
// It holds the running node (control plane, worker or departed) and its servers. Only one change of
// role or cluster runs at a time. `Daemon+Start` starts and stops it.

import AgentAPI
import Certificates
import FoundationEssentials
import Hooks
import Logging
import Membership
import NIOCore
import NIOPosix
import NodeFiles
import NodeOptions
import Platform
import Projections
import Replication
import Schema
import Synchronization

package final class Daemon: Sendable {
  /// What this node currently is.
  enum Mode: Sendable {
    case starting
    case controlPlane(ControlPlane)
    case worker(WorkerNode)
    /// Removed from its cluster, as a verified member said.
    case departed(NodeFile.DepartureRecord)
  }

  struct State: Sendable {
    var mode = Mode.starting
    var identity: NodeIdentity
    var file: NodeFile
    /// Whether the agent is stopping.
    var isStopping = false
    /// Whether this machine has another address, so that the process restarts instead of ending.
    var hasMoved = false
    /// Whether the process received SIGTERM or SIGINT.
    var isTerminationRequested = false
    /// The change in progress, like "a join".
    var changeInProgress: String?
    /// The digest of the connection string of a join in progress.
    var joinDigest: String?
    /// Whether `--cancel` ended the change in progress.
    var isCancelled = false
    /// The departure that a verified member reported during a leave, which is then complete, or
    /// during a join, which is then in vain.
    var reportedDeparture: NodeFile.DepartureRecord?
  }

  /// Held for as long as the agent runs.
  private let lock: AgentLock
  private let currentSettings: Mutex<Settings>
  let logger: Logger
  let hooks: HookRunner
  /// Runs the replica and the links.
  let replicaGroup: MultiThreadedEventLoopGroup
  let datastoreGroup: MultiThreadedEventLoopGroup
  /// Runs HTTP and the proxy.
  let httpGroup: MultiThreadedEventLoopGroup
  let state: Mutex<State>
  let servers = Mutex(Servers())
  /// Browsers that may open the history page.
  let pages = Mutex(PageAccess())
  let componentAlerts = Mutex(ComponentAlerts())
  let invitations = Mutex(InvitationDrafts())
  let backups = Mutex(BackupLedger())
  /// What this node knows of clusters that continue the history of its own.
  let successions = Mutex(SuccessionState())
  /// The cluster whose history this one continues, if this node formed it.
  let predecessor = Mutex<Succession?>(nil)
  /// Lost nodes that still run a control plane.
  let rivals = Mutex<[Alert]>([])
  /// Random for each start. Two addresses with the same number are one agent; with different
  /// numbers, two agents use this node's identity.
  let startNumber = hex(Random.bytes(8))
  /// Signalled once, when the process must end.
  let end = EndSignal()

  struct Servers: Sendable {
    var cluster: [HTTPServer] = []
    var kubernetes: KubernetesServer?
    /// The proxy of a control-plane node.
    var proxy: ControlPlaneProxy?
    var watch: APIServerWatch?
    var datastore: DatastoreServer?
    var observer: KubernetesObserver?
    var components: RunningComponents?
    var local: HTTPServer?
    var metrics: HTTPServer?
    var client: ClusterClient?
    var pendingConnections: PendingConnections?
  }

  init(
    lock: AgentLock, settings: Settings, identity: NodeIdentity, file: NodeFile, logger: Logger,
    coreGroup: MultiThreadedEventLoopGroup, datastoreGroup: MultiThreadedEventLoopGroup,
    group: MultiThreadedEventLoopGroup
  ) {
    self.lock = lock
    currentSettings = Mutex(settings)
    self.logger = logger
    hooks = HookRunner(settings, logger: logger)
    self.replicaGroup = coreGroup
    self.datastoreGroup = datastoreGroup
    self.httpGroup = group
    state = Mutex(State(identity: identity, file: file))
  }

  var settings: Settings { currentSettings.withLock { $0 } }
  var directory: DataDirectory { settings.dataDirectory }
  var mode: Mode { state.withLock { $0.mode } }
  var isStopping: Bool { state.withLock { $0.isStopping } }
  var mustRestart: Bool { state.withLock { $0.hasMoved && !$0.isTerminationRequested } }
  var identity: NodeIdentity { state.withLock { $0.identity } }
  var file: NodeFile { state.withLock { $0.file } }

  var context: NodeContext {
    NodeContext(
      settings: settings, identity: identity, file: file, coreLoop: replicaGroup.next(),
      datastoreLoop: datastoreGroup.next(),
      group: httpGroup, logger: logger)
  }

  var client: ClusterClient {
    servers.withLock { servers in
      if let client = servers.client { return client }
      let client = ClusterClient(identity: identity, group: httpGroup)
      servers.client = client
      return client
    }
  }

  func updateSettings(_ change: (inout Settings) -> Void) {
    currentSettings.withLock { change(&$0) }
  }

  /// The limit on connections from non-members, shared by all open ports.
  var pendingConnections: PendingConnections {
    servers.withLock { servers in
      if let pendingConnections = servers.pendingConnections { return pendingConnections }
      let pendingConnections = PendingConnections(logger: logger) { [weak self] key in
        guard case .controlPlane(let node) = self?.mode else { return false }
        return node.appliedState.directory.entry(key) != nil
      }
      servers.pendingConnections = pendingConnections
      return pendingConnections
    }
  }

  /// Starts a change of role or cluster.
  /// - Throws: `Failure` that names a change already in progress.
  func beginChange(_ what: String, joining digest: String? = nil) throws {
    try state.withLock { state throws(Failure) in
      if let current = state.changeInProgress {
        throw Failure("\(current) is under way on this node; wait for it", .timedOut)
      }
      state.changeInProgress = what
      state.joinDigest = digest
    }
  }

  func endChange() {
    state.withLock { state in
      state.changeInProgress = nil
      state.joinDigest = nil
      state.isCancelled = false
    }
  }

  // MARK: Questions about itself

  /// Returns the running control-plane node, or explains why `verb` is impossible here.
  /// - Throws: `APIError` with the reason.
  func controlPlane(_ verb: String) throws -> ControlPlane {
    switch mode {
    case .controlPlane(let node): return node
    case .worker:
      throw APIError(
        "cannot \(verb) here: \(settings.name) is a worker of its cluster; run the command on a "
          + "control-plane node", code: "worker", .refused)
    case .departed(let departure): throw Self.departed(departure)
    case .starting:
      throw APIError("cannot \(verb) yet: the agent is starting", code: "starting", .timedOut)
    }
  }

  static func departed(_ departure: NodeFile.DepartureRecord) -> APIError {
    APIError(
      departure.isByRecovery
        ? "the cluster was recovered without this node, which is turned away: \(departure.summary)."
          + " To bring it back, run `muster rejoin` here. Changes that only this node has then"
          + " stay in archive/; `muster recover` names them"
        : "this node is no member of its cluster any more: \(departure.summary). To make it a "
          + "cluster of its own, run `muster leave` here",
      code: "departed", .failed)
  }

  /// Why this node is not ready; nil if it is.
  var unreadiness: String? {
    if isStopping { return "stopping" }
    return switch mode {
    case .starting: "starting"
    case .departed: "this node departed from its cluster"
    case .worker(let worker): worker.unreadiness
    case .controlPlane(let node):
      if node.appliedState.leader == nil {
        "no leader is known"
      } else if !node.appliedState.directory.isFormed {
        "the log has not arrived yet"
      } else {
        nil
      }
    }
  }

  /// Returns the member with that key from the applied state.
  /// - Throws: `APIError` if there is none; with details if it departed.
  func member(_ key: Digest) throws -> MemberDirectory.Entry {
    // The caller may know this worker as a control-plane node; this error makes it ask others.
    if case .worker = mode { _ = try controlPlane("answer for the cluster") }
    guard case .controlPlane(let node) = mode else { throw Routes.forbidden }
    let (departed, member) = node.appliedState.withDirectory {
      ($0.departed(key), $0.member(key) ?? $0.introduced[key])
    }
    if let departed { throw Self.departed(NodeFile.DepartureRecord(departed)) }
    guard let member else { throw Routes.forbidden }
    return member
  }

  /// Records contact with a worker, and the index of its endpoint list.
  func noteContact(with key: Digest, endpointIndex index: UInt64?) throws {
    let member = try member(key)
    if member.role == .worker, case .controlPlane(let node) = mode {
      node.driver.post(.workerContact(member.id))
      if let index { node.appliedState.notePoll(member.id, index: index) }
    }
  }

  /// Returns the membership of a key. A worker, which has no log, asks the control plane.
  func membershipStatus(of key: Digest) async throws -> SelfAnswer {
    if case .worker(let worker) = mode {
      let text = try await worker.ask("/v1/self?of=\(key)")
      return try JSON.decode(SelfAnswer.self, Array(text.utf8))
    }
    let directory = try controlPlane("look up members").appliedState.directory
    let cluster = directory.cluster.description
    if let departed = directory.departed(key) {
      return SelfAnswer(
        standing: "departed", cluster: cluster, departure: NodeFile.DepartureRecord(departed))
    }
    let entry = directory.member(key) == nil ? nil : directory.entry(key)
    return SelfAnswer(
      standing: entry == nil ? "unknown" : "member", cluster: cluster,
      workerSince: entry?.role == .worker ? entry?.since : nil,
      endpoints: entry == nil ? nil : directory.endpoints,
      alerts: entry.map { entry in alerts.filter { $0.node == entry.id.description } })
  }
}

/// Signals the end of the process, with its outcome.
final class EndSignal: Sendable {
  private struct State {
    var outcome: Result<Void, Failure>?
    var waiter: CheckedContinuation<Result<Void, Failure>, Never>?
  }
  private let state = Mutex(State())

  func finish(_ outcome: Result<Void, Failure>) {
    let waiter = state.withLock { state -> CheckedContinuation<Result<Void, Failure>, Never>? in
      guard state.outcome == nil else { return nil }
      state.outcome = outcome
      defer { state.waiter = nil }
      return state.waiter
    }
    waiter?.resume(returning: outcome)
  }

  func wait() async -> Result<Void, Failure> {
    await withCheckedContinuation { continuation in
      let outcome = state.withLock { state in
        if state.outcome == nil { state.waiter = continuation }
        return state.outcome
      }
      if let outcome { continuation.resume(returning: outcome) }
    }
  }
}
