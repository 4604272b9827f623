// What the members of the datastore tell each other beside Raft's messages. Format: Protocol
// Buffers.
//
//     message Note {
//       message Promise { uint64 node = 1; uint64 term = 2; uint64 index = 3; }
//       uint64 start = 1;
//       bool wants_answer = 2;
//       bool disk_full = 3;
//       repeated Promise promises = 4;
//       uint64 index = 5;  uint64 term = 6;  uint64 revision = 7;  uint64 digest = 8;
//       uint64 differing_start = 9;
//       uint64 differs_at = 10;
//       bool outvoted = 11;
//     }

package import Datastore
package import Raft

/// A place in a log. Of two logs, the one that ends at the greater place is the newer one.
package struct LogRank: Hashable, Comparable, Sendable {
  package var term: Term = 0
  package var index: Index = 0

  package static func < (left: LogRank, right: LogRank) -> Bool {
    (left.term, left.index) < (right.term, right.index)
  }
}

/// A member's objects after an entry, in short.
package struct AppliedObjects: Hashable, Sendable {
  package var place = LogRank()
  package var revision: Revision = 0
  /// `Store.digest`.
  package var digest: UInt64 = 0
}

/// What one member tells another: when they connect, before it asks for a vote, and every second.
package struct DatastoreNote: Equatable, Sendable {
  /// Differs for each start of the sender, and is never 0.
  package var start: UInt64 = 0
  /// Whether the sender has just started, and waits for the receiver's note.
  package var wantsAnswer = false
  /// Whether the sender's disk is full or hangs, so that it must not lead.
  package var isDiskUnfit = false
  /// For each member, the newest term that it entered and the last entry that it acknowledged in
  /// that term, as far as the sender knows.
  package var promises: [PeerID: LogRank] = [:]
  package var applied = AppliedObjects()
  /// The receiver's start, if its objects differ from the sender's; otherwise 0. A node that is
  /// behind cannot see that by itself.
  package var differingStart: UInt64 = 0
  package var differsAt: Index = 0
  /// Whether a majority agrees with the sender there.
  package var isOutvoted = false

  func write(to writer: inout ProtobufWriter) {
    writer.add(1, start)
    writer.add(2, wantsAnswer)
    writer.add(3, isDiskUnfit)
    writer.add(4, promises: promises)
    writer.add(5, applied.place.index)
    writer.add(6, applied.place.term)
    writer.add(7, applied.revision)
    writer.add(8, applied.digest)
    writer.add(9, differingStart)
    writer.add(10, differsAt)
    writer.add(11, isOutvoted)
  }
}

extension DatastoreNote {
  init(message: ArraySlice<UInt8>) throws(MalformedMessage) {
    self.init()
    var reader = ProtobufReader(message)
    while let field = try reader.next() {
      switch field.number {
      case 1: start = try field.value.number
      case 2: wantsAnswer = try field.value.bool
      case 3: isDiskUnfit = try field.value.bool
      case 4: try promises.add(message: try field.value.bytes)
      case 5: applied.place.index = try field.value.number
      case 6: applied.place.term = try field.value.number
      case 7: applied.revision = try field.value.number
      case 8: applied.digest = try field.value.number
      case 9: differingStart = try field.value.number
      case 10: differsAt = try field.value.number
      case 11: isOutvoted = try field.value.bool
      default: break
      }
    }
  }
}

extension ProtobufWriter {
  mutating func add(_ field: UInt64, promises: [PeerID: LogRank]) {
    for (node, place) in promises.sorted(by: { $0.key < $1.key }) {
      addMessage(field) {
        $0.add(1, node)
        $0.add(2, place.term)
        $0.add(3, place.index)
      }
    }
  }
}

extension [PeerID: LogRank] {
  /// Adds an encoded promise.
  mutating func add(message: ArraySlice<UInt8>) throws(MalformedMessage) {
    var node = PeerID(0)
    var place = LogRank()
    var reader = ProtobufReader(message)
    while let field = try reader.next() {
      switch field.number {
      case 1: node = try field.value.number
      case 2: place.term = try field.value.number
      case 3: place.index = try field.value.number
      default: break
      }
    }
    // A node adopts the term of its promise, and Raft adds to terms.
    guard place.term < 1 << 61 else { throw MalformedMessage("a promise has no possible term") }
    self[node] = place
  }

  /// Keeps the newer one of a node's promises.
  mutating func raise(_ node: PeerID, to place: LogRank) {
    if place > self[node] ?? LogRank() { self[node] = place }
  }
}
