import KubernetesObjects
import Membership

/// Tells whether a kube-controller-manager is at work. After one has stopped, the next waits 15 s
/// for its lease. Meanwhile an evicted pod would stay in its Services, and get no successor.
struct LeaseRenewal {
  /// After so many seconds without a renewal, no successor is expected.
  private static let successionLimit: Int64 = 30

  private var firstRenewal: String?

  /// Returns whether the lease has a holder that was not yet seen to renew it.
  mutating func mustWait(_ pass: inout ControllerPass) -> Bool {
    let (name, namespace) = Lease.ofControllers
    guard let leases = pass.list(Lease.named(name, in: namespace)) else { return true }
    let oldest = pass.situation.wallTime.adding(seconds: -Self.successionLimit).rfc3339
    let held = leases.first { !$0.hasLapsed(since: oldest) }
    guard let renewal = held?.spec.renewTime else { return false }
    firstRenewal = firstRenewal ?? renewal
    guard renewal == firstRenewal else { return false }
    pass.wake(at: pass.now + .seconds(1))
    return true
  }
}
