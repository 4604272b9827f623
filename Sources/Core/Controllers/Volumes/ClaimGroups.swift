import KubernetesObjects

extension [Pod] {
  /// Puts those together whose claims share one of these pods, as a database's files and its log
  /// do.
  package func groups<Item>(of items: [Item], by claim: (Item) -> String) -> [[Item]] {
    var neighbours: [String: [String]] = [:]
    for claims in map(\.claims) {
      for name in claims { neighbours[name, default: []] += claims }
    }
    var left = Dictionary(grouping: items, by: claim)
    return items.compactMap { item in
      var group: [Item] = []
      var open = [claim(item)]
      while let name = open.popLast() {
        guard let found = left.removeValue(forKey: name) else { continue }
        group += found
        open += neighbours[name] ?? []
      }
      return group.isEmpty ? nil : group.sorted { claim($0) < claim($1) }
    }
  }
}
