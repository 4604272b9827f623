import Basics
package import Membership

/// Keeps pods from all addresses outside the cluster.
///
/// It judges the address that a packet leaves with, so a Service is no way around it.
package struct PodIsolation: Equatable, Sendable {
  private let services: [AddressRange]
  private let allowed: [AddressRange]

  /// - Parameter allowed: the networks that pods reach all the same.
  package init(services: [AddressRange], allowed: [AddressRange]) {
    self.services = services
    self.allowed = allowed
  }

  /// Returns the rules for a node's table, in which `members` has the addresses of its peers.
  func rules(for layout: NetworkLayout) -> [String] {
    func family(isIPv6: Bool) -> String { isIPv6 ? "ip6" : "ip" }
    let pods = layout.ranges.whole
    var accepted = [
      "ct state established,related", "\(family(isIPv6: layout.host.isIPv6)) daddr @members",
    ]
    if let range = services.first {
      // The Service of the API. With WireGuard, `members` is empty.
      accepted.append("ct original \(family(isIPv6: range.isIPv6)) daddr \(range[1])")
    }
    accepted += (pods + allowed).map { "\(family(isIPv6: $0.isIPv6)) daddr \($0)" }
    return accepted.map { "\($0) accept" }
      + pods.map { "\(family(isIPv6: $0.isIPv6)) saddr \($0) counter reject" }
  }
}
