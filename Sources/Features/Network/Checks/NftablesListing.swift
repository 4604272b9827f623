/// The chains of nftables, as `nft list ruleset` prints them.
struct NftablesListing: Sendable {
  struct Rule: Sendable {
    /// Without the numbers of its counter.
    let text: String
    /// The words outside of quotes.
    let words: [Substring]
    /// How many packets it has matched; nil without a counter.
    fileprivate(set) var packets: Int?

    fileprivate init(_ line: Substring) {
      var all = line.split(whereSeparator: \.isWhitespace)
      if let place = all.firstRange(of: ["counter", "packets"])?.lowerBound, place + 4 < all.count {
        packets = Int(all[place + 2])
        all.removeSubrange(place + 1...place + 4)
      }
      text = all.joined(separator: " ")
      let parts = text.split(separator: "\"", omittingEmptySubsequences: false)
      words = stride(from: 0, to: parts.count, by: 2).flatMap { place in
        parts[place].split { " ,;".contains($0) }
      }
    }

    /// A late packet of a connection that has ended is invalid, on any machine.
    var refuses: Bool {
      (words.contains("drop") || words.contains("reject")) && !words.contains("invalid")
    }

    /// The chains to which it leads. A map of verdicts has several.
    var targets: [Substring] {
      zip(words, words.dropFirst()).filter { $0.0 == "jump" || $0.0 == "goto" }.map(\.1)
    }
  }

  struct Chain: Sendable {
    /// As `FAMILY NAME`.
    let table: String
    let name: Substring
    /// The first one of a chain at a hook is its head, with the policy.
    fileprivate(set) var rules: [Rule] = []
  }

  private var chains: [Chain] = []

  /// - Parameter earlier: a listing whose counters are taken off.
  init(_ text: String, since earlier: String? = nil) {
    var growth = CounterGrowth()
    for chain in earlier.map({ NftablesListing($0).chains }) ?? [] {
      for rule in chain.rules { growth.note(rule.packets ?? 0, of: Self.key(rule, in: chain)) }
    }
    var table = ""
    var open: Chain?
    for line in text.split(separator: "\n") {
      let words = line.split(whereSeparator: \.isWhitespace)
      if let chain = open, words == ["}"] {
        chains.append(chain)
        open = nil
      } else if let chain = open {
        var rule = Rule(line)
        let key = Self.key(rule, in: chain)
        rule.packets = rule.packets.map { growth.next(of: key, to: $0) }
        open?.rules.append(rule)
      } else if words.first == "table", words.count > 2 {
        table = "\(words[1]) \(words[2])"
      } else if words.first == "chain", words.count > 1 {
        open = Chain(table: table, name: words[1])
      }
    }
  }

  private static func key(_ rule: Rule, in chain: Chain) -> String {
    "\(chain.table) \(chain.name): \(rule.text)"
  }

  /// Returns the chains that filter at a hook.
  func chains(at hook: Firewall.Hook) -> [Chain] {
    let head = ["type", "filter", "hook", hook.rawValue[...]]
    return chains.filter { $0.rules.contains { $0.words.starts(with: head) } }
  }

  /// Returns what refuses in a chain, and in all those to which it leads, except kube-proxy's.
  func refusals(from first: Chain) -> [RefusingRule] {
    var reached = [first]
    var visited: Set = [first.name]
    var place = 0
    while place < reached.count {
      for name in reached[place].rules.flatMap(\.targets)
      where !name.hasPrefix("KUBE-") && visited.insert(name).inserted {
        reached += chains.filter { $0.table == first.table && $0.name == name }
      }
      place += 1
    }
    return reached.flatMap { chain in
      chain.rules.filter(\.refuses).map {
        RefusingRule(text: Self.key($0, in: chain), packets: $0.packets)
      }
    }
  }
}
