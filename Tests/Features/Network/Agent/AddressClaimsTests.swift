import Testing

@testable import PodNetwork

@Suite struct AddressClaimsTests {
  private let address: [UInt8] = [10, 0, 0, 200]
  private let other: [UInt8] = [10, 0, 0, 7]

  private func arp(from sender: [UInt8], for target: [UInt8]) -> [UInt8] {
    let hardware = [UInt8](repeating: 2, count: 6)
    return [[0, 1, 8, 0, 6, 4, 0, 1], hardware, sender, hardware, target].flatMap(\.self)
  }

  @Test("Only an announcement of the address claims it, and no question from it or for it")
  func ipv4() {
    let announcement = arp(from: address, for: address)
    #expect(AddressClaims.claims(announcement, address))
    #expect(!AddressClaims.claims(announcement, other))
    #expect(!AddressClaims.claims(arp(from: other, for: address), address))
    #expect(!AddressClaims.claims(arp(from: address, for: other), address))
    for length in announcement.indices {
      #expect(!AddressClaims.claims(Array(announcement[..<length]), address))
    }
  }

  @Test("A neighbour advertisement claims it, and a solicitation does not")
  func ipv6() {
    let address = [UInt8](1...16)
    let rest = [UInt8](repeating: 0, count: 7) + address
    #expect(AddressClaims.claims([136] + rest, address))
    #expect(!AddressClaims.claims([135] + rest, address))
  }
}
