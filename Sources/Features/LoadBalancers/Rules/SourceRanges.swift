// kube-proxy applies `loadBalancerSourceRanges` neither to a NodePort, nor to an address of a
// family that has no range. So a Service with ranges gets neither.

import Basics
import Membership

extension Service {
  private var sourceRanges: [String] { spec.loadBalancerSourceRanges ?? [] }

  /// Returns whether some client of a family may connect.
  func admitsClients(ofIPv6 isIPv6: Bool) -> Bool {
    sourceRanges.isEmpty || sourceRanges.contains { $0.contains(":") == isIPv6 }
  }

  /// Whether the ranges keep some client out. Charts often write `0.0.0.0/0`, which does not.
  private var excludesClients: Bool {
    let open = sourceRanges.filter { $0.hasSuffix("/0") }.map { $0.contains(":") ? "IPv6" : "IPv4" }
    let families = spec.ipFamilies.isEmpty ? ["IPv4"] : spec.ipFamilies
    return !sourceRanges.isEmpty && !families.allSatisfy(open.contains)
  }

  /// Takes the NodePorts from those Services whose ranges keep clients out.
  static func closeNodePorts(of services: [Service], _ pass: inout ControllerPass) {
    let restricted = services.filter(\.excludesClients)
    // An update replaces the list of ports, so it needs all their fields.
    let query = ObjectQuery<Manifest<Kinds.Service>>(fields: ["spec.type": "LoadBalancer"])
    guard !restricted.isEmpty, let manifests = pass.list(query) else { return }
    for manifest in restricted.compactMap({ manifests[$0.fullName] }) {
      let ports = manifest.body["spec"]["ports"].elements
      guard ports.contains(where: { $0["nodePort"] != .null }) else { continue }
      pass.update(manifest, to: "close the NodePorts of the Service \(manifest.fullName)") {
        $0.body["spec"]["allocateLoadBalancerNodePorts"] = false
        $0.body["spec"]["ports"] = .array(
          ports.map { JSONValue(fields: $0.fields.filter { $0.key != "nodePort" }) })
      }
    }
  }
}
