import Basics
import Rules
import Testing

@testable import Agent
@testable import Membership

@Suite struct LeaseCheckTests {
  @Test("Health fails for a lease that its holder has stopped renewing, and for no other")
  func lapsedLease() {
    let now = Timestamp(milliseconds: 1_800_000_000_000)
    func isReported(renewedAt time: String?) -> Bool {
      var lease = Lease()
      lease.spec.renewTime = time
      return LeaseCheck.alert(about: lease, at: now) != nil
    }
    #expect(now.rfc3339 == "2027-01-15T08:00:00Z")
    #expect(isReported(renewedAt: "2027-01-15T07:59:49.000001Z"))
    #expect(!isReported(renewedAt: "2027-01-15T07:59:51.999999Z") && !isReported(renewedAt: nil))
  }
}
