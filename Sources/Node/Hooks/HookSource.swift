// What the hooks need of the node that they follow.

package import EventLog
package import Membership
package import Projections

/// A control-plane node.
package protocol HookLogSource: Sendable {
  var log: EventLog { get }
  var appliedIndex: UInt64 { get }
  var members: [MemberDirectory.Entry] { get }
  var hasLeader: Bool { get }
  var timeWithoutLeader: Duration { get }

  /// Returns the applied state, and which nodes are in contact.
  func observedState() async -> (Cluster, ObservedHealth)

  /// Waits until an event after `index` is applied, at most for `timeout`.
  func waitForEvent(after index: UInt64, timeout: Duration) async
}

/// A worker.
package protocol HookEndpointsSource: Sendable {
  var endpoints: EndpointsAnswer { get }
}
