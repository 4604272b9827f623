// The plugin ptp adds the route to a pod once, when that starts. A network manager that tidies up
// may delete it, or the address of its device. The probes would not notice that.

import Glibc
import Membership
import Platform

enum PodRoutes {
  /// Brings back the ways to the running pods that have an IPv4 address.
  /// - Parameter routes: those that the kernel has.
  static func restore(beside routes: [KernelRoute]) async throws {
    let running = try await PodAttachment.running().filter { !$0.key.contains(":") }
    guard !running.isEmpty else { return }
    let routed = Set(routes.map(\.destination))
    for (address, id) in running where !routed.contains(address) {
      guard let result = try await PodAttachment.read([id]).first?.result else { continue }
      guard let device = result.interfaces.first(where: { $0.sandbox == nil })?.name,
        let gateway = result.ips.first(where: { $0.address.hasPrefix(address + "/") })?.gateway,
        try LocalMachine.device(device) != nil
      else { continue }
      try await KernelNetwork.run(
        "ip",
        [
          "link set \(device) up", "address replace \(gateway)/32 dev \(device)",
          "route replace \(address)/32 dev \(device) scope host",
        ])
    }
  }
}
