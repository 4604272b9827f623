import Platform

/// A question for the address of a name.
package struct DNSQuestion: Sendable {
  private let id = Random.bytes(2)
  package let bytes: [UInt8]

  /// Asks for the Service `kubernetes`.
  /// - Parameter domain: the cluster's domain.
  package init(domain: String, isIPv6: Bool) {
    self.init(name: "kubernetes.default.svc.\(domain)", isIPv6: isIPv6)
  }

  init(name: String, isIPv6: Bool) {
    let labels = name.utf8.split(separator: UInt8(ascii: "."))
    let name = labels.flatMap { [UInt8(truncatingIfNeeded: $0.count)] + $0 }
    // One question, for a record of the type AAAA or A.
    let header: [UInt8] = id + [1, 0, 0, 1, 0, 0, 0, 0, 0, 0]
    bytes = header + name + [0, 0, isIPv6 ? 28 : 1, 0, 1]
  }

  /// Returns whether a datagram answers it without an error, and with at least one record.
  package func isAnswered(by answer: [UInt8]) -> Bool {
    answer.count >= 12 && answer.starts(with: id) && answer[3] & 0x0f == 0
      && answer[6] | answer[7] != 0
  }

  /// Returns whether a datagram says that the name does not exist, or has no such record.
  func isDenied(by answer: [UInt8]) -> Bool {
    guard answer.count >= 12, answer.starts(with: id) else { return false }
    let code = answer[3] & 0x0f
    let noSuchName = UInt8(3)
    return code == noSuchName || code == 0 && !isAnswered(by: answer)
  }
}

/// An echo request of ICMP, as ping(8) sends it.
struct EchoRequest: Sendable {
  private let id = Random.bytes(4)
  private let isIPv6: Bool
  private(set) var bytes: [UInt8]

  /// - Parameter size: that of the whole packet.
  init(size: Int, isIPv6: Bool) {
    self.isIPv6 = isIPv6
    bytes = [isIPv6 ? 128 : 8, 0, 0, 0] + id
    // The zeros that fill it add nothing to the checksum. With IPv6, the kernel replaces that.
    var sum = stride(from: 0, to: bytes.count, by: 2).reduce(0) { [bytes] sum, place in
      sum + Int(bytes[place]) << 8 + Int(bytes[place + 1])
    }
    while sum > 0xffff { sum = sum & 0xffff + sum >> 16 }
    bytes[2] = ~UInt8(sum >> 8)
    bytes[3] = ~UInt8(sum & 0xff)
    let ipHeader = isIPv6 ? 40 : 20
    bytes += repeatElement(0, count: max(0, size - ipHeader - bytes.count))
  }

  /// - Parameter packet: as a raw socket returns it, which has the IP header only with IPv4.
  func isAnswered(by packet: [UInt8]) -> Bool {
    if isIPv6 { return packet.first == 129 && packet.dropFirst(4).starts(with: id) }
    let message = packet.dropFirst(Int((packet.first ?? 0) & 0x0f) * 4)
    return message.first == 0 && message.dropFirst(4).starts(with: id)
  }
}
