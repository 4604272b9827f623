import Basics
import Membership

/// Tells whether a kube-controller-manager is at work. After one has stopped, the next waits 15 s
/// for its lease. Meanwhile an evicted pod would stay in its Services, and get no successor.
struct LeaseRenewal {
  /// After waiting for so long, no successor is expected. The age of the last renewal says nothing:
  /// a successor that has just started waits its 15 s however old that is.
  private static let successionLimit = Duration.seconds(25)

  private var firstLook: (renewal: String, time: Instant)?

  /// Returns whether the lease was not yet seen to be renewed.
  mutating func mustWait(_ pass: inout ControllerPass) -> Bool {
    let (name, namespace) = Lease.ofControllers
    if pass.cluster.setup["\(name).leader-elect"] == "false" { return false }
    guard let leases = pass.list(Lease.named(name, in: namespace)) else { return true }
    guard let renewal = leases.compactMap(\.spec.renewTime).first else { return false }
    let first = firstLook ?? (renewal, pass.now)
    firstLook = first
    guard renewal == first.renewal, pass.now - first.time < Self.successionLimit else {
      return false
    }
    pass.wake(at: pass.now + .seconds(1))
    return true
  }
}
