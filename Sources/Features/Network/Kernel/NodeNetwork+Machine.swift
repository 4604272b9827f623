// Checks a machine before it gets the network, and removes the network from it.

package import NodeKit
import Platform

extension NodeNetwork {
  /// Returns why this machine cannot have the network, and what to do; nil if it can.
  /// - Parameter needsIptables: false if kube-proxy has the mode `nftables`, or may still get it.
  /// - Throws: if that cannot be found out.
  package static func obstacle(
    _ plugins: NetworkPlugins, needsIptables: Bool, in directory: DataDirectory
  ) async throws -> String? {
    if let rival = try await plugins.rival() {
      return "another network plugin has \(rival). Remove that plugin and its file"
    }
    let packages: [String: PackageInstaller.Package] = [
      "ip": .iproute, "bridge": .iproute, "nft": .nftables, "iptables": .iptables,
    ]
    var missing = Set(packages.filter { LocalMachine.find($0.key) == nil }.values)
    if try await !plugins.areAvailable() { missing.insert(.networkPlugins) }
    guard missing.isEmpty else {
      return "binaries for the pods' network are missing. Run: "
        + PackageInstaller.current.command(installing: missing)
    }
    guard !exists(in: directory), try LocalMachine.device(NetworkLayout.device) == nil else {
      return nil
    }
    if let why = try await tunnelObstacle() { return why }
    return needsIptables ? try await IptablesSupport.obstacle() : nil
  }

  private static func tunnelObstacle() async throws -> String? {
    let device = NetworkLayout.device
    func attempt(_ line: String) async throws -> ProgramOutput {
      try await LocalMachine.attempt(["ip"] + line.split(separator: " ").map(String.init))
    }
    let creation = try await attempt("link add \(device) \(kind)")
    guard creation.code == 0 else {
      return
        "the kernel makes no VXLAN device (\(creation.failure(of: "ip"))). Run muster as root, and "
        + "install the module vxlan; on Ubuntu for a Raspberry Pi, that is "
        + "linux-modules-extra-raspi"
    }
    let start = try await attempt("link set \(device) up")
    try await KernelNetwork.run("ip", ["link del \(device)"])
    guard start.code != 0 else { return nil }
    guard start.errors.firstRange(of: "in use") != nil else { throw start.failure(of: "ip") }
    return "UDP port \(NetworkLayout.port) is in use. Stop the program that `ss -lunp` shows there"
  }

  /// Removes all that this node has set up. Forwarding stays on, since others may need it.
  /// - Throws: the first failure, after all steps were tried. The next call then repeats them.
  package static func remove(from directory: DataDirectory) async throws {
    guard try PathReader.exists(path(in: directory)) else { return }
    let record = try record(in: directory)
    let steps: [() async throws -> Void] = [
      { try TunnelChoice(directory).set(false) },
      ProbeNamespaces.remove,
      KernelPolicyFirewall(directory).remove,
      { try await Firewalld.close(record?.firewalld ?? []) },
      (record?.plugins ?? NetworkPlugins()).remove,
      { try await KernelNetwork.run("nft", ["table inet muster", "delete table inet muster"]) },
      { if record?.hasPortTable == true { try await HostPorts.removeTables() } },
      removeTunnel,
      { if record?.hasWireGuard == true { try await WireGuardDevice.remove() } },
      WireGuardKeys(directory).remove,
      { try await restorePathFilters(of: record) },
      { try await removeRoutes(isIPv6: false) },
      { if try await KernelSettings.hasIPv6() { try await removeRoutes(isIPv6: true) } },
    ]
    try await tryAll(steps) { step in
      do { try await step() } catch  where KernelNetwork.lacksSupport(error) {
        // What the kernel does not support was never set up.
      }
    }
    try directory.remove(path(in: directory))
  }

  private static func removeTunnel() async throws {
    guard try LocalMachine.device(NetworkLayout.device) != nil else { return }
    try await KernelNetwork.run("ip", ["link del \(NetworkLayout.device)"])
  }

  /// Removes the routes of a family, and the firewall's exceptions for it.
  private static func removeRoutes(isIPv6: Bool) async throws {
    let routes = try await KernelNetwork.routes(isIPv6: isIPv6)
    // Where the pods have no IPv6, ip6tables need not work.
    if isIPv6, routes.isEmpty { return }
    try await KernelNetwork.setExceptions([:], isIPv6: isIPv6)
    try await KernelNetwork.run(NetworkCommands(adding: [], removing: Set(routes)))
  }

  /// Frees the addresses of all pods, once none runs.
  package static func releaseAddresses(_ directory: DataDirectory) async throws {
    try await LocalMachine.change(NetworkLayout.leases) { try directory.removeTree($0) }
  }
}
