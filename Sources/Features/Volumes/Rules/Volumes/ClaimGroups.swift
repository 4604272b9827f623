extension [Pod] {
  /// Groups items by their claims. Two claims are in one group if one of these pods mounts both,
  /// like the claims for a database's files and for its log.
  package func groups<Item>(of items: [Item], by claim: (Item) -> String) -> [[Item]] {
    var claimsOfPods = map(\.claims)
    var users: [String: [Int]] = [:]
    for (pod, claims) in claimsOfPods.enumerated() {
      for name in claims { users[name, default: []].append(pod) }
    }
    var left = Dictionary(grouping: items, by: claim)
    return items.compactMap { item in
      var group: [Item] = []
      var open = [claim(item)]
      while let name = open.popLast() {
        guard let found = left.removeValue(forKey: name) else { continue }
        group += found
        for pod in users[name] ?? [] { open += exchange(&claimsOfPods[pod], with: []) }
      }
      return group.isEmpty ? nil : group.sorted { claim($0) < claim($1) }
    }
  }
}
