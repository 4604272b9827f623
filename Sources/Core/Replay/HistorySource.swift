// Where history is read from: the log of a running or stopped node, or an exported file. All tools
// use this interface, so each works on all of these.

package import EventLog
package import Membership
package import Raft
package import Replication

/// Committed entries, in order.
package protocol HistorySource: Sendable {
  /// The name that people see: a path.
  var name: String { get }
  var cluster: ClusterID { get }
  /// The node whose log it is or was.
  var node: NodeID { get }
  /// The first index that it holds; above 1 if earlier events are missing.
  var firstIndex: UInt64 { get }
  /// The last committed index that it holds; `firstIndex - 1` if it holds none.
  var lastIndex: UInt64 { get }
  /// What was redacted; nil if nothing was.
  var redaction: String? { get }

  /// Calls `body` with the entries from `first` through `last` and their chain hashes, until it
  /// returns false. The hashes prove that the entries are one chain. No read transaction is open
  /// while `body` runs.
  /// - Throws: `LogError` if reading fails; any error of `body`.
  func forEach(
    from first: UInt64, through last: UInt64, _ body: (Entry, ChainHash) throws -> Bool
  ) throws

  /// Returns the chain hash at an index or at `firstIndex - 1`; nil if it is unknown.
  func chainHash(at index: UInt64) throws -> ChainHash?

  /// The term of the entry before `firstIndex`; 0 if there is none.
  var baseTerm: UInt64 { get }

  /// Returns the newest index up to `index` at which a state is stored; nil if there is none.
  func storedStateIndex(atOrBefore index: UInt64) throws -> UInt64?

  /// Returns the newest stored state up to `index`, without commands; nil if there is none.
  func checkpoint(atOrBefore index: UInt64) throws -> Cluster?

  /// Whether exactly this state is stored at its index; false also if only decoding it would tell.
  func stores(_ state: PackedState) throws -> Bool

  /// Returns the state with which a node starts, including its commands; nil if there is none.
  func newestState() throws -> Cluster?
}

/// The log of a node, up to an index that is known to be committed.
package struct LogSource: HistorySource {
  package let log: EventLog
  package let lastIndex: UInt64
  package let name: String
  package var redaction: String? { nil }

  /// - Parameters:
  ///   - applied: the last index that the running agent applied; nil without an agent. The disk may
  ///     learn of a commit some milliseconds later than the agent.
  ///   - name: the name that people see; the directory if nil.
  package init(_ log: EventLog, applied: UInt64? = nil, name: String? = nil) {
    self.log = log
    self.name = name ?? log.directory
    let tip = log.tip
    lastIndex = min(max(tip.hardState.commit, applied ?? 0), tip.lastIndex)
  }

  package var cluster: ClusterID { ClusterID(log.identity.cluster) }
  package var node: NodeID { NodeID(log.identity.node) }
  package var firstIndex: UInt64 { log.firstIndex }

  package func forEach(
    from first: UInt64, through last: UInt64, _ body: (Entry, ChainHash) throws -> Bool
  ) throws {
    guard first <= min(last, lastIndex) else { return }
    var next = first
    try log.forEach(from: first, through: min(last, lastIndex), batch: 512) { entry, hash in
      next = entry.index + 1
      return try body(entry, hash)
    }
    if next == first {
      throw LogError(
        .damaged, operation: "read", subject: name, text: "the entry at index \(first) is missing")
    }
  }

  package func chainHash(at index: UInt64) throws -> ChainHash? {
    index <= lastIndex ? try log.chainHash(at: index) : nil
  }

  package var baseTerm: UInt64 { log.tip.base.term }

  package func storedStateIndex(atOrBefore index: UInt64) throws -> UInt64? {
    let limit = min(index, lastIndex)
    return [keptIndex(atOrBefore: limit), newestIndex(atOrBefore: limit)].compactMap(\.self).max()
  }

  /// Returns nil also after a failed read: stored states only save time.
  private func keptIndex(atOrBefore limit: UInt64) -> UInt64? {
    (try? log.checkpointIndex(atOrBefore: limit)) ?? nil
  }

  /// Returns nil also after a failed read, so that an earlier state is used.
  private func newestIndex(atOrBefore limit: UInt64) -> UInt64? {
    ((try? log.newestCheckpointIndex()) ?? nil).flatMap { $0 <= limit ? $0 : nil }
  }

  /// Skips states that are damaged or written by another version: they only save time.
  package func checkpoint(atOrBefore index: UInt64) throws -> Cluster? {
    var next = min(index, lastIndex)
    // If both are equally near, the newest one is better: it can be read without others.
    if let newest = newestIndex(atOrBefore: next), newest >= keptIndex(atOrBefore: next) ?? 0,
      let state = readNewest(withCommands: false)
    {
      return state
    }
    while let stored = kept(atOrBefore: next) {
      if let state = read(stored), state.lastIndex == stored.index { return state }
      guard stored.index > 0 else { break }
      next = stored.index - 1
    }
    return nil
  }

  /// Returns nil also after a failed read: the events can rebuild the state.
  private func kept(atOrBefore index: UInt64) -> Checkpoint? {
    (try? log.lastCheckpoint(atOrBefore: index)) ?? nil
  }

  package func stores(_ state: PackedState) throws -> Bool {
    guard let stored = kept(atOrBefore: state.index), stored.index == state.index,
      let bases = bases(of: stored)
    else { return false }
    return (try? StoredState.matches(state, stored.bytes, bases: bases)) ?? false
  }

  package func newestState() -> Cluster? { readNewest(withCommands: true) }

  /// Returns nil if the newest stored state is missing, unreadable or ahead of the log.
  private func readNewest(withCommands commands: Bool) -> Cluster? {
    guard let stored = (try? log.newestCheckpoint()) ?? nil, stored.index <= lastIndex,
      let state = try? StoredState.read(stored.bytes, commands: commands),
      state.lastIndex == stored.index
    else { return nil }
    return state
  }

  private func read(_ stored: Checkpoint) -> Cluster? {
    bases(of: stored).flatMap { try? StoredState.read(stored.bytes, bases: $0) }
  }

  /// Returns the states from which a stored state is a difference; nil if one is missing.
  private func bases(of stored: Checkpoint) -> [[UInt8]]? {
    var bases: [[UInt8]] = []
    var below: Checkpoint = stored
    while let index = (try? StoredState.base(of: below.bytes)) ?? nil {
      guard index < below.index, let base = kept(atOrBefore: index), base.index == index
      else { return nil }
      bases.append(base.bytes)
      below = base
    }
    return bases
  }
}

extension HistorySource {
  package func stores(_ state: PackedState) throws -> Bool { false }

  /// Calls `body` with each entry, without its hash.
  package func forEach(
    from first: UInt64, through last: UInt64, _ body: (Entry) throws -> Bool
  ) throws {
    try forEach(from: first, through: last) { entry, _ in try body(entry) }
  }

  /// Returns the chain hash at an index in hex; empty if it is unknown.
  func hash(at index: UInt64) throws -> String { try chainHash(at: index)?.description ?? "" }

  /// The indexes at which states are stored, in order.
  package func storedStateIndexes() throws -> [UInt64] {
    var indexes: [UInt64] = []
    var next = lastIndex
    while let stored = try storedStateIndex(atOrBefore: next) {
      indexes.append(stored)
      guard stored > 0 else { break }
      next = stored - 1
    }
    return indexes.reversed()
  }
}
