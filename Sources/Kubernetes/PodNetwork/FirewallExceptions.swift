/// Places muster's rules in iptables' filter table. They come behind the operator's rules, but
/// before one that refuses all that is left, which many cloud images have.
enum FirewallExceptions {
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
    for line in listing.split(separator: "\n") where line.hasPrefix("-A ") {
      let words = line.split { $0 == " " || $0 == "\"" }.dropFirst()
      guard let chain = words.first else { continue }
      let comment = words.drop { $0 != "--comment" }.dropFirst().first
      if refusesAll(line.dropFirst(chain.count + 4)) { closed.insert(chain) }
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

  /// Returns whether a rule drops or rejects without any condition.
  private static func refusesAll(_ rule: Substring) -> Bool {
    var rest = rule
    if rest.hasPrefix("-m comment --comment ") {
      rest = rest.trimmingPrefix("-m comment --comment ")
      let end: Character = rest.hasPrefix("\"") ? "\"" : " "
      rest = rest.dropFirst().drop { $0 != end }.dropFirst().trimmingPrefix(" ")
    }
    return rest == "-j DROP" || rest.hasPrefix("-j REJECT")
  }
}
