import Foundation

/// How many cases the tests of laws try.
///
/// `swift test` is for every edit, so it makes a short run of each long search. The part `searches`
/// of `tools/test --long` sets `FULL_SEARCHES`, and runs those suites in full.
package enum Search {
  private static let isFull = ProcessInfo.processInfo.environment["FULL_SEARCHES"] != nil

  /// Returns the size of a search, such as its seeds.
  package static func size<Size>(short: Size, full: Size) -> Size { isFull ? full : short }
}
