import Platform

/// The kernel's tables that hold the rules of Services and hostPorts, at one moment.
///
/// The kernel numbers its tables, and uses no number twice. `iptables-restore` and a ruleset that
/// begins with a flush make the tables anew, so the numbers show a reload whatever it has loaded.
package struct ServiceTables: Sendable {
  private struct Listing: Decodable {
    struct Item: Decodable {
      var table: Table?
      var chain: Chain?
      var rule: Rule?
    }
    struct Chain: Decodable { var name: String }
    struct Rule: Decodable { var chain: String }
    var nftables: [Item]
  }

  private struct Table: Decodable, Hashable {
    var family, name: String
    var handle: UInt64

    var isOfIptables: Bool { ["filter", "nat", "mangle"].contains(name) }
  }

  private let tables: Set<Table>

  /// - Parameter listing: what `nft --json list tables` prints.
  init(listing: String) throws {
    let all = try JSON.decode(Listing.self, KernelNetwork.json(in: listing)).nftables
    tables = Set(
      all.compactMap(\.table).filter {
        ["ip", "ip6"].contains($0.family) && ($0.isOfIptables || $0.name == "kube-proxy")
      })
  }

  /// Returns nil on a machine without nftables.
  package static func current() async throws -> ServiceTables? {
    guard LocalMachine.find("nft") != nil else { return nil }
    let words = ["nft", "--json", "list", "tables"]
    let text: String
    do { text = try await LocalMachine.run(words) } catch  where KernelNetwork.lacksSupport(error) {
      return nil
    }
    do { return try ServiceTables(listing: text) } catch {
      throw await LocalMachine.unknownAnswer(
        of: words.joined(separator: " "), text, versionCommand: ["nft", "--version"])
    }
  }

  /// Returns whether a table was deleted or replaced since an earlier moment.
  package func wereReloaded(since earlier: ServiceTables) -> Bool {
    !earlier.tables.isSubset(of: tables)
  }

  /// Deletes kube-proxy's tables of the mode nftables if somebody has emptied chains in them.
  ///
  /// A new kube-proxy does not fill the chains of endpoints that exist already. Without a table, no
  /// Service works until it has started, so an intact one stays.
  package func removeEmptiedTables() async throws {
    for table in tables.sorted(by: { $0.handle < $1.handle }) where !table.isOfIptables {
      let words = ["--json", "list", "table", table.family, table.name]
      guard let listing = try await KernelNetwork.listing(ofNft: words),
        try Self.leadsToEmptyChain(listing)
      else { continue }
      try await KernelNetwork.run("nft", ["delete table \(table.family) \(table.name)"])
    }
  }

  /// Returns whether a rule or an element of a map leads to a chain without rules.
  /// - Parameter listing: what `nft --json list table` prints.
  static func leadsToEmptyChain(_ listing: String) throws -> Bool {
    let items = try JSON.decode(Listing.self, KernelNetwork.json(in: listing)).nftables
    let empty = Set(items.compactMap(\.chain?.name)).subtracting(items.compactMap(\.rule?.chain))
    let targets = listing.split(separator: #""target": ""#).dropFirst()
    return targets.contains { empty.contains(String($0.prefix { $0 != "\"" })) }
  }

  /// The chains that kube-proxy, the kubelet and portmap always have, by their tables.
  private static let ownChains = [
    "filter": ["KUBE-FIREWALL", "KUBE-FORWARD"],
    "nat": ["KUBE-SERVICES", "KUBE-POSTROUTING"] + hostPortChains,
  ]
  private static let hostPortChains = ["CNI-HOSTPORT-DNAT", "CNI-HOSTPORT-MASQ"]

  private var tablesOfIptables: [IptablesTable] {
    tables.sorted { $0.handle < $1.handle }.filter(\.isOfIptables).map {
      IptablesTable($0.name, isIPv6: $0.family == "ip6")
    }
  }

  /// Lists the chains of portmap as that plugin does, and returns whether that fails. Then no pod
  /// with a hostPort can start.
  package func blockHostPorts() async throws -> Bool {
    for table in tablesOfIptables where table.name == "nat" {
      if try await table.hasUnreadableChain(among: Self.hostPortChains) { return true }
    }
    return false
  }

  /// Returns whether a new kube-proxy of the mode iptables could start. It lists one shared chain
  /// to find out whether the kernel has iptables, and ends if that fails.
  package func admitKubeProxy(isIPv6: Bool) async throws -> Bool {
    for table in tablesOfIptables where table.name == "nat" && table.isIPv6 == isIPv6 {
      if try await table.hasUnreadableChain(among: ["POSTROUTING"]) { return false }
    }
    return true
  }

  /// Deletes the chains of Kubernetes from the tables in which iptables cannot read those chains.
  ///
  /// `nft list ruleset` translates the rules of iptables. Once such a file is loaded, the owners of
  /// the chains cannot write them anew.
  package func removeUnreadableChains() async throws {
    for table in tablesOfIptables
    where try await table.hasUnreadableChain(among: Self.ownChains[table.name] ?? []) {
      try await table.removeChains(where: Self.isOwn)
    }
  }

  static func isOwn(chain: Substring) -> Bool {
    ["KUBE-", "CNI-HOSTPORT-", "CNI-DN-"].contains(where: chain.hasPrefix)
  }
}
