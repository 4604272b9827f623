package import Datastore

/// A running control-plane node, as features use it.
package protocol ControlPlaneAccess: ClusterLog, AnyObject {
  /// Nil until this node serves Kubernetes.
  var observation: NodeObservation? { get }
  /// This node's part of the datastore.
  var objects: any DatastoreAccess { get }
  /// Returns whether this node believes that it leads.
  func isLeading() async -> Bool
  /// Returns who caused an applied event.
  func actor(ofEvent index: UInt64) throws -> String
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
