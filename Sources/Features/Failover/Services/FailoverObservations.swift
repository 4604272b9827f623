import Basics
package import Platform
package import Projections
package import Rules

/// What a running node knows of dead machines and floating addresses beside the log.
package final class FailoverObservations: Sendable {
  package let signs = Shared(LastContacts(at: MonotonicClock.now()))
  /// The ports of members at which something else has answered the last survey.
  let strangers = Shared<Set<MemberPort>>([])
  /// Grows when a machine is found missing, and when the dead disks change.
  package let newlyMissing: VersionSignal = .init()
  /// About floating addresses that no node can hold.
  package let addressAlerts = Shared<[Alert]>([])
  package let addresses = HeldAddresses()
}
