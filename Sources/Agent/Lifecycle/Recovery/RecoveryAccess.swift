package import Membership
package import Projections

/// What a control-plane node needs to recover its cluster, or to return after a recovery.
package protocol RecoveryAccess: JoinAccess {
  /// Whether a failed change has ended the agent.
  var hasEnded: Bool { get }

  /// Returns the state after this node's whole log, also its uncommitted end. The node may have
  /// been turned away.
  func tail() async throws -> Cluster
  /// Returns what this node has.
  func inventory() async throws -> NodeInventory
  /// Returns whether this node's log has that very event.
  func hasEvent(_ event: NodeInventory.HeldEvent) throws -> Bool
  /// Returns the last revision of this node's objects; nil if it has none that can be read.
  func lastRevision() async -> UInt64?
  /// Returns a sentence if the disk has less room than a copy of the log needs.
  func spaceProblem() -> String?
}
