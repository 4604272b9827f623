// An address that this machine has for some seconds at a time. It is set by one system call, since
// the time between the decision and the kernel's counts against the lease.

package import Basics
import Glibc
import Membership
import Platform

/// A floating address on one of this machine's links.
package struct FloatingAddress: Hashable, Sendable {
  package let host: Host
  private let link: String

  package init(_ host: Host, on link: String) {
    self.host = host
    self.link = link
  }

  var bytes: [UInt8] {
    switch host {
    case .ipv4(let value): Self.bytes(value.bigEndian)
    case .ipv6(let high, let low): Self.bytes(high.bigEndian) + Self.bytes(low.bigEndian)
    case .name: []
    }
  }

  private static func bytes(_ number: some FixedWidthInteger) -> [UInt8] {
    withUnsafeBytes(of: number) { Array($0) }
  }

  /// Adds the address, or renews it. The kernel removes it by itself.
  /// - Parameter lifetime: returns the time from now, of which whole seconds count; nil to do
  ///   nothing.
  /// - Returns: whether the machine has it now.
  package func hold(for lifetime: () -> Duration?) throws -> Bool {
    let new: UInt16 = 20
    let createOrReplace: UInt16 = 0x500
    let isSet = try request(new, flags: createOrReplace) {
      // It is never preferred, so no connection begins from it. The label keeps muster from taking
      // it for one of the node's own.
      lifetime().map { time in
        Self.attribute(6, [0, UInt32(time.wholeSeconds), 0, 0].flatMap(Self.bytes))
          + (host.isIPv6 ? [] : Self.attribute(3, Array("muster\0".utf8)))
      }
    }
    // This process was paused just before the call.
    if isSet, lifetime() == nil {
      remove()
      return false
    }
    return isSet
  }

  /// Returns whether this machine has it.
  package func isSet() async throws -> Bool {
    try await LocalMachine.run(["ip", "address", "show", "dev", link, "to", "\(host)"]).contains(
      " inet")
  }

  /// If this fails, the kernel removes the address at the end of its lifetime.
  package func remove() { _ = try? request(21, flags: 0) { [] } }

  private static func attribute(_ type: UInt16, _ value: [UInt8]) -> [UInt8] {
    bytes(UInt16(value.count + 4)) + bytes(type) + value
      + [UInt8](repeating: 0, count: -value.count & 3)
  }

  /// Sends an `ifaddrmsg`: see rtnetlink(7).
  private func request(_ type: UInt16, flags: UInt16, attributes: () -> [UInt8]?) throws -> Bool {
    let descriptor = socket(16, Int32(SOCK_RAW.rawValue | SOCK_CLOEXEC.rawValue), 0)
    guard descriptor >= 0 else { throw Failure.system("set", "\(host)") }
    defer { close(descriptor) }
    let withoutDuplicateDetection: UInt8 = 2
    var body: [UInt8] =
      host.isIPv6
      ? [UInt8(AF_INET6), 128, withoutDuplicateDetection, 0] : [UInt8(AF_INET), 32, 0, 0]
    body += Self.bytes(if_nametoindex(link)) + Self.attribute(2, bytes) + Self.attribute(1, bytes)
    guard let more = attributes() else { return false }
    body += more
    var message = Self.bytes(UInt32(body.count + 16)) + Self.bytes(type) + Self.bytes(flags | 5)
    message += [UInt8](repeating: 0, count: 8) + body
    guard send(descriptor, message, message.count, 0) > 0, recv(descriptor, &message, 20, 0) == 20
    else { throw Failure.system("set", "\(host)") }
    errno = -message.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: 16, as: Int32.self) }
    guard errno == 0 else { throw Failure.system("set", "\(host) on \(link)") }
    return true
  }

  /// Tells the machines on the link where the address is now: by ARP, or by an unsolicited
  /// neighbour advertisement.
  package func announce() {
    let descriptor = socket(AF_PACKET, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    guard descriptor >= 0 else { return }
    defer { close(descriptor) }
    // A `struct ifreq` for SIOCGIFHWADDR.
    var question = Array(link.utf8.prefix(15)) + [UInt8](repeating: 0, count: 40)
    guard
      question.withUnsafeMutableBytes({ $0.baseAddress.map { ioctl(descriptor, 0x8927, $0) } }) == 0
    else { return }
    let own = Array(question[18..<24])
    let everyone: [UInt8] =
      host.isIPv6 ? [0x33, 0x33, 0, 0, 0, 1] : .init(repeating: 255, count: 6)
    // A `struct sockaddr_ll`.
    var target = Self.bytes(UInt16(AF_PACKET)) + (host.isIPv6 ? [0x86, 0xdd] : [8, 6])
    target += Self.bytes(if_nametoindex(link)) + [0, 0, 0, 6] + everyone + [0, 0]
    let packets: [[UInt8]] =
      host.isIPv6
      ? [advertisement(own)]
      : [1, 2].map { [[0, 1, 8, 0, 6, 4, 0, $0], own, bytes, own, bytes].flatMap(\.self) }
    for packet in packets {
      _ = target.withUnsafeBytes {
        let address = $0.bindMemory(to: sockaddr.self).baseAddress
        return sendto(descriptor, packet, packet.count, 0, address, 20)
      }
    }
  }

  /// Returns an IPv6 packet for all nodes, as in RFC 4861, 4.4.
  private func advertisement(_ hardware: [UInt8]) -> [UInt8] {
    let ends = bytes + [0xff, 2] + [UInt8](repeating: 0, count: 13) + [1]
    var message: [UInt8] = [[136, 0, 0, 0, 0x20, 0, 0, 0], bytes, [2, 1], hardware].flatMap(\.self)
    var sum = 32 + 58
    for (place, byte) in (ends + message).enumerated() {
      sum += Int(byte) << (place % 2 == 0 ? 8 : 0)
    }
    while sum > 0xffff { sum = sum & 0xffff + sum >> 16 }
    message[2...3] = Self.bytes(UInt16(~sum & 0xffff).bigEndian)[...]
    return [0x60, 0, 0, 0, 0, 32, 58, 255] + ends + message
  }

  /// Returns whether another machine on the link answers for the address. It takes a second.
  package func isAnsweredByAnother() async throws -> Bool {
    let entry = ["to", "\(host)", "dev", link]
    try await LocalMachine.run(["ip", "neighbour", "flush"] + entry)
    let any: Host = host.isIPv6 ? .ipv6(high: 0, low: 0) : .ipv4(0)
    // The kernel asks the link before it sends this to the port "discard".
    if let target = Address(host: host, port: 9) {
      DatagramSocket(on: any, port: 0)?.send([], to: target)
    }
    try await Task.sleep(for: .milliseconds(1100))
    return try await LocalMachine.run(["ip", "neighbour", "show"] + entry).contains("lladdr")
  }
}
