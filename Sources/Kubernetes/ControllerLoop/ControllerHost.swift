package import Membership
package import Platform
package import Rules

/// What a `ControllerLoop` needs from its node, beside Kubernetes.
package protocol ControllerHost: Sendable {
  /// They grow when the log or the leader may have changed.
  var signals: [VersionSignal] { get }
  /// Whether this node takes itself for the leader.
  var isLeading: Bool { get }
  /// When each machine was last known to be alive.
  var signs: LastContacts { get }

  /// Returns the applied state.
  func cluster() async -> Cluster
  /// Returns whether a majority confirms that the applied state is current.
  func confirm() async -> Bool
  /// Appends an event to the log.
  func record(_ event: SetupEvent) async throws
  /// Has a machine do or answer something, and returns the errand's `Answer`.
  func run(_ errand: any Errand) async throws -> any Sendable
}
