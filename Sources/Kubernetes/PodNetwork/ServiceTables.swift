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

  /// Deletes the chains of Kubernetes from the tables that iptables cannot read.
  ///
  /// `nft list ruleset` translates the rules of iptables. Once such a file is loaded, iptables
  /// refuses those tables, and the owners of the chains cannot write them anew.
  /// - Returns: whether it has deleted any.
  package func removeUnreadableChains() async throws -> Bool {
    var hasRemoved = false
    for table in tables.sorted(by: { $0.handle < $1.handle }) where table.isOfIptables {
      let tool = table.family + "tables"
      guard LocalMachine.find(tool) != nil else { continue }
      let trial = try await LocalMachine.attempt([tool, "--wait", "-t", table.name, "-S"])
      guard trial.code != 0 else { continue }
      guard trial.errors.firstRange(of: "is incompatible") != nil else {
        throw trial.failure(of: tool)
      }
      let words = ["--handle", "list", "table", table.family, table.name]
      let listing = try await KernelNetwork.listing(ofNft: words) ?? ""
      let lines = Self.removal(ofChainsIn: listing, table: "\(table.family) \(table.name)")
      try await KernelNetwork.run("nft", lines)
      hasRemoved = hasRemoved || !lines.isEmpty
    }
    return hasRemoved
  }

  /// Returns the lines for `nft` that delete the chains of kube-proxy, the kubelet and portmap, and
  /// the rules that lead there.
  /// - Parameter listing: what `nft --handle list table` prints.
  static func removal(ofChainsIn listing: String, table: String) -> [String] {
    func isOurs(_ chain: Substring) -> Bool {
      ["KUBE-", "CNI-HOSTPORT-", "CNI-DN-"].contains(where: chain.hasPrefix)
    }
    var chain: Substring = ""
    var chains: [Substring] = []
    var jumps: [String] = []
    for line in listing.split(separator: "\n") {
      let words = line.split(whereSeparator: \.isWhitespace)
      guard words.count > 2, words[words.count - 2] == "handle", let handle = words.last else {
        continue
      }
      if words[0] == "chain" {
        chain = words[1]
        if isOurs(chain) { chains.append(chain) }
      } else if !isOurs(chain),
        zip(words, words.dropFirst()).contains(where: {
          ["jump", "goto"].contains($0) && isOurs($1)
        })
      {
        jumps.append("delete rule \(table) \(chain) handle \(handle)")
      }
    }
    return jumps
      + ["flush", "delete"].flatMap { verb in chains.map { "\(verb) chain \(table) \($0)" } }
  }
}
