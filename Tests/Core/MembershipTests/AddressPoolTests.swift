import Membership
import Testing

@Suite struct AddressPoolTests {
  @Test("A pool has up to 256 different addresses that other machines can reach")
  func limits() {
    #expect(AddressPool("10.0.0.200/31,10.0.0.7-10.0.0.9")?.hosts.count == 5)
    let bad = [
      "", "n1", "10.0.0.9-10.0.0.1", "10.0.0.0/23", "::/0", "10.0.0.1,10.0.0.1", "127.0.0.1",
      "10.0.0.1-fd00::1", "10.0.0.0/24,10.0.1.1", "10.0.0.1-", "fd00::1-ffff::1",
    ]
    #expect(bad.filter { AddressPool($0) != nil } == [])
  }
}
