package import Basics
package import Datastore
package import Rules

/// A running control-plane node, as features use it.
package protocol ControlPlaneAccess: ClusterLog, AnyObject {
  /// Nil until this node serves Kubernetes.
  var observation: NodeObservation? { get }
  /// This node's part of the datastore.
  var objects: any DatastoreAccess { get }
  /// Returns whether this node believes that it leads.
  func isLeading() async -> Bool
  /// Returns whether this node knows a leader that can commit events, and can store them.
  func hasQuorum() async -> Bool
  /// Returns whether both Raft groups take writes, as far as this node observes them now.
  func takesWrites() async -> Bool
  /// Returns what is wrong with this node's disk or datastore; nil if nothing is.
  func unfitness() async -> String?
  /// Returns a new reader of the incidents in this node's log.
  func makeIncidentFeed() -> any IncidentFeed
  /// Returns who caused an applied event.
  func actor(ofEvent index: UInt64) throws -> String
}

/// Follows the incidents of a log. It reads each event once.
package protocol IncidentFeed: Sendable {
  /// Returns at least the incidents that are open, or whose end the log has after an index.
  /// - Parameter index: never lower than in the call before.
  mutating func incidents(endedAfter index: UInt64, at now: Timestamp) throws -> [IncidentNews]
}

/// The datastore without an API server in between.
package protocol DatastoreAccess: Sendable {
  /// Returns the applied state; nil while there is none.
  func snapshot() async throws -> Store?
  /// Returns one that has all writes which were answered before the call.
  func confirmedSnapshot() async throws -> Store
  /// Returns when this node applied the recent revisions.
  func appliedTimes() async throws -> AppliedTimes
  /// Applies a transaction in etcd's format, and returns its revision; nil if a condition failed.
  func apply(transaction: [UInt8]) async throws -> Revision?
}
