import Basics
package import Membership

/// Keeps machines outside the cluster from the addresses of pods and Services.
///
/// It judges the address that a packet arrives with. A NodePort, a hostPort and a LoadBalancer have
/// an address of neither kind, so they stay open.
package struct PodFirewall: Equatable, Sendable {
  private let services: [AddressRange]
  private let allowed: [AddressRange]

  /// - Parameter allowed: the networks that pass all the same.
  package init(services: [AddressRange], allowed: [AddressRange]) {
    self.services = services
    self.allowed = allowed
  }

  /// Returns the rules for a node's table, in which `members` has the addresses of its peers.
  func rules(for layout: NetworkLayout) -> [String] {
    func family(isIPv6: Bool) -> String { isIPv6 ? "ip6" : "ip" }
    let pods = layout.ranges.whole
    // It belongs to no connection, and may come from any address of a pod or a probe.
    let discovery =
      #"iifname "veth*" icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept"#
    return [
      "ct state established,related accept", #"iifname "lo" accept"#,
      // The probe of a LoadBalancer compares its answer with that of the cluster address.
      #"iifname "\#(ProbeNamespaces.outsideDevice)" accept"#,
      "\(family(isIPv6: layout.host.isIPv6)) saddr @members accept",
    ] + (pods.contains(where: \.isIPv6) ? [discovery] : [])
      + (pods + allowed).map { "\(family(isIPv6: $0.isIPv6)) saddr \($0) accept" }
      + (pods + services).map { "\(family(isIPv6: $0.isIPv6)) daddr \($0) counter drop" }
  }
}
