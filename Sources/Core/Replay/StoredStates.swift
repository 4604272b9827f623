// Decides which states a log stores, and how. With a stored state nearby, any moment is found
// quickly and a node starts without folding a long log; both should cost little. The agent uses
// this, and so does `EventHistory.restore`.

package import EventLog
package import Membership
import Raft
import Replication

/// The states that one log stores.
///
/// A node starts from the newest state, which includes its commands and is replaced by the next
/// one. Other states are kept permanently, without commands, most of them as the difference from an
/// earlier one, the base. A base is stored whole or is a difference itself. It is replaced once the
/// differences from it have taken as many bytes as the base, so both take about the same space,
/// however large the state is and whatever changes in it.
package struct StoredStates: Sendable {
  /// The minimum number of events between two stored states. While the state is small, a start
  /// folds about that many.
  package static let spacing: UInt64 = 2000
  /// The bytes per event that all permanent states together may take.
  private static let keptBytesPerEvent: UInt64 = 10
  /// The bytes per event that may be encoded for a state, and written for the newest one.
  private static let encodedBytesPerEvent: UInt64 = 400
  /// The maximum number of other states needed to read one.
  private static let baseLimit = 2

  private var newest: (index: UInt64, bytes: Int)?
  /// The last state that was encoded.
  private var last: (index: UInt64, bytes: Int)?
  /// The bytes of all permanent states.
  private var keptBytes: UInt64
  /// A whole state first, then states stored as the difference from the one before.
  private var bases: [Base] = []

  private struct Base {
    let state: BaseState
    /// The bytes of the base itself.
    let bytes: Int
    /// The bytes of the differences from it.
    var differenceBytes = 0
  }

  /// The states to write to a log.
  package struct Writes: Sendable {
    package var kept: Checkpoint?
    /// Nil if the state has no commands, or the last one is recent enough.
    package var newest: Checkpoint?
  }

  /// Continues with the states that a log already stores.
  /// - Parameters:
  ///   - newest: the log's newest state; nil if it has none.
  ///   - kept: the index of its last permanent state; 0 if it has none.
  package init(after newest: Checkpoint? = nil, kept: UInt64 = 0) {
    self.newest = newest.map { ($0.index, $0.bytes.count) }
    last = self.newest ?? (kept > 0 ? (kept, 0) : nil)
    keptBytes = min(kept, .max / Self.keptBytesPerEvent) * Self.keptBytesPerEvent
  }

  /// Whether the state at that index should be stored.
  package func isDue(at index: UInt64) -> Bool {
    guard let last else { return index >= Self.spacing }
    return index >= last.index + max(Self.spacing, UInt64(last.bytes) / Self.encodedBytesPerEvent)
  }

  /// Encodes a state that is due.
  package mutating func store(_ cluster: Cluster) -> Writes {
    let state = cluster.packed(expectedSize: (last?.bytes ?? 0) * 3 / 2)
    var writes = Writes()
    last = (state.index, state.size)
    let isNext = newest.map {
      state.index >= $0.index + max(Self.spacing, UInt64($0.bytes) / Self.encodedBytesPerEvent)
    }
    if cluster.remembersCommands, isNext ?? true {
      let bytes = StoredState.newest(state, commands: cluster.packedCommands())
      writes.newest = Checkpoint(index: state.index, bytes: bytes)
      newest = (state.index, bytes.count)
    }
    if let bytes = kept(state) {
      writes.kept = Checkpoint(index: state.index, bytes: bytes)
      keptBytes += UInt64(bytes.count)
    }
    return writes
  }

  /// Returns the bytes to keep of a state; nil if they would take more space than allowed.
  private mutating func kept(_ state: PackedState) -> [UInt8]? {
    let room =
      state.index * Self.keptBytesPerEvent - min(keptBytes, state.index * Self.keptBytesPerEvent)
    // If there is no space for a new base yet, the old one stays in use.
    for bases in [Array(bases.prefix { $0.differenceBytes < $0.bytes }), bases] {
      if bases.isEmpty, state.size > room { continue }
      let bytes =
        bases.last.map { StoredState.difference(of: state, from: $0.state) }
        ?? StoredState.whole(state)
      guard bytes.count <= room else { continue }
      self.bases = bases
      if !bases.isEmpty { self.bases[bases.count - 1].differenceBytes += bytes.count }
      if bases.count < Self.baseLimit {
        self.bases.append(Base(state: BaseState(state), bytes: bytes.count))
      }
      return bytes
    }
    return nil
  }
}
