// Linearizable reads.

/// The linearizable reads of a leader, confirmed without clocks (dissertation §6.4).
///
/// A read records the commit index at its arrival. It is answered once a majority has confirmed
/// since then that this leader still leads. The leader numbers its reads. A heartbeat carries the
/// newest number, and its response confirms all reads up to it. So a response to an older heartbeat
/// never confirms a newer read, whatever contexts callers choose.
struct PendingReads: Sendable {
  struct ReadRequest: Sendable, Equatable {
    var from: PeerID
    var context: UInt64
  }
  struct IndexedRead: Sendable, Equatable {
    var request: ReadRequest
    var index: Index
  }

  /// Reads that wait for this leader's first commit. Before it, the leader may not know the newest
  /// commit index.
  var postponed: [ReadRequest] = []
  private var unconfirmed: [IndexedRead] = []
  /// The number of reads that were confirmed and removed from `unconfirmed`.
  private var confirmedCount: UInt64 = 0
  private var acked: [PeerID: UInt64] = [:]
  /// The highest read number sent in a heartbeat.
  private var announced: UInt64 = 0

  /// The number of the newest unconfirmed read, for heartbeats; 0 if there is none.
  var context: UInt64 { unconfirmed.isEmpty ? 0 : confirmedCount + UInt64(unconfirmed.count) }
  /// Whether a read waits for its first heartbeat.
  var isUnannounced: Bool { context > announced }

  mutating func add(_ request: ReadRequest, at index: Index) {
    unconfirmed.append(IndexedRead(request: request, index: index))
  }

  mutating func announce() { announced = max(announced, context) }

  /// Records a voter's response to a heartbeat that carried `context`.
  mutating func ack(from id: PeerID, context: UInt64) {
    guard context <= confirmedCount + UInt64(unconfirmed.count) else { return }
    acked[id] = max(acked[id] ?? 0, context)
  }

  /// Removes and returns the reads that a majority has confirmed.
  mutating func takeConfirmed(by configuration: Configuration) -> [IndexedRead] {
    let number = min(
      Quorum.committed(configuration) { acked[$0] }, confirmedCount + UInt64(unconfirmed.count))
    guard number > confirmedCount else { return [] }
    let count = Int(number - confirmedCount)
    let done = Array(unconfirmed[..<count])
    unconfirmed.removeFirst(count)
    confirmedCount = number
    return done
  }
}
