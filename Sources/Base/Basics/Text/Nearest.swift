/// Returns the names in the order of their similarity to the one asked for.
package func nearest(_ asked: String, in names: [String]) -> [String] {
  // Limits the work for a long text: no name is that long.
  let asked = String(asked.lowercased().prefix(64))
  return Set(names).map { (name: $0, distance: distance(asked, $0.lowercased())) }
    .sorted { ($0.distance, $0.name) < ($1.distance, $1.name) }.map(\.name)
}

/// Returns the Levenshtein distance of two texts.
private func distance(_ a: String, _ b: String) -> Int {
  let a = Array(a.utf8)
  let b = Array(b.utf8)
  var row = Array(0...b.count)
  for (i, letter) in a.enumerated() {
    var corner = row[0]
    row[0] = i + 1
    for (j, other) in b.enumerated() {
      let change = corner + (letter == other ? 0 : 1)
      corner = row[j + 1]
      row[j + 1] = min(change, corner + 1, row[j] + 1)
    }
  }
  return row[b.count]
}
