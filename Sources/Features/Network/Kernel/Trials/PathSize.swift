/// Finds the largest packet that a path carries.
package enum PathSize {
  /// Returns nil unless the path has a clear limit in that range. One that loses packets of all
  /// sizes now and then has none.
  /// - Parameter passes: sends one packet of a size, and returns whether it came back.
  package static func largest(in range: Range<Int>, passes: (Int) async -> Bool) async -> Int? {
    var good = range.lowerBound
    var bad = range.upperBound
    while bad - good > 1 {
      let middle = (good + bad) / 2
      if await passes(middle) { good = middle } else { bad = middle }
    }
    for _ in 0..<confirmations {
      guard await passes(good), await !passes(bad) else { return nil }
    }
    return good
  }

  private static let confirmations = 5
}
