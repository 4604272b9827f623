// Folds a history again from its first event. The result is compared with the states that the log
// stores and with the state of the running node. Sources verify every hash as they read. The fold
// is the one that nodes use, since a second, faster one might differ.

package import Basics
import EventLog
package import Membership
import Raft
import Replication

/// A history folded from its beginning.
package struct Rebuild: Sendable {
  package var first: UInt64
  package var last: UInt64
  package var state: Cluster
  package var digests: StateDigests
  /// The chain hash at `last`.
  package var hash: String
  /// The number of stored states that were compared.
  package var storedStates: Int
  /// The number of stored states that are damaged or of another version. They only save time.
  package var unreadableStates: Int
  /// The first difference; nil if everything agrees.
  package var difference: String?

  package var events: UInt64 { last >= first ? last - first + 1 : 0 }

  /// Folds the events through an index (HEAD if nil).
  /// - Parameter inspect: receives each event before it is applied.
  /// - Throws: `HistoryError` at the first event that cannot be understood or contradicts earlier
  ///   ones.
  package init(
    _ history: EventHistory, through index: UInt64? = nil,
    _ inspect: (RecordedEvent) -> Void = { _ in }
  ) throws {
    let source = history.source
    let last = min(index ?? history.head, history.head)
    var state = history.first == 1 ? Cluster() : try history.state(at: history.first - 1)
    let newest = try source.newestState()
    var stored = try source.storedStateIndexes().drop { $0 < history.first }
    var compared = 0
    var unreadable = 0
    var lastMatch = history.first - 1
    var difference: String?
    try history.forEachEvent(from: history.first, through: last) { recorded in
      inspect(recorded)
      try EventHistory.apply(recorded, to: &state)
      if recorded.index == stored.first {
        stored.removeFirst()
        // Readers skip a stored state that they cannot read.
        guard let agrees = try Self.agrees(state, source) else {
          unreadable += 1
          return true
        }
        let isNewest = newest?.lastIndex == recorded.index && state.remembersCommands
        if !agrees || isNewest && newest != state {
          difference =
            "the state stored at index \(recorded.index) is not what its events make; "
            + "they agreed at index \(lastMatch)"
        }
        compared += 1
        lastMatch = recorded.index
      }
      return difference == nil
    }
    guard let hash = try source.chainHash(at: last) else {
      throw HistoryQueryError("the hash at index \(last) is not held", .damaged)
    }
    self.hash = hash.description
    self.first = history.first
    self.last = last
    self.difference = difference
    storedStates = compared
    unreadableStates = unreadable
    digests = StateDigests(state)
    self.state = state
  }

  /// Whether a state equals the one stored at its index; nil if that cannot be read.
  private static func agrees(_ state: Cluster, _ source: any HistorySource) throws -> Bool? {
    if try source.stores(state.packed()) { return true }
    guard let stored = try source.checkpoint(atOrBefore: state.lastIndex),
      stored.lastIndex == state.lastIndex
    else { return nil }
    return stored == state.withoutCommands
  }

  /// Describes the stored states that could not be read; nil if all could.
  package var unreadable: String? {
    unreadableStates == 0
      ? nil
      : counted(unreadableStates, "stored state", "stored states")
        + " cannot be read (damaged, or of another version), which only costs time"
  }

  /// Compares the result with the state of a running node at the same index.
  package mutating func compare(with live: StateDigests) {
    guard difference == nil, live.index == digests.index else { return }
    let names = digests.differences(from: live)
    guard !names.isEmpty else { return }
    difference =
      "the agent's state at index \(live.index) is not what its events make: "
      + names.joined(separator: ", ")
  }

  package var document: JSONValue {
    .answer([
      ("first", .number(first)), ("last", .number(last)), ("events", .number(events)),
      ("hash", .string(hash)), ("storedStates", .number(storedStates)),
      ("unreadableStates", .number(unreadableStates)),
      ("digests", .object(digests.entries.map { ($0.name, .string($0.digest)) })),
      ("identical", .bool(difference == nil)), ("difference", .string(difference)),
    ])
  }
}
