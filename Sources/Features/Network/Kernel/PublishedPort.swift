package import Basics
import Membership

/// A TCP hostPort of a pod on this machine, in one family.
package struct PublishedPort: Equatable, Sendable {
  package let sandbox: String
  /// Where other pods reach it on the machine, and where the pod itself listens.
  package let address: Address
  package let pod: Address

  /// Returns those of all running pods.
  package static func all() async throws -> [PublishedPort] {
    let running = Set(try await PodAttachment.running().values)
    return try await PodAttachment.withPorts(among: running).flatMap(all(of:))
      .sorted { $0.address < $1.address }
  }

  static func all(of pod: PodAttachment) -> [PublishedPort] {
    let mappings = (pod.capabilityArgs?.portMappings ?? []).filter {
      $0.protocol.lowercased() == "tcp"
    }
    return pod.result.ips.flatMap { ip in
      mappings.compactMap { mapping -> PublishedPort? in
        guard let own = AddressRange.host(in: String(ip.address.prefix { $0 != "/" })),
          mapping.applies(toIPv6: own.isIPv6), let outer = UInt16(exactly: mapping.hostPort),
          let inner = UInt16(exactly: mapping.containerPort)
        else { return nil }
        // A port without an address is open at all of the machine's, and the gateway is one.
        let bound = AddressRange.host(in: mapping.hostIP).flatMap { $0.isUnspecified ? nil : $0 }
        guard let host = bound ?? AddressRange.host(in: ip.gateway ?? ""), !host.isLoopback,
          let address = Address(host: host, port: outer),
          let target = Address(host: own, port: inner)
        else { return nil }
        return PublishedPort(sandbox: pod.containerId, address: address, pod: target)
      }
    }
  }
}
