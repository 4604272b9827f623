package import NodeKit

/// What a server needs to change the role of a node.
package protocol RoleAccess: DepartureAccess, AdmissionAccess {
  /// Returns the role in which this node runs, and its addresses as a control-plane node.
  func roleAnswer() -> RoleAnswer
  /// Waits until this node has become a worker. Returns false if the task is cancelled before.
  func waitUntilWorker() async -> Bool
}
