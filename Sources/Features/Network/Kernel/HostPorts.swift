// The plugin portmap writes the rules of a hostPort once, when its pod starts. After a foreign
// write to the firewall, it is run again with what the runtime has kept of that call.

import Basics
import Membership
import Platform

struct HostPorts {
  let plugins: NetworkPlugins
  /// The ranges of this node's pods, one of each family.
  let ranges: [AddressRange]
  /// If not, portmap writes a table of nftables.
  let hasIptables: Bool

  private struct Input: Encodable {
    var cniVersion = "0.4.0"
    var name = "muster"
    var type = "portmap"
    var backend: String?
    var runtimeConfig: PodAttachment.Arguments?
    var prevResult: PodAttachment.Result?
  }

  /// A pod that ends loses its rules first, and its address within this time.
  private static let endingTime = Duration.seconds(2)
  private static let chain = "CNI-HOSTPORT-DNAT"
  private static let table = "cni_hostport"

  /// Removes the rules of pods that are gone, and writes those that running pods have lost.
  /// - Parameter broken: the sandboxes whose rules are written anew even if they are there.
  func restore(rewriting broken: Set<String>) async throws {
    let first = try await survey()
    // The first rule for a port wins, so these would keep it from the next pod.
    for sandbox in first.gone.sorted() { try await remove(sandbox) }
    let suspects = broken.union(first.lost)
    guard !suspects.isEmpty else { return }
    for range in ranges where hasIptables {
      // Rules that cannot be read may work, and portmap could not write them again.
      let table = IptablesTable("nat", isIPv6: range.isIPv6)
      if try await table.hasUnreadableChain(among: [Self.chain]) { return }
    }
    try await Task.sleep(for: Self.endingTime)
    let second = try await survey()
    let due = broken.union(second.lost.intersection(suspects))
    for pod in second.pods where due.contains(pod.containerId) {
      // With nftables, portmap would add a second copy of what is left.
      try await remove(pod.containerId)
      try await add(pod)
      if try await !PodAttachment.running().values.contains(pod.containerId) {
        try await remove(pod.containerId)
      }
    }
  }

  /// Removes what portmap has written on a kernel without iptables.
  static func removeTables() async throws {
    let names = ["ip", "ip6"].map { "table \($0) \(table)" }
    try await KernelNetwork.run("nft", names.flatMap { [$0, "delete \($0)"] })
  }

  /// Returns the running pods with hostPorts, those that lack rules, and the sandboxes that are
  /// gone but have rules.
  private func survey() async throws
    -> (pods: [PodAttachment], lost: Set<String>, gone: Set<String>)
  {
    // The rules come first: a pod that starts has its address before it has them.
    var ruled: [Bool: Set<String>] = [:]
    for range in ranges { ruled[range.isIPv6] = try await sandboxesWithRules(in: range) }
    let running = Set(try await PodAttachment.running().values)
    let pods = try await PodAttachment.withPorts(among: running)
    let lost = pods.filter { pod in
      ruled.contains { pod.hasPorts(isIPv6: $0) && !$1.contains(pod.containerId) }
    }
    return (pods, Set(lost.map(\.containerId)), Set(ruled.values.joined()).subtracting(running))
  }

  private func sandboxesWithRules(in range: AddressRange) async throws -> Set<String> {
    guard hasIptables else {
      let words = ["list", "table", range.isIPv6 ? "ip6" : "ip", Self.table]
      return Self.sandboxes(inTable: try await KernelNetwork.listing(ofNft: words) ?? "", of: range)
    }
    let rules = try await IptablesTable("nat", isIPv6: range.isIPv6).rules(of: Self.chain)
    return Self.sandboxes(inChain: rules ?? "")
  }

  /// Returns muster's sandboxes in a listing of iptables. Podman and nerdctl use portmap, too.
  static func sandboxes(inChain listing: String) -> Set<String> {
    let own = listing.split(separator: "\n").filter { $0.firstRange(of: #"\"muster\""#) != nil }
    return Set(own.compactMap(sandbox))
  }

  /// Does the same for nftables, where only a pod's address tells whose rule it is.
  static func sandboxes(inTable listing: String, of range: AddressRange) -> Set<String> {
    let own = listing.split(separator: "\n").filter { line in
      line.split(separator: " ").contains {
        Address(String($0)).map { range.contains($0.host) } ?? false
      }
    }
    return Set(own.compactMap(sandbox))
  }

  private static func sandbox(in rule: Substring) -> String? {
    rule.split { !$0.isHexDigit }.first { $0.count == 64 }.map(String.init)
  }

  private func add(_ pod: PodAttachment) async throws {
    let input = Input(
      cniVersion: pod.result.cniVersion, runtimeConfig: pod.capabilityArgs, prevResult: pod.result)
    let namespace = pod.result.interfaces.compactMap(\.sandbox).first ?? ""
    try await run("ADD", with: input, for: pod.containerId, in: namespace)
  }

  /// portmap finds the rules by the sandbox alone, but looks for none unless it gets some port.
  private func remove(_ sandbox: String) async throws {
    let port = PodAttachment.Mapping(hostPort: 1, containerPort: 1, protocol: "tcp", hostIP: "")
    try await run("DEL", with: Input(runtimeConfig: .init(portMappings: [port])), for: sandbox)
  }

  private func run(
    _ command: String, with input: Input, for sandbox: String, in namespace: String = ""
  ) async throws {
    var input = input
    input.backend = hasIptables ? nil : "nftables"
    try await LocalMachine.run(
      [
        "env", "CNI_COMMAND=\(command)", "CNI_CONTAINERID=\(sandbox)", "CNI_NETNS=\(namespace)",
        "CNI_IFNAME=eth0", "CNI_PATH=\(plugins.programs)", plugins.path(of: "portmap"),
      ], .init(input: String(decoding: try JSON.encode(input), as: UTF8.self)))
  }
}
