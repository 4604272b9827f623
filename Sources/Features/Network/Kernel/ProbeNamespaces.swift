// Two network namespaces from which the probes see the network as others do. One is wired like a
// pod. The other stands for the world outside the cluster, and has no route to the pods.

package import Basics
import Glibc
import Membership
import NodeKit
import Platform

/// The namespaces of the probes on this machine.
package enum ProbeNamespaces {
  /// The files on which they are mounted.
  package static let pod: String = "/run/muster/probes/pod"
  package static let outside: String = "/run/muster/probes/outside"
  /// The TCP port that answers in the first: the one that pods use most, and that stray rules of a
  /// firewall most often take away.
  package static let podPort: UInt16 = 80
  package static let outsidePort: UInt16 = 8473

  static let outsideDevice = "vethmuster1"
  private static let devices = [pod: "vethmuster0", outside: outsideDevice]
  static var deviceNames: [String] { devices.values.sorted() }

  /// Returns the address of the outside: 192.0.0.8, which RFC 7600 reserves as an address that no
  /// machine has, or 100::8 of the block that RFC 6666 reserves for packets to be discarded.
  package static func outsideAddress(isIPv6: Bool) -> Host {
    isIPv6 ? .ipv6(high: 0x100 << 48, low: 8) : .ipv4(0xc000_0008)
  }

  /// Returns the probes' address in a node's range, which no pod gets.
  static func address(in range: AddressRange) -> Host { range.last }

  private static func address(of place: String, in range: AddressRange) -> Host {
    place == pod ? address(in: range) : outsideAddress(isIPv6: range.isIPv6)
  }

  /// Makes what is missing, or everything if `isNew`.
  /// - Parameter ranges: those of this node, one of each family.
  static func repair(in ranges: [AddressRange], mtu: Int, isNew: Bool, _ directory: DataDirectory)
    async throws
  {
    for (place, device) in devices {
      // A full repair reads them, too. Otherwise a retry would hide that this keeps failing.
      var hasRoutes = true
      for range in ranges {
        let host = address(of: place, in: range)
        if try await !KernelNetwork.hasRoute(to: host, over: device) { hasRoutes = false }
      }
      if !isNew, hasRoutes, try await isMounted(place) { continue }
      if try await !isMounted(place) {
        try await LocalMachine.change(place) { try directory.write([], to: $0) }
        try await LocalMachine.run(["unshare", "--net=\(place)", "true"])
      }
      let wirings = ranges.map { wiring(of: place, over: device, in: $0) }
      var outer = try LocalMachine.device(device) == nil ? [] : ["link del \(device)"]
      outer += [
        "link add \(device) mtu \(mtu) type veth peer name eth0 mtu \(mtu) netns \(place)",
        "link set \(device) up",
      ]
      try await KernelNetwork.run("ip", outer + wirings.flatMap(\.outer))
      let inner = ["link set lo up", "link set eth0 up"] + wirings.flatMap(\.inner)
      try await LocalMachine.run(
        ["nsenter", "--net=\(place)", "ip", "-batch", "-"],
        .init(input: inner.joined(separator: "\n") + "\n"))
    }
  }

  /// Returns the lines for `ip` that give a place one family: on the machine, and in the place.
  private static func wiring(of place: String, over device: String, in range: AddressRange)
    -> (outer: [String], inner: [String])
  {
    let gateway = range[0]
    let host = address(of: place, in: range)
    let bits = range.isIPv6 ? 128 : 32
    let flag = range.isIPv6 ? " nodad" : ""
    let outer = [
      "address add \(gateway)/\(bits) dev \(device)\(flag)",
      "route replace \(host)/\(bits) dev \(device) proto static",
    ]
    var inner = [
      "address add \(host)/\(bits) dev eth0\(flag)", "route add \(gateway)/\(bits) dev eth0",
      "route add \(range.isIPv6 ? "::/0" : "default") via \(gateway) dev eth0",
    ]
    // So a pod's packet gets an answer from there only if the node has masqueraded it.
    if place == outside { inner.append("route replace unreachable \(range)") }
    return (outer, inner)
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
