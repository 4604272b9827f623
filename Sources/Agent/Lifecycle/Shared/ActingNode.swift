package import Basics
package import Logging
import Membership
package import NodeKit
package import Platform

/// What every act may know of the node that carries it out. Each act names what else it needs in a
/// protocol of its own, such as `JoinAccess`.
package protocol ActingNode: Sendable {
  /// The agent's options.
  var settings: AgentSettings { get }
  /// The node's id, cluster and role.
  var file: NodeFile { get }
  /// The digest of this node's key.
  var key: Digest? { get }
  /// What this node is at this moment.
  var phase: NodePhase { get }
  /// Whether the agent is about to end.
  var isStopping: Bool { get }
  /// The departure that a verified member has reported during a join or a leave.
  var reportedDeparture: NodeFile.DepartureRecord? { get }
  /// The time of all waits.
  var clock: any ServiceClock { get }
  /// Writes the agent's log lines.
  var logger: Logger { get }
  /// Lets one change of role or cluster run at a time.
  var changes: ChangeLock { get }
  /// The joins and leaves that have no outcome yet.
  var intents: any IntentStore { get }
  /// Sends requests to other nodes.
  var caller: any NodeCaller { get }

  /// Returns this control-plane node's replica, or throws why `verb` is impossible here.
  func replica(to verb: String) throws -> any ReplicaAccess
  /// Throws unless the node with this key answers at the address.
  func probe(_ key: Digest, at address: Address) async throws
  /// Throws if the old log could not be archived.
  func requireRoomToArchive() throws
  /// Changes this node.
  /// - Returns: the directory in `archive/` with the old log; nil if there was nothing to keep.
  @discardableResult
  func apply(_ change: NodeChange, report: @escaping ProgressHandler) async throws -> String?
}

/// What a node is in its cluster.
package enum NodePhase: Sendable {
  case starting
  case controlPlane(any ReplicaAccess)
  case worker(any WorkerLink)
  /// Removed from its cluster, as a verified member said.
  case departed(NodeFile.DepartureRecord)
}

extension ActingNode {
  var name: String { settings.name }

  /// Nil unless this node runs as a control-plane node.
  var runningReplica: (any ReplicaAccess)? {
    if case .controlPlane(let replica) = phase { replica } else { nil }
  }

  /// Whether the command was cancelled, or the agent stops.
  var isInterrupted: Bool { Task.isCancelled || isStopping }

  /// Waits, and throws if the task is cancelled.
  func pause(_ duration: Duration) async throws {
    guard await clock.sleep(duration) else { throw CancellationError() }
  }

  /// Calls another node, at the address that `--peer` gives if there is one.
  @discardableResult
  func call<Answer>(_ route: Route<some Any, Answer>, at node: NodeAddress, timeout: Duration)
    async throws -> Answer
  {
    try await caller.call(route, at: node.preferring(settings.peers), timeout: timeout)
  }

  /// Calls a member that may be this node.
  /// - Parameter local: does what the route's handler does.
  @discardableResult
  func call<Answer>(
    _ route: Route<some Any, Answer>, at member: Member, timeout: Duration,
    local: () async throws -> Answer
  ) async throws -> Answer {
    if member.id == file.nodeID { return try await local() }
    return try await call(route, at: NodeAddress(member), timeout: timeout)
  }
}
