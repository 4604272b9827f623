// Unacknowledged append messages.

/// A window of unacknowledged append messages to one follower, limited by number and size.
///
/// An acknowledgement frees every message up to its index. A full window stops the pipeline, so
/// that a slow follower needs bounded memory.
struct Inflights: Sendable, Equatable {
  private struct SentAppend: Sendable, Equatable {
    var last: Index
    var bytes: Int
  }

  private let maxMessages: Int
  private let maxBytes: Int
  /// A ring buffer. It grows as needed, so that idle followers need no memory.
  private var ring: [SentAppend] = []
  private var start = 0
  private(set) var count = 0
  private var bytes = 0

  init(maxMessages: Int, maxBytes: Int) {
    self.maxMessages = maxMessages
    self.maxBytes = maxBytes
  }

  var isFull: Bool { count >= maxMessages || bytes >= maxBytes }

  /// Adds a message, even to a full window: the caller checks `isFull`.
  mutating func add(last: Index, bytes size: Int) {
    if count == ring.count { grow() }
    ring[(start + count) % ring.count] = SentAppend(last: last, bytes: size)
    count += 1
    bytes = bytes.addingSaturated(size)
  }

  /// Removes all messages whose last index is not above `index`.
  mutating func free(upTo index: Index) {
    while count > 0, ring[start].last <= index {
      bytes -= ring[start].bytes
      start = (start + 1) % ring.count
      count -= 1
    }
  }

  mutating func removeAll() {
    count = 0
    start = 0
    bytes = 0
  }

  private mutating func grow() {
    var larger: [SentAppend] = []
    larger.reserveCapacity(max(4, ring.count * 2))
    for offset in 0..<count { larger.append(ring[(start + offset) % ring.count]) }
    while larger.count < max(4, ring.count * 2) { larger.append(SentAppend(last: 0, bytes: 0)) }
    ring = larger
    start = 0
  }
}

extension Int {
  /// Returns the sum, or `Int.max` on overflow.
  func addingSaturated(_ other: Int) -> Int {
    let (sum, overflow) = addingReportingOverflow(other)
    return overflow ? .max : sum
  }
}
