package import Basics
package import Membership
package import NodeKit
package import Replication

/// What a server needs to take a node out, or to end its Kubernetes.
package protocol DepartureAccess: ActingNode {
  /// Whether this node has the key of a Kubernetes CA.
  var hasCAKey: Bool { get }

  /// Cordons a Node and evicts its pods. Returns nil if this server cannot drain.
  func drain(_ name: String, within limit: Duration, ignoresBudgets: Bool) async -> DepartureDrain?
  /// Has this node's API server send its clients elsewhere and end, or lets it start again.
  func setAPIServer(isWithdrawn: Bool) async
  /// Returns what this server lacks of another one's images and keys, each with the reason.
  func takeOver(from id: NodeID, fetches: Bool) async throws -> [String: String]
}

/// What became of a drain.
package struct DepartureDrain: Sendable {
  /// A sentence for the operator.
  let summary: String
  /// Whether a disruption budget keeps pods on the node, which then has to stay.
  let isBlocked: Bool
  /// Lets pods come to the node again.
  let undo: @Sendable () async -> Void

  package init(summary: String, isBlocked: Bool, undo: @escaping @Sendable () async -> Void) {
    self.summary = summary
    self.isBlocked = isBlocked
    self.undo = undo
  }
}

/// What a node needs to leave its cluster.
package protocol LeaveAccess: DepartureAccess {
  /// Whether the pods of the old cluster have all ended, with their network.
  var hasRemovedPods: Bool { get }
  /// Whether this node has a directory for volumes.
  var hasVolumes: Bool { get }

  /// Has this worker fetch the programs of a server, and returns those that are still missing.
  func completePrograms() async throws -> [String]
  /// Has a server store this node's keys of backups. Throws unless the cluster then has them all.
  func handOverBackupKeys() async throws
  /// Throws if a client on this machine knows no other datastore than this node's.
  func requireNoDatastoreClients(to change: String) async throws
  /// Takes this node's pods out of their Services if the cluster answers, and reports the outcome.
  func withdrawPods(report: ProgressHandler) async
  /// Returns the cluster as hooks receive it; nil if this node has no view of it.
  func viewForHooks() async -> JSONValue?
  /// Waits for the hooks of this node's own departure.
  func waitForLeaveHooks(report: @escaping ProgressHandler) async throws
  /// Returns the outcome of a request. Returns nil as soon as a member reports this node's
  /// departure, the leave is cancelled, or the agent stops.
  func outcome(unlessOvertaken request: @escaping @Sendable () async throws -> RequestOutcome)
    async throws -> RequestOutcome?
}
