import Basics
import Rules
import Testing

@Suite struct ServiceAddressHoldTests {
  @Test("Without a control plane, the holder keeps the address for as long as it runs")
  func outlastsControlPlane() {
    var hold = ServiceAddressHold(at: .zero)
    let kept = (1...3600).map {
      hold.extend(isGranted: nil, isClaimed: false, at: Instant.zero + .seconds($0))
    }
    #expect(!kept.contains(false))
  }

  @Test("It gives way to a successor in the log, and without the log to one on the link")
  func successor() {
    func keeps(isGranted: Bool?, isClaimed: Bool = false, after seconds: Int = 3) -> Bool {
      var hold = ServiceAddressHold(at: .zero)
      return hold.extend(
        isGranted: isGranted, isClaimed: isClaimed, at: Instant.zero + .seconds(seconds))
    }
    #expect(!keeps(isGranted: false))
    #expect(!keeps(isGranted: nil, isClaimed: true))
    #expect(keeps(isGranted: true, isClaimed: true))
    #expect(!keeps(isGranted: nil, after: ServiceAddressHold.lifetime))
  }

  @Test("The holder listens before a successor can take the address")
  func listensInTime() {
    var hold = ServiceAddressHold(at: .zero)
    hold.confirm(at: .zero)
    #expect(!hold.hasLapsed(at: Instant.zero + AddressPlacement.interval * 2))
    #expect(
      hold.hasLapsed(at: Instant.zero + AddressLeases.succession - ServiceAddressHold.interval))
  }
}
