import Platform

/// A table of iptables, which Kubernetes shares with other programs.
///
/// iptables refuses to list a whole table if `nft` has written one rule into it, as Tailscale does.
/// It still lists the other chains, and writes to all. So such a table is no fault.
package struct IptablesTable: Sendable {
  let name: String
  let isIPv6: Bool

  package init(_ name: String, isIPv6: Bool) {
    self.name = name
    self.isIPv6 = isIPv6
  }

  var tool: String { isIPv6 ? "ip6tables" : "iptables" }
  private var family: String { isIPv6 ? "ip6" : "ip" }

  /// Returns what `iptables -S` prints; nil if the chain is missing, or iptables cannot read it.
  /// - Parameter chain: nil for the whole table.
  package func rules(of chain: String? = nil) async throws -> String? {
    let table = name == "filter" ? [] : ["-t", name]
    let answer = try await LocalMachine.attempt(
      [tool, "--wait"] + table + ["-S"] + [chain].compactMap(\.self))
    if answer.code == 0 { return answer.text }
    // iptables 1.8.9 calls a missing chain incompatible, too.
    let signs = [
      "No chain/target/match", "is incompatible", "Parsing nftables rule failed", "does not exist",
    ]
    if signs.contains(where: { answer.errors.firstRange(of: $0) != nil }) { return nil }
    throw answer.failure(of: tool)
  }

  /// Makes changes like `-A CHAIN RULE`, all or none.
  func change(_ lines: [String]) async throws {
    guard !lines.isEmpty else { return }
    try await LocalMachine.run(
      [tool + "-restore", "--wait", "--noflush"],
      .init(input: "*\(name)\n\(lines.joined(separator: "\n"))\nCOMMIT\n"))
  }

  /// Returns whether one of some chains exists, and has a rule that iptables cannot read.
  func hasUnreadableChain(among chains: [String]) async throws -> Bool {
    guard LocalMachine.find(tool) != nil else { return false }
    for chain in chains where try await rules(of: chain) == nil {
      let words = ["list", "chain", family, name, chain]
      if try await KernelNetwork.listing(ofNft: words) != nil { return true }
    }
    return false
  }

  /// Deletes some chains and the rules that lead there, whether or not iptables can read them.
  package func removeChains(where isChosen: (Substring) -> Bool) async throws {
    let words = ["--handle", "list", "table", family, name]
    let listing = try await KernelNetwork.listing(ofNft: words) ?? ""
    try await KernelNetwork.run("nft", removal(ofChainsIn: listing, where: isChosen))
  }

  /// Returns the lines for `nft` that do so.
  /// - Parameter listing: what `nft --handle list table` prints.
  func removal(ofChainsIn listing: String, where isChosen: (Substring) -> Bool) -> [String] {
    let table = "\(family) \(name)"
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
        if isChosen(chain) { chains.append(chain) }
      } else if !isChosen(chain),
        zip(words, words.dropFirst()).contains(where: {
          ["jump", "goto"].contains($0) && isChosen($1)
        })
      {
        jumps.append("delete rule \(table) \(chain) handle \(handle)")
      }
    }
    return jumps
      + ["flush", "delete"].flatMap { verb in chains.map { "\(verb) chain \(table) \($0)" } }
  }
}
