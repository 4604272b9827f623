package import Basics
package import Membership
package import NodeKit
package import Projections
package import Replication

/// The log of a control-plane node, as acts use it.
package protocol ReplicaAccess: Sendable {
  /// False once its node has stopped, or changed its role or its cluster.
  var isRunning: Bool { get }
  /// Nil while no leader is known.
  var leader: NodeID? { get }
  /// The index of the last applied event.
  var appliedIndex: UInt64 { get }
  /// The time that an event would get now. It is never before that of the last event.
  var time: Timestamp { get }
  /// The members and their addresses.
  var memberDirectory: MemberDirectory { get }

  /// Returns the applied state.
  func cluster() async -> Cluster
  /// Returns that state, and which nodes are in contact.
  func observed() async -> (cluster: Cluster, health: ObservedHealth)
  /// Returns whether the leader confirmed in time that the applied state is current.
  func confirm(within limit: Duration) async -> Bool
  /// Returns once an event after this index is applied, or at the timeout.
  func waitForEvent(after index: UInt64, timeout: Duration) async
  /// Returns why the leader would refuse a request now; nil if it would accept it.
  func expectedRefusal(of request: Request) async -> APIError?
  /// Asks the leader. The outcome is unknown after the timeout.
  func submit(_ request: Request, timeout: Duration) async -> RequestOutcome
  /// Stops repeating a request that has no outcome.
  func withdraw(_ id: CommandID)
}

/// A worker's way to its control plane.
package protocol WorkerLink: Sendable {
  /// The control-plane nodes that the worker knows.
  var endpoints: EndpointsAnswer { get }
  /// Asks the leader for this worker's leave, through any control-plane node.
  /// - Returns: also what became of the worker's pods.
  func depart(_ request: Request, timeout: Duration, ignoresBudgets: Bool) async throws -> (
    RequestOutcome, drain: String?
  )
  /// Asks any control-plane node what this worker is in the cluster.
  func ownMembership() async throws -> SelfAnswer
}

extension RequestOutcome {
  /// Returns the events of a committed request, and throws for any other outcome.
  package func appended() throws(APIError) -> Appended {
    switch self {
    case .committed(let first, let last): return Appended(first: first, last: last)
    case .refused(let code, let exitCode, let message):
      throw APIError(message, code: ErrorCode(rawValue: code), exitCode)
    case .unknown(let reason):
      throw .timedOut("\(reason); whether it happened is unknown, the same command again is safe")
    case .notLeader:
      throw APIError(
        "timed out: no leader is known; nothing was changed, try again", code: .noLeader, .timedOut)
    }
  }

  /// Whether the leader has accepted or refused the request.
  var isDecided: Bool {
    switch self {
    case .committed, .refused: true
    case .unknown, .notLeader: false
    }
  }
}

extension ObservedHealth {
  func isInContact(with member: Member) -> Bool {
    member.id == observer || observations[member.id]?.ready == true
  }
}
