// Reads this machine's name and addresses from the operating system.

package import Basics
import Glibc
package import Membership
import NIOCore
import Platform

/// An address of one of this machine's network interfaces.
package struct MachineAddress: Hashable, Sendable {
  package var host: Host
  /// The name of the interface, like `eth0`.
  var interface: String
  /// Whether the default route of this address family leaves from this address.
  var isDefault = false
  /// Whether the kernel replaces the address within days, like private IPv6 addresses (RFC 8981).
  var isTemporary = false
  /// The addresses that are on its link.
  var network: AddressRange?
  /// Whether its interface has no link with neighbours, like that of a VPN under any name.
  var isPointToPoint = false

  /// Whether the interface belongs to containers, virtual machines or a VPN. Other nodes reach such
  /// an address only through that network, if at all.
  package var isVirtual: Bool {
    let prefixes = [
      "docker", "podman", "virbr", "lxcbr", "lxdbr", "cni", "cali", "cilium", "flannel", "kube",
      "vxlan", "tun", "tap", "wg", "tailscale", "zt", "nebula",
    ]
    // Docker names a network's bridge `br-` and twelve hex digits.
    let isDockerBridge =
      interface.hasPrefix("br-") && interface.count == 15
      && interface.dropFirst(3).allSatisfy(\.isHexDigit)
    return isDockerBridge || prefixes.contains { interface.hasPrefix($0) }
  }

  /// Whether its link carries packets for other addresses than those of the machines on it.
  var carriesOthers: Bool { !isVirtual && !isPointToPoint }

  /// Returns the address by which other nodes most likely reach this machine; nil if all are
  /// loopback. It prefers real interfaces, then the one with the default route, then IPv4.
  package static func best(of addresses: [MachineAddress]) -> MachineAddress? {
    func family(_ address: MachineAddress) -> Family {
      if case .ipv6 = address.host { return Family(interface: address.interface, isIPv6: true) }
      return Family(interface: address.interface, isIPv6: false)
    }
    let routed = Set(addresses.filter(\.isDefault).map(family))
    func rank(_ address: MachineAddress) -> Int {
      let family = family(address)
      return (address.isVirtual ? 8 : 0) + (routed.contains(family) ? 0 : 4)
        + (family.isIPv6 ? 2 : 0) + (address.isDefault ? 0 : 1)
    }
    return addresses.filter {
      !$0.host.isLoopback && !$0.isTemporary && !$0.floats(among: addresses)
    }.min { rank($0) < rank($1) }
  }

  /// Returns whether it is a single address inside another one's network, as those are that
  /// keepalived and kube-vip move.
  func floats(among addresses: [MachineAddress]) -> Bool {
    network?.bits == (host.isIPv6 ? 128 : 32) && !isDefault
      && addresses.contains { $0.host != host && $0.network?.contains(host) == true }
  }

  /// The addresses of one family on one interface.
  private struct Family: Hashable {
    var interface: String
    var isIPv6: Bool
  }
}

/// This machine's name and addresses.
package enum ThisMachine {
  static func hostName() -> String {
    var buffer = [CChar](repeating: 0, count: 256)
    gethostname(&buffer, 255)
    return String(decoding: buffer.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
  }

  /// Returns the addresses that programs can bind, with loopback but without link-local ones.
  package static func addresses() -> [MachineAddress] {
    // If the interfaces cannot be listed, the machine shows no addresses.
    (try? readAddresses()) ?? []
  }

  /// Returns the same, for a caller that must not take a failure for the loss of all addresses.
  package static func readAddresses() throws -> [MachineAddress] {
    let flags = try flagsOfIPv6()
    let defaults = [defaultAddress(AF_INET), defaultAddress(AF_INET6)].compactMap { $0 }
    let pointToPoint = pointToPointInterfaces()
    var out: [MachineAddress] = []
    for device in try System.enumerateDevices() {
      guard let text = device.address?.ipAddress, let host = try? Host(parsing: text),
        host.unreachableReason == nil, !out.contains(where: { $0.host == host })
      else { continue }
      let network = device.netmask.flatMap { AddressRange("\(text)/\(bits(of: $0))") }
      // The interfaces of muster's network come and go with the pods.
      if ["muster", "veth"].contains(where: device.name.hasPrefix),
        network?.bits == (host.isIPv6 ? 128 : 32)
      {
        continue
      }
      let flags = flags[host] ?? 0
      // One that floats is never preferred. Those of IPv4 have the label `muster`.
      if flags & 0x20 != 0, network?.bits == 128 { continue }
      // IFA_F_DADFAILED and IFA_F_TENTATIVE: no program can bind it.
      if flags & (0x08 | 0x40) != 0 { continue }
      out.append(
        MachineAddress(
          host: host, interface: device.name, isDefault: defaults.contains(host),
          // IFA_F_TEMPORARY and IFA_F_DEPRECATED.
          isTemporary: flags & (0x01 | 0x20) != 0,
          network: network, isPointToPoint: pointToPoint.contains(device.name)))
    }
    return out
  }

  /// Returns every address at which this machine takes packets, also the floating ones.
  package static func allHosts() throws -> [Host] {
    try System.enumerateDevices().compactMap { $0.address?.ipAddress }
      .compactMap { try? Host(parsing: $0) }
  }

  /// Returns the networks of a node's addresses and of the machine's default routes. Other links
  /// may be what a network plugin has left behind.
  package static func networks(of hosts: [Host]) -> [AddressRange] {
    addresses().filter { !$0.host.isLoopback && ($0.isDefault || hosts.contains($0.host)) }
      .compactMap(\.network)
  }

  /// Returns the interface on whose link another address is; nil if there is none.
  package static func link(of host: Host) -> String? {
    addresses().first { own in
      guard own.carriesOthers, own.host != host, let network = own.network, network.contains(host)
      else { return false }
      // The first and the last address stand for the whole network.
      guard case .ipv4(let number) = host else { return true }
      return network[0] != host && network.contains(.ipv4(number &+ 1))
    }?.interface
  }

  /// Returns an address with the prefix of its link. It is alone on that behind NAT, and in a VPN,
  /// which carries no other addresses than its own.
  package static func withPrefix(_ host: Host) -> String {
    let own = addresses().first { $0.host == host && $0.carriesOthers }
    return "\(host)/\(own?.network?.bits ?? (host.isIPv6 ? 128 : 32))"
  }

  private static func pointToPointInterfaces() -> Set<String> {
    var list: UnsafeMutablePointer<ifaddrs>?
    guard getifaddrs(&list) == 0, let first = list else { return [] }
    defer { freeifaddrs(first) }
    let entries = sequence(first: first) { $0.pointee.ifa_next }.map(\.pointee)
    return Set(
      entries.filter { $0.ifa_flags & UInt32(IFF_POINTOPOINT) != 0 }
        .map { String(cString: $0.ifa_name) })
  }

  private static func bits(of mask: SocketAddress) -> Int {
    switch try? Host(parsing: mask.ipAddress ?? "") {
    case .ipv4(let value): value.nonzeroBitCount
    case .ipv6(let high, let low): high.nonzeroBitCount + low.nonzeroBitCount
    case .name, nil: 128
    }
  }

  /// Reads the flags of IPv6 addresses from the kernel's table. Its columns are address, index,
  /// prefix, scope, flags (all in hex) and interface.
  private static func flagsOfIPv6() throws -> [Host: Int] {
    var out: [Host: Int] = [:]
    for line in try (ProcFiles.read("/proc/net/if_inet6") ?? "").split(separator: "\n") {
      let words = line.split(separator: " ")
      guard words.count == 6, words[0].utf8.count == 32,
        let high = UInt64(words[0].prefix(16), radix: 16),
        let low = UInt64(words[0].suffix(16), radix: 16)
      else { continue }
      out[.ipv6(high: high, low: low)] = Int(words[4], radix: 16)
    }
    return out
  }

  /// Returns the source address of a family's default route, without sending anything.
  private static func defaultAddress(_ family: Int32) -> Host? {
    // An address for documentation (RFC 5737, RFC 3849). Connecting a datagram socket only looks up
    // the route.
    let text = family == AF_INET ? "192.0.2.1" : "2001:db8::1"
    guard let target = try? SocketAddress(ipAddress: text, port: 9) else { return nil }
    let descriptor = socket(family, Int32(SOCK_DGRAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
    guard descriptor >= 0 else { return nil }
    defer { close(descriptor) }
    guard target.withSockAddr({ connect(descriptor, $0, socklen_t($1)) }) == 0 else { return nil }
    var source = sockaddr_storage()
    var size = socklen_t(MemoryLayout<sockaddr_storage>.size)
    let found = withUnsafeMutablePointer(to: &source) { pointer in
      pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        getsockname(descriptor, $0, &size) == 0
      }
    }
    guard found else { return nil }
    let host = withUnsafeBytes(of: &source) { bytes -> Host in
      guard family == AF_INET6 else {
        return .ipv4(UInt32(bigEndian: bytes.loadUnaligned(fromByteOffset: 4, as: UInt32.self)))
      }
      return .ipv6(
        high: UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: 8, as: UInt64.self)),
        low: UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: 16, as: UInt64.self)))
    }
    return host.isUnspecified ? nil : host
  }
}
