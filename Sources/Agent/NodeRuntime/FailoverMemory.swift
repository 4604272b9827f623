package import Membership
package import Platform
package import Projections
package import Replication

/// What a running node knows of dead machines and floating addresses beside the log.
package final class FailoverMemory: Sendable {
  package let signs = Shared(SignsOfLife(at: .nanoseconds(MonotonicClock.now())))
  /// By the service that has them.
  package let alerts = Shared<[String: [Alert]]>([:])
  /// The nodes that could hold each address of a Service; nil while that is not known.
  package let wanted = Shared<[Host: [NodeID]]?>(nil)
  package let addresses = HeldAddresses()
}
