/// One table of iptables, as `iptables -S` prints it, with or without the counters of `-v`.
struct IptablesListing: Sendable {
  /// A line `-A`, or a line `-P`, whose one word is the policy.
  struct Rule: Sendable {
    let chain: Substring
    /// The words behind the chain, without the counters.
    let words: [Substring]
    /// How many packets it has matched; 0 without counters.
    fileprivate(set) var packets: Int

    fileprivate init(_ line: [Substring]) {
      var words = Array(line.dropFirst(2))
      var packets = 0
      if let place = words.lastIndex(of: "-c"), place + 2 < words.count,
        let count = Int(words[place + 1])
      {
        packets = count
        words.removeSubrange(place...place + 2)
      }
      self.chain = line[1]
      self.words = words
      self.packets = packets
    }

    /// Returns the word behind an option.
    func value(of option: Substring) -> Substring? {
      words.drop { $0 != option }.dropFirst().first
    }

    var target: Substring? { value(of: "-j") ?? value(of: "-g") }
    var refuses: Bool { target == "DROP" || target == "REJECT" }
    var isOfMuster: Bool { value(of: "--comment")?.firstRange(of: "muster-pods-") != nil }
    var text: String { (["-A", chain] + words).joined(separator: " ") }

    /// The ports to which it applies; nil for all.
    var ports: [ClosedRange<Int>]? {
      guard let list = value(of: "--dport") ?? value(of: "--dports") else { return nil }
      return list.split(separator: ",").compactMap { item in
        let ends = item.split(separator: ":").compactMap { Int($0) }
        guard let first = ends.min(), let last = ends.max() else { return nil }
        return first...last
      }
    }

    /// Returns whether its conditions let it match a port.
    func mayMatch(port: Int) -> Bool {
      words.contains("!") || ports?.contains { $0.contains(port) } != false
    }
  }

  private var policies: [Substring: Rule] = [:]
  private var rules: [Substring: [Rule]] = [:]
  private var chains: Set<Substring> = []

  /// - Parameter earlier: a listing whose counters are taken off.
  init(_ text: String, since earlier: String? = nil) {
    var growth = CounterGrowth()
    if let before = earlier.map({ IptablesListing($0) }) {
      for rule in Array(before.policies.values) + before.rules.values.joined() {
        growth.note(rule.packets, of: rule.text)
      }
    }
    for line in text.split(separator: "\n") {
      let words = line.split(separator: " ")
      guard words.count > 1 else { continue }
      chains.insert(words[1])
      var rule = Rule(words)
      rule.packets = growth.next(of: rule.text, to: rule.packets)
      if words[0] == "-P" { policies[rule.chain] = rule }
      if words[0] == "-A" { rules[rule.chain, default: []].append(rule) }
    }
  }

  subscript(chain: Substring) -> [Rule] { rules[chain] ?? [] }

  func has(chain: Substring) -> Bool { chains.contains(chain) }

  /// Returns the policy of a chain if that drops what is left.
  func refusingPolicy(of chain: Substring) -> RefusingRule? {
    guard let policy = policies[chain], policy.words == ["DROP"] else { return nil }
    return RefusingRule(text: "-P \(chain) DROP", packets: policy.packets)
  }

  /// Returns some rules with all those to which they lead, except the chains of kube-proxy.
  func following(_ first: [Rule]) -> [Rule] {
    var all = first
    var visited: Set<Substring> = []
    var place = 0
    while place < all.count {
      if let next = all[place].target, !next.hasPrefix("KUBE-"), visited.insert(next).inserted {
        all += self[next]
      }
      place += 1
    }
    return all
  }
}
