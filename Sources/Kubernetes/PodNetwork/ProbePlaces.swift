// Two network namespaces from which the probes see the network as others do. One is wired like a
// pod. The other stands for the world outside the cluster, and has no route to the pods.

import Glibc
package import Membership
import NodeFiles
import Platform

/// The namespaces of the probes on this machine.
package enum ProbePlaces {
  /// The files on which they are mounted.
  package static let pod: String = "/run/muster/probes/pod"
  package static let outside: String = "/run/muster/probes/outside"
  /// 192.0.0.8, which RFC 7600 reserves as an address that no machine has.
  package static let outsideAddress: Host = .ipv4(0xc000_0008)
  /// The TCP port that answers in the first: the one that pods use most, and that stray rules of a
  /// firewall most often take away.
  package static let podPort: UInt16 = 80
  package static let outsidePort: UInt16 = 8473

  private static let devices = [pod: "vethmuster0", outside: "vethmuster1"]
  static var deviceNames: [String] { devices.values.sorted() }

  /// Returns the probes' address in a node's range. No pod gets it, since the plugin host-local
  /// takes it for the broadcast address.
  static func address(in range: AddressRange) -> Host { range.last }

  /// Makes what is missing, or everything if `isNew`.
  static func repair(in range: AddressRange, mtu: Int, isNew: Bool, _ directory: DataDirectory)
    async throws
  {
    let gateway = range[0]
    for (place, device) in devices {
      let address = place == pod ? address(in: range) : outsideAddress
      // A full repair reads it, too. Otherwise a retry would hide that this reading keeps failing.
      let hasRoute = try await KernelNetwork.hasRoute(to: address, over: device)
      if !isNew, hasRoute, try await isMounted(place) { continue }
      if try await !isMounted(place) {
        try await LocalMachine.change(place) { try directory.write([], to: $0) }
        try await LocalMachine.run(["unshare", "--net=\(place)", "true"])
      }
      try await KernelNetwork.run(
        "ip",
        (try LocalMachine.device(device) == nil ? [] : ["link del \(device)"]) + [
          "link add \(device) mtu \(mtu) type veth peer name eth0 mtu \(mtu) netns \(place)",
          "address add \(gateway)/32 dev \(device)", "link set \(device) up",
          "route replace \(address)/32 dev \(device) proto static",
        ])
      var inside = [
        "link set lo up", "address add \(address)/32 dev eth0", "link set eth0 up",
        "route add \(gateway)/32 dev eth0", "route add default via \(gateway)",
      ]
      // So a pod's packet gets an answer from there only if the node has masqueraded it.
      if place == outside { inside.append("route replace unreachable \(range)") }
      try await LocalMachine.run(
        ["nsenter", "--net=\(place)", "ip", "-batch", "-"],
        .init(input: inside.joined(separator: "\n") + "\n"))
    }
  }

  private static func isMounted(_ place: String) async throws -> Bool {
    guard let file = try await LocalMachine.status(of: place) else { return false }
    return try await file.device
      == LocalMachine.status(of: "/proc/self/ns/net", followingLinks: true)?.device
  }

  static func remove() async throws {
    for (place, device) in devices {
      if try LocalMachine.device(device) != nil {
        try await KernelNetwork.run("ip", ["link del \(device)"])
      }
      if try await isMounted(place) { try await LocalMachine.run(["umount", "--lazy", place]) }
      try await LocalMachine.remove(place)
    }
  }
}
