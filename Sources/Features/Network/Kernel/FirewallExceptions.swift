/// Places muster's rules in iptables' filter table. They come behind the operator's rules, but
/// before one that refuses all that is left, as many cloud images have, or that leads to such a
/// rule, as with `ufw default reject`.
enum FirewallExceptions {
  static let builtInChains = ["INPUT", "FORWARD", "OUTPUT"]

  /// Returns the lines for `iptables-restore` that make `wanted` muster's only rules.
  /// - Parameters:
  ///   - wanted: rules that begin with their chain, by their comments.
  ///   - listing: what `iptables -S` prints.
  static func changes(toHave wanted: [String: String], in listing: String) -> [String] {
    var missing = wanted
    var deletions: [String] = []
    // For each chain, the rules that packets can reach, and whether a refusal follows them.
    var reachable: [Substring: Int] = [:]
    var closed: Set<Substring> = []
    let lines = listing.split(separator: "\n").filter { $0.hasPrefix("-A ") }
    let chains = Dictionary(grouping: lines) { $0.dropFirst(3).prefix { $0 != " " } }
    for line in lines {
      let words = line.split { $0 == " " || $0 == "\"" }.dropFirst()
      guard let chain = words.first else { continue }
      let comment = words.drop { $0 != "--comment" }.dropFirst().first
      if isBuiltIn(chain), refusesAll(line, in: chains) { closed.insert(chain) }
      let isReachable = !closed.contains(chain)
      if let comment, NetworkLayout.isOwn(comment: comment),
        !isReachable || missing.removeValue(forKey: String(comment)) == nil
      {
        deletions.append("-D" + line.dropFirst(2))
      } else if isReachable {
        reachable[chain, default: 0] += 1
      }
    }
    return deletions
      + missing.sorted { $0.key < $1.key }.map { _, rule in
        let chain = rule.prefix { $0 != " " }
        guard closed.contains(chain) else { return "-A \(rule)" }
        return "-I \(chain) \(reachable[chain, default: 0] + 1)\(rule.dropFirst(chain.count))"
      }
  }

  /// Returns the line that puts one rule into such a place, beside muster's other rules.
  static func addition(of rule: String, to listing: String) -> [String] {
    // Under another comment, they count as the operator's, and so keep their places.
    changes(toHave: [rule: rule], in: listing.replacing("muster-pods-", with: "kept-"))
  }

  /// Returns the chains to which the rules of a listing send every packet.
  static func unconditionalJumps(in listing: String) -> [String] {
    listing.split(separator: "\n").compactMap(unconditionalTarget).map(String.init).filter {
      !["ACCEPT", "DROP", "REJECT", "RETURN"].contains($0)
    }
  }

  private static func isBuiltIn(_ chain: Substring) -> Bool {
    builtInChains.contains(String(chain))
  }

  /// Returns whether a rule refuses all that is left, itself or in a chain from which no packet
  /// returns. The kernel allows no loop of chains.
  private static func refusesAll(_ line: Substring, in chains: [Substring: [Substring]]) -> Bool {
    guard let target = unconditionalTarget(of: line) else { return false }
    if target == "DROP" || target == "REJECT" { return true }
    for rule in chains[target] ?? [] {
      if refusesAll(rule, in: chains) { return true }
      if rule.hasSuffix(" -j RETURN") || rule.firstRange(of: " -g ") != nil { return false }
    }
    return false
  }

  /// Returns where a rule sends every packet; nil if it has a condition.
  private static func unconditionalTarget(of line: Substring) -> Substring? {
    var rest = line.dropFirst(3).drop { $0 != " " }.dropFirst()
    if rest.hasPrefix("-m comment --comment ") {
      rest = rest.trimmingPrefix("-m comment --comment ")
      let end: Character = rest.hasPrefix("\"") ? "\"" : " "
      rest = rest.dropFirst().drop { $0 != end }.dropFirst().trimmingPrefix(" ")
    }
    guard rest.hasPrefix("-j ") || rest.hasPrefix("-g ") else { return nil }
    return rest.dropFirst(3).prefix { $0 != " " }
  }
}
