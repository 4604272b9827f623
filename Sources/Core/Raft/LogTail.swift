// The part of the log that is in memory.

/// The newest entries, without a gap. Durable ones stay for a while, so that replicating and
/// applying them does not read the disk.
struct LogTail: Sendable {
  private static let maxEntries = 4_096
  private static let maxPayloadBytes = 1 << 20

  private var entries: [Entry] = []
  /// The last index of the log, even if no entry is in memory.
  private(set) var lastIndex: Index
  private(set) var payloadBytes = 0

  init(after index: Index) { lastIndex = index }

  var count: Int { entries.count }
  /// The first index in memory; `lastIndex + 1` if there is none.
  var firstIndex: Index { lastIndex + 1 - Index(count) }
  var indices: Range<Index> { firstIndex..<lastIndex + 1 }

  func term(at index: Index) -> Term { entries[Int(index - firstIndex)].term }

  subscript(range: Range<Index>) -> ArraySlice<Entry> {
    entries[Int(range.lowerBound - firstIndex)..<Int(range.upperBound - firstIndex)]
  }

  mutating func append(_ entry: consuming Entry) {
    payloadBytes += entry.payload.count
    lastIndex += 1
    entries.append(entry)
  }

  /// Shortens the log by `removed` entries, which may be more than are in memory.
  mutating func removeLast(_ removed: Index) {
    let inMemory = Int(min(removed, Index(count)))
    payloadBytes -= entries.suffix(inMemory).payloadBytes
    entries.removeLast(inMemory)
    lastIndex -= removed
  }

  /// Evicts the oldest entries if a limit is exceeded, but keeps at least `kept` entries.
  mutating func trim(keeping kept: Index) {
    guard count > Self.maxEntries || payloadBytes > Self.maxPayloadBytes else { return }
    // Eviction moves the remaining entries. Going down to half the limits makes that rare.
    var remaining = count
    while remaining > kept,
      remaining > Self.maxEntries / 2 || payloadBytes > Self.maxPayloadBytes / 2
    {
      payloadBytes -= entries[count - remaining].payload.count
      remaining -= 1
    }
    entries.removeFirst(count - remaining)
  }
}
