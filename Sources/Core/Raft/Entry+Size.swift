// How entries count toward limits.

extension Entry {
  /// The bytes that an entry's size adds to its payload, so that limits also bound empty entries.
  static let overhead = 16
}

extension Collection<Entry> {
  var payloadBytes: Int { reduce(0) { $0.addingSaturated($1.payload.count) } }
}

/// Consecutive entries within a size limit, collected from several sources.
struct EntryRun {
  private let start: Index
  private let maxSize: Int
  private var size = 0
  private(set) var entries: [Entry] = []

  init(from start: Index, maxSize: Int) {
    self.start = start
    self.maxSize = maxSize
  }

  /// Adds as many of these consecutive entries as fit, or none if they would leave a gap. The run's
  /// first entry always fits, because a large entry would otherwise block the log.
  mutating func extend(with source: ArraySlice<Entry>) {
    guard source.first?.index == start + Index(entries.count) else { return }
    var count = 0
    for entry in source {
      let grown = size.addingSaturated(entry.payload.count + Entry.overhead)
      guard grown <= maxSize || size == 0 else { break }
      size = grown
      count += 1
    }
    entries.append(contentsOf: source.prefix(count))
  }
}
