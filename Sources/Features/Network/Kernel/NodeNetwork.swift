// Brings the kernel in line with a `NetworkLayout`. All of it stays when the agent ends.

package import Basics
import Glibc
package import Membership
package import NodeKit
import Platform

/// What the settings and the machine say about a node's network.
package struct NetworkSpec: Equatable, Sendable {
  package var ranges: PodRanges
  package var services: [AddressRange] = []
  package var firewall: PodFirewall?
  package var isolation: PodIsolation?
  package var alwaysTunnels: Bool
  package var plugins: NetworkPlugins
  /// The settings `network-policy`, `probes` and `pod-mtu`.
  package var hasPolicies: Bool = false
  package var hasProbes: Bool = false
  package var mtu: Int?
  /// False if kube-proxy has the mode `nftables`.
  package var needsIptables: Bool = true

  package init(_ ranges: PodRanges, alwaysTunnels: Bool, plugins: NetworkPlugins) {
    self.ranges = ranges
    self.alwaysTunnels = alwaysTunnels
    self.plugins = plugins
  }
}

/// The network of the pods on this machine.
package struct NodeNetwork: Sendable {
  /// `components/network.json`. With it, a node has its network before it reaches its cluster.
  struct Record: Codable, Equatable {
    var cluster: String
    var plugins: NetworkPlugins
    var table: RangeTable
    /// The largest packet that the probes have got to all peers, if the link takes larger ones.
    var pathMTU: Int?
    /// What firewalld was asked for.
    var firewalld: [[String]]?
    /// Whether portmap was ever told to use a table of nftables.
    var hasPortTable: Bool?
    /// Whether WireGuard's device is this node's to remove.
    var hasWireGuard: Bool?
    /// The values of `rp_filter` from before a switch, by device.
    var pathFilters: [String: String]?
  }

  private let directory: DataDirectory
  private let spec: NetworkSpec
  private let node: NodeID
  private let watch: TableWatch
  private var record: Record
  private var saved: Record?
  /// What the last repair made, and for how many peers each entry is needed.
  package private(set) var layout: NetworkLayout?
  private var entries: [NetworkEntry: Int] = [:]
  private var sizes: PacketSizes?
  /// The nodes for which the kernel has the ways; none until it has.
  package private(set) var applied: [NodeRange] = []
  /// What the last repair has found and must leave to the operator.
  package private(set) var conflict: String?
  /// The address of a tunnel that an earlier start of the agent has made.
  private var inheritedAddress: Host?
  /// Whether iptables works on this kernel; nil until the first repair.
  private var knownIptables: Bool?
  /// The sandboxes whose hostPorts the next repair writes anew.
  private var brokenSandboxes: Set<String> = []
  /// The ranges that have moved to WireGuard, and whose connections the kernel is to forget.
  private var strandedRanges: Set<AddressRange> = []

  /// The node's address among the pods; nil until it has one. A repair that fails leaves it as it
  /// is, also the first one after a restart of the agent.
  package var address: Host? { layout?.addresses[0] ?? inheritedAddress }
  package var table: RangeTable { record.table }
  package var own: NodeRange? { table.ranges.values.first { $0.node == node } }

  /// - Parameter watch: that of the table `muster`.
  package init(
    _ spec: NetworkSpec, of node: NodeID, in cluster: String, _ directory: DataDirectory,
    watch: TableWatch
  ) throws {
    self.directory = directory
    self.spec = spec
    self.node = node
    self.watch = watch
    saved = try Self.record(in: directory)
    let known = saved?.cluster == cluster ? saved : nil
    record = Record(
      cluster: cluster, plugins: spec.plugins, table: known?.table ?? RangeTable(),
      pathMTU: spec.mtu == nil ? known?.pathMTU : nil, firewalld: saved?.firewalld,
      hasPortTable: saved?.hasPortTable, hasWireGuard: saved?.hasWireGuard,
      pathFilters: saved?.pathFilters)
    if let own, try LocalMachine.device(NetworkLayout.device) != nil {
      let earlier = NetworkLayout(own, in: spec.ranges, alwaysTunnels: spec.alwaysTunnels)
      inheritedAddress = earlier?.addresses[0]
    }
  }

  /// One for each family; none until the probes have their places.
  package var probed: [ProbedNetwork] {
    guard spec.hasProbes, let layout, let sizes else { return [] }
    return spec.ranges.whole.indices.compactMap {
      ProbedNetwork(
        layout, family: $0, of: table.ranges, mtu: sizes.pods, isMTUFixed: spec.mtu != nil)
    }
  }

  /// Has the next repair keep the pods' packets to a size.
  package mutating func limitPackets(to size: Int) { record.pathMTU = size }

  /// Has the next repair write the rules for the hostPorts of some sandboxes anew.
  package mutating func rewriteHostPorts(of sandboxes: Set<String>) {
    brokenSandboxes.formUnion(sandboxes)
  }

  static func path(in directory: DataDirectory) -> String {
    directory.components + "/network.json"
  }

  static func record(in directory: DataDirectory) throws -> Record? {
    // A damaged one is written anew, from what the cluster says.
    try directory.read(path(in: directory)).flatMap { try? JSON.decode(Record.self, $0) }
  }

  /// Returns whether this node has set up a network.
  package static func exists(in directory: DataDirectory) -> Bool {
    directory.exists(path(in: directory))
  }

  /// Follows a change of the nodes, at a cost that follows that change.
  package mutating func apply(_ change: RangeTable) async throws {
    let replaced = record.table.merge(change)
    let hasKeys = (replaced + change.ranges.values).contains { $0.encryption != nil }
    guard let layout, !change.isWhole, change.ranges[layout.number] == nil, !hasKeys else {
      return try await repair()
    }
    var counts: [NetworkEntry: Int] = [:]
    for entry in replaced.flatMap(layout.entries) { counts[entry, default: 0] -= 1 }
    for entry in change.ranges.values.flatMap(layout.entries) { counts[entry, default: 0] += 1 }
    var added: Set<NetworkEntry> = []
    var removed: Set<NetworkEntry> = []
    for (entry, step) in counts where step != 0 {
      let count = entries[entry, default: 0] + step
      if entries[entry] == nil { added.insert(entry) } else if count == 0 { removed.insert(entry) }
      entries[entry] = count == 0 ? nil : count
    }
    try await run(NetworkCommands(adding: added, removing: removed, mtu: sizes?.routes))
    applied = Array(table.ranges.values)
  }

  /// Compares everything with what the kernel has, and changes what differs.
  package mutating func repair() async throws {
    guard let own, var new = NetworkLayout(own, in: spec.ranges, alwaysTunnels: spec.alwaysTunnels)
    else { return }
    try save()
    let link = try await KernelNetwork.link(with: new.host)
    (new.uplink, new.firewall, new.isolation) = (link?.ifname, spec.firewall, spec.isolation)
    new.openings = try await Firewalld.openings(to: spec.ranges.whole, link: link?.ifname)
    let isNew = new != layout
    // A step of a switch must not disturb the probes that prove it.
    let hasMoved = new.addresses != layout?.addresses || new.stage == layout?.stage && isNew
    entries = Dictionary(
      table.ranges.values.flatMap(new.entries).map { ($0, 1) }, uniquingKeysWith: +)
    let hasIptables = try await findIptables()
    var found: [NetworkEntry]
    // The other repairs wait neither for iptables nor for the probes.
    var failure: (any Error)?
    do {
      found = try await repairTable(new, isNew: isNew)
      do { if hasIptables { try await repairExceptions(new) } } catch
        where !KernelNetwork.lacksSupport(error)
      {
        failure = error
      }
    } catch  where KernelNetwork.lacksSupport(error) {
      throw Failure(
        "\(error). The kernel \(try await KernelSettings.release()) lacks a part of nftables: "
          + "install its modules, or boot a kernel with NF_TABLES_INET, NFT_NAT and NFT_COMPAT")
    }
    let newSizes = packetSizes(of: new, onLinkWith: link?.mtu ?? 1500)
    // Until the end, so that a repair that fails is made in full again.
    let isResized = exchange(&sizes, with: nil) != newSizes
    try await repairTunnel(new, on: link, mtu: newSizes.tunnel)
    layout = new
    do { try await repairEncryption(new, mtu: newSizes.encrypted) } catch {
      // The way back must work without WireGuard. `HandshakeKeeper` reports its lack until then.
      if new.stage != .opening, new.stage != .opened { failure = failure ?? error }
      try dropRoutesWithoutDevice()
    }
    try await KernelSettings.forgetUnansweredConnectionsSoon()
    found += try await KernelNetwork.tunnelEntries()
    for range in spec.ranges.whole {
      try await KernelSettings.forward(isIPv6: range.isIPv6)
      found += try await KernelNetwork.routes(isIPv6: range.isIPv6)
    }
    try await spec.plugins.install(
      new.plugins(mtu: newSizes.pods, prefix: spec.plugins.prefix, hasIptables: hasIptables),
      withPolicies: spec.hasPolicies, directory)
    let wanted = Set(entries.keys)
    let missing = wanted.subtracting(isResized ? found.filter { $0.destination == nil } : found)
    strandedRanges.formUnion(StrandedConnections.ranges(from: Set(found), to: wanted))
    try await run(
      NetworkCommands(
        adding: missing, removing: Set(found).subtracting(wanted), mtu: newSizes.routes))
    applied = Array(table.ranges.values)
    do { try await endSwitch(new) } catch { failure = failure ?? error }
    for range in spec.services { try await KernelNetwork.routeServices(range) }
    let ranges = spec.ranges[new.number]
    do {
      try await repairProbePlaces(in: ranges, mtu: newSizes.pods, isNew: hasMoved || isResized)
      sizes = newSizes
    } catch {
      failure = failure ?? error
    }
    try await openFirewalld(ports: new.ports, link: link?.ifname)
    if !ranges[0].isIPv6 { try await checkRoutes(as: new.number) }
    let hostPorts = HostPorts(plugins: spec.plugins, ranges: ranges, hasIptables: hasIptables)
    try await hostPorts.restore(rewriting: brokenSandboxes)
    brokenSandboxes = []
    if let failure { throw failure }
  }

  private func run(_ commands: NetworkCommands) async throws {
    if commands.nft.isEmpty { return try await KernelNetwork.run(commands) }
    try await watch.amend { try await KernelNetwork.run(commands) }
  }

  private func packetSizes(of layout: NetworkLayout, onLinkWith mtu: Int) -> PacketSizes {
    PacketSizes(
      fitting: layout.mtu(onLinkWith: mtu), path: record.pathMTU, chosen: spec.mtu,
      encrypting: layout.stage == .plain ? nil : mtu - WireGuardDevice.overhead)
  }

  /// Without WireGuard's device, no route leads into it. The plain ones have to go all the same.
  private mutating func dropRoutesWithoutDevice() throws {
    guard try !WireGuardDevice.exists else { return }
    entries = entries.filter { if case .encrypted = $0.key { false } else { true } }
  }

  /// Has the node accept what its peers may encrypt, before any route leads into WireGuard.
  private mutating func repairEncryption(_ layout: NetworkLayout, mtu: Int) async throws {
    guard let key = layout.key else { return }
    record.hasWireGuard = true
    try save()
    try await WireGuardDevice.repair(
      addresses: layout.addresses, mtu: mtu, publicKey: key,
      peers: layout.wireGuardPeers(among: table.ranges.values), keys: WireGuardKeys(directory))
    guard layout.isSwitching else { return }
    for device in [layout.uplink, NetworkLayout.device, WireGuardDevice.name].compactMap(\.self) {
      guard let earlier = try await KernelSettings.loosenPathFilter(of: device) else { continue }
      record.pathFilters = (record.pathFilters ?? [:]).merging([device: earlier]) { $1 }
      try save()
    }
  }

  /// Removes what only a switch has needed, once the routes have changed.
  private mutating func endSwitch(_ layout: NetworkLayout) async throws {
    // One attempt only: a broken conntrack must not fail every later repair.
    let stranded = exchange(&strandedRanges, with: [])
    try await StrandedConnections.forget(from: layout.host, to: stranded)
    guard !layout.isSwitching else { return }
    try await Self.restorePathFilters(of: record)
    record.pathFilters = nil
    if layout.stage == .plain, record.hasWireGuard == true {
      try await WireGuardDevice.remove()
      try WireGuardKeys(directory).remove()
      record.hasWireGuard = nil
    }
    try save()
  }

  static func restorePathFilters(of record: Record?) async throws {
    for (device, value) in record?.pathFilters ?? [:] {
      try await KernelSettings.restorePathFilter(of: device, to: value)
    }
  }

  private mutating func findIptables() async throws -> Bool {
    if spec.needsIptables { return true }
    if knownIptables == nil { knownIptables = try await IptablesSupport.obstacle() == nil }
    if knownIptables == false { record.hasPortTable = true }
    return knownIptables == true
  }

  private func repairProbePlaces(in ranges: [AddressRange], mtu: Int, isNew: Bool) async throws {
    guard spec.hasProbes else { return try await ProbeNamespaces.remove() }
    try await ProbeNamespaces.repair(in: ranges, mtu: mtu, isNew: isNew, directory)
  }

  private mutating func checkRoutes(as number: Int) async throws {
    let routes = try await KernelNetwork.routes(in: spec.ranges.whole[0])
    try await PodRoutes.restore(beside: routes)
    try await KernelSettings.forwardFromPods()
    guard spec.hasProbes else { return }
    let numbers = table.ranges.keys
    let ranges = spec.ranges
    // During a switch, the probes have routes of their own.
    let own = Set(entries.keys.compactMap(\.destination).filter(\.isSingle).map { "\($0[0])" })
    conflict =
      routes.filter { !own.contains($0.destination) }.compactMap {
        $0.conflict(in: ranges, ownNumber: number, numbers: numbers)
      }.first
  }

  /// Removes the network, also what a repair has made after another process removed the record.
  package mutating func remove() async throws {
    if saved != nil, !Self.exists(in: directory) {
      saved = nil
      try save()
    }
    try await Self.remove(from: directory)
  }

  /// On a full disk the network goes on, if a record says that it has to be removed one day.
  private mutating func save() throws {
    guard record != saved else { return }
    do {
      try directory.write(try JSON.encode(record), to: Self.path(in: directory))
      saved = record
    } catch {
      if saved == nil { throw error }
    }
  }

  private mutating func openFirewalld(ports: [Int], link: String?) async throws {
    for options in try await Firewalld.open(for: spec.ranges.whole, ports: ports, link: link)
    where record.firewalld?.contains(options) != true {
      record.firewalld = (record.firewalld ?? []) + [options]
    }
    try save()
  }

  private func repairExceptions(_ layout: NetworkLayout) async throws {
    for range in spec.ranges.whole {
      try await KernelNetwork.setExceptions(layout.exceptions(for: range), isIPv6: range.isIPv6)
    }
  }

  /// Returns the members that it has.
  private func repairTable(_ layout: NetworkLayout, isNew: Bool) async throws -> [NetworkEntry] {
    if !isNew, watch.damage == nil, let (members, rules) = try await KernelNetwork.table(),
      rules == layout.chains.flatMap(\.rules).count
    {
      return members
    }
    let hosts = entries.keys.compactMap { if case .member(let host) = $0 { host } else { nil } }
    try await watch.replace { try await KernelNetwork.run("nft", [layout.table(members: hosts)]) }
    return hosts.map(NetworkEntry.member)
  }

  private func repairTunnel(_ layout: NetworkLayout, on link: KernelNetwork.Link?, mtu: Int)
    async throws
  {
    let device = NetworkLayout.device
    let tunnel = try await KernelNetwork.link(named: device)
    var lines: [String] = []
    // Peers take packets only from the node's address. While the link lacks that, nothing changes.
    let actualSource = link == nil ? nil : try KernelNetwork.tunnelSource()
    // A further address, as a DHCP client gives to every device, does no harm.
    let isRight = tunnel.map {
      $0.hosts.isSuperset(of: layout.addresses) && (link == nil || actualSource == layout.host)
    }
    if isRight != true {
      let source = link != nil ? " local \(layout.host)" : layout.host.isIPv6 ? " local ::" : ""
      lines = tunnel == nil ? [] : ["link del \(device)"]
      lines.append("link add \(device) address \(layout.mac) \(Self.kind)\(source)")
      lines += layout.addresses.map {
        "address add \($0) dev \(device)" + ($0.isIPv6 ? " nodad" : "")
      }
    }
    if !lines.isEmpty || tunnel?.address != layout.mac || tunnel?.mtu != mtu
      || tunnel?.flags?.contains("UP") != true
    {
      lines.append("link set \(device) address \(layout.mac) mtu \(mtu) up")
    }
    try await KernelNetwork.run("ip", lines)
  }

  static let kind = "type vxlan id 1 dstport \(NetworkLayout.port) nolearning"

}
