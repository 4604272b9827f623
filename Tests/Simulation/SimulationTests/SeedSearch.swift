import Foundation

/// The seeds to search for a planted bug: from shortly before the one that finds it. With
/// ALL_SEEDS=1 the search starts at the first seed and prints the one that finds the bug.
struct SeedSearch {
  private static let isWhole = ProcessInfo.processInfo.environment["ALL_SEEDS"] != nil

  let seeds: ClosedRange<UInt64>

  init(from first: Int, to last: Int) {
    seeds = UInt64(Self.isWhole ? 1 : first)...UInt64(last)
  }

  func report(_ bug: some Any, _ seed: UInt64) {
    if Self.isWhole { print("found with seed \(seed): \(bug)") }
  }
}
