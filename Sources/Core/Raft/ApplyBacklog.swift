// Back pressure from a host that applies slowly. See "Storing and applying" in Rules.md.

/// The batches of committed entries that the host has taken and not completely applied.
struct ApplyBacklog: Sendable {
  private var batches: [(end: Index, size: Int, payload: Int)] = []
  /// The size that the next batch may have. One large entry can make it negative.
  private(set) var room: Int
  /// A batch always holds one entry, so without this flag an entry that did not fit would follow.
  private var wasCutShort = false

  init(limit: Int) { room = max(1, limit) }

  /// Returns the indexes that are due, given the last one that may be applied; nil if none are.
  func due(applied: Index, available: Index) -> Range<Index>? {
    let taken = batches.last?.end ?? applied
    return taken < available && room > 0 && !wasCutShort ? taken + 1..<available + 1 : nil
  }

  /// Records that the host took these entries from the start of the range that was due.
  mutating func record(_ batch: [Entry], of due: Range<Index>) {
    let payload = batch.payloadBytes
    let size = payload.addingSaturated(batch.count * Entry.overhead)
    batches.append((due.lowerBound + Index(batch.count) - 1, size, payload))
    room -= size
    wasCutShort = batch.count < due.count
  }

  /// Records that the applied index rose. Returns the payload of the batches that this completes.
  mutating func complete(through index: Index) -> Int {
    let count = batches.firstIndex { $0.end > index } ?? batches.count
    let payload = batches[..<count].reduce(0) { $0.addingSaturated($1.payload) }
    room += batches[..<count].reduce(0) { $0 + $1.size }
    batches.removeFirst(count)
    wasCutShort = false
    return payload
  }
}
