import Basics
import Glibc
import Membership
import Platform

/// Hears whether another machine on the link announces a floating address.
package final class AddressClaims: Sendable {
  /// Where the addresses are in an ARP packet, and in a neighbour advertisement.
  private static let arpSender = 14..<18
  private static let arpTarget = 24..<28
  private static let advertisedTarget = 8..<24
  private static let neighbourAdvertisement: UInt8 = 136
  /// A link that is flooded must not hold the agent up.
  private static let packetLimit = 10_000

  private let descriptor: Int32
  private let address: FloatingAddress

  /// Begins to listen. The holder itself announces nothing meanwhile.
  package init(of address: FloatingAddress) throws {
    let flags = SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue
    let arp = Int32(UInt16(0x0806).bigEndian)
    let opened =
      address.host.isIPv6
      ? socket(AF_INET6, Int32(SOCK_RAW.rawValue | flags), Int32(IPPROTO_ICMPV6))
      : socket(AF_PACKET, Int32(SOCK_DGRAM.rawValue | flags), arp)
    guard opened >= 0 else { throw Failure.system("listen for", "\(address.host)") }
    descriptor = opened
    self.address = address
  }

  deinit { close(descriptor) }

  /// Returns whether one has done so since the last call.
  package func take() -> Bool {
    var packet = [UInt8](repeating: 0, count: 64)
    var isClaimed = false
    for _ in 0..<Self.packetLimit {
      let count = recv(descriptor, &packet, packet.count, 0)
      guard count >= 0 else { break }
      isClaimed = isClaimed || Self.claims(Array(packet[..<count]), address.bytes)
    }
    return isClaimed
  }

  static func claims(_ packet: [UInt8], _ address: [UInt8]) -> Bool {
    func has(at place: Range<Int>) -> Bool {
      packet.count >= place.upperBound && packet[place].elementsEqual(address)
    }
    guard address.count == arpSender.count else {
      return packet.first == neighbourAdvertisement && has(at: advertisedTarget)
    }
    // This machine's ordinary questions may have that sender too, and come back over a second link.
    return has(at: arpSender) && has(at: arpTarget)
  }
}
