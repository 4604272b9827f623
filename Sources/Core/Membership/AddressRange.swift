package import Basics

/// A range of IP addresses, like `10.96.0.0/16`.
package struct AddressRange: Hashable, Sendable, CustomStringConvertible {
  package let isIPv6: Bool
  /// The length of the prefix.
  package let bits: Int
  private let first: UInt128

  /// Parses a range. Bits of the address behind the prefix are ignored.
  package init?(_ text: some StringProtocol) {
    let parts = text.split(separator: "/", omittingEmptySubsequences: false)
    guard parts.count == 2, let bits = UInt8(parts[1]).map(Int.init),
      let (number, isIPv6) = (try? Host(parsing: String(parts[0])))?.number,
      case let rest = (isIPv6 ? 128 : 32) - bits, rest >= 0
    else { return nil }
    self.isIPv6 = isIPv6
    self.bits = bits
    first = (number >> rest) << rest
  }

  private init(first: UInt128, bits: Int, isIPv6: Bool) {
    self.first = first
    self.bits = bits
    self.isIPv6 = isIPv6
  }

  /// Creates the range that has one IP address and no other; nil for a name.
  package init?(only host: Host) {
    guard let (number, isIPv6) = host.number else { return nil }
    self.init(first: number, bits: isIPv6 ? 128 : 32, isIPv6: isIPv6)
  }

  /// Whether it has only one address.
  package var isSingle: Bool { bits == (isIPv6 ? 128 : 32) }

  /// Returns the fewest ranges that have its addresses, except those of some others.
  package func subtracting(_ others: [AddressRange]) -> [AddressRange] {
    let overlapping = others.filter(overlaps)
    if overlapping.isEmpty { return [self] }
    if overlapping.contains(where: { $0.bits <= bits }) { return [] }
    return [0, 1].flatMap { part($0, bits: bits + 1).subtracting(overlapping) }
  }

  /// Returns some ranges in order, without those that lie in others.
  package static func union(_ ranges: [AddressRange]) -> [AddressRange] {
    ranges.sorted {
      ($0.isIPv6 ? 1 : 0, $0.first, $0.bits) < ($1.isIPv6 ? 1 : 0, $1.first, $1.bits)
    }
    .reduce(into: []) { all, next in if all.last?.overlaps(next) != true { all.append(next) } }
  }

  /// Returns the address in a text like `10.0.0.2/24`.
  package static func host(in text: String) -> Host? {
    try? Host(parsing: String(text.prefix { $0 != "/" }))
  }

  /// Returns one of the ranges with a longer prefix that make up this one.
  func part(_ number: Int, bits: Int) -> AddressRange {
    let offset = UInt128(clamping: number) << ((isIPv6 ? 128 : 32) - bits)
    return AddressRange(first: first | offset, bits: bits, isIPv6: isIPv6)
  }

  /// Parses one range, or one of each family with a comma between them.
  package static func list(_ text: String) -> [AddressRange]? {
    let parts = text.split(separator: ",", omittingEmptySubsequences: false)
    let ranges = parts.compactMap { AddressRange($0) }
    return Set(ranges.map(\.isIPv6)).count == parts.count ? ranges : nil
  }

  package var description: String { "\(self[0])/\(bits)" }

  /// The address with that number, counted from the range's first.
  package subscript(offset: UInt8) -> Host {
    Host(number: first | UInt128(offset), isIPv6: isIPv6)
  }

  /// Its last address.
  package var last: Host {
    Host(number: first | ~(UInt128.max << ((isIPv6 ? 128 : 32) - bits)), isIPv6: isIPv6)
  }

  package func contains(_ host: Host) -> Bool {
    guard let (number, family) = host.number, family == isIPv6 else { return false }
    return (number ^ first) >> ((isIPv6 ? 128 : 32) - bits) == 0
  }

  package func overlaps(_ other: AddressRange) -> Bool {
    contains(other[0]) || other.contains(self[0])
  }
}

extension AddressRange: Codable {
  package init(from decoder: any Decoder) throws {
    let value = try decoder.singleValueContainer()
    guard let range = AddressRange(try value.decode(String.self)) else {
      throw DecodingError.dataCorruptedError(in: value, debugDescription: "no range of addresses")
    }
    self = range
  }

  package func encode(to encoder: any Encoder) throws { try description.encode(to: encoder) }
}

extension Host {
  init(number: UInt128, isIPv6: Bool) {
    self =
      isIPv6
      ? .ipv6(high: UInt64(number >> 64), low: UInt64(truncatingIfNeeded: number))
      : .ipv4(UInt32(truncatingIfNeeded: number))
  }

  var number: (UInt128, isIPv6: Bool)? {
    switch self {
    case .ipv4(let value): (UInt128(value), false)
    case .ipv6(let high, let low): (UInt128(high) << 64 | UInt128(low), true)
    case .name: nil
    }
  }
}

/// The ranges of a cluster's pods and services.
package struct ClusterRanges: Hashable, Sendable {
  package var pods: String
  package var services: String

  /// Takes for a missing range the one that manifests of common network plugins expect, or another
  /// if that overlaps one of `networks`.
  package init(pods: String?, services: String?, isIPv6: Bool, beside networks: [AddressRange] = [])
  {
    func free(_ ranges: [String]) -> String {
      ranges.first { AddressRange($0).map { !networks.contains(where: $0.overlaps) } == true }
        ?? ranges[0]
    }
    let forPods = ["10.244.0.0/16", "172.28.0.0/16", "198.18.0.0/16"]
    let forServices = ["10.96.0.0/16", "172.29.0.0/16", "198.19.0.0/16"]
    self.pods = pods ?? free(isIPv6 ? ["fd00:10:244::/56", "fd01:10:244::/56"] : forPods)
    self.services =
      services ?? free(isIPv6 ? ["fd00:10:96::/112", "fd01:10:96::/112"] : forServices)
  }

  /// Returns why a machine on these networks cannot be a node; nil if it can.
  package func overlap(with networks: [AddressRange]) -> String? {
    let ranges = [pods, services].flatMap { AddressRange.list($0) ?? [] }
    return networks.lazy.compactMap { network in
      ranges.first(where: network.overlaps).map {
        "the CIDR \($0) overlaps \(network), a network of the machine"
      }
    }.first
  }

  /// The address of the cluster's DNS.
  package var dnsAddress: Host? { AddressRange.list(services)?[0][10] }

  /// Returns why a new cluster with these nodes cannot have the ranges; nil if it can.
  package func problem(beside hosts: [Host]) -> String? {
    guard let pods = AddressRange.list(pods) else { return SettingKey.noRange(self.pods) }
    guard let services = AddressRange.list(services) else {
      return SettingKey.noRange(self.services)
    }
    guard pods.map(\.isIPv6) == services.map(\.isIPv6) else {
      return "pod-range and service-range need the same families of addresses, in the same order"
    }
    for (pods, services) in zip(pods, services) {
      if pods.overlaps(services) { return "the CIDRs \(pods) and \(services) overlap" }
      if case let sizes = services.isIPv6 ? 108...124 : 12...28, !sizes.contains(services.bits) {
        return "service-range \(services) must be a /\(sizes.lowerBound) to /\(sizes.upperBound)"
      }
    }
    for host in hosts {
      if let range = (pods + services).first(where: { $0.contains(host) }) {
        return "the CIDR \(range) has \(host), the address of a node"
      }
      if let family = host.number?.isIPv6, family != services[0].isIPv6 {
        return "the first CIDR must be of the family of \(host), the address of a node"
      }
    }
    return nil
  }
}
