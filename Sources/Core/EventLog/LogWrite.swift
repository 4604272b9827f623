package import Raft

/// Changes that become durable together.
package struct LogWrite: Sendable {
  /// A new, committed position before the first entry; applied before `entries`. Entries up to it
  /// are removed. Later ones stay if the log has the same term and hash at that index. Otherwise
  /// they are removed too, and the position must be above the commit index.
  package var base: LogBase?
  /// Contiguous entries. They replace the log's entries from the first one's index on, none of
  /// which may be committed.
  package var entries: [Entry]
  /// The new hard state; nil if unchanged. Term and commit index never decrease, and the commit
  /// index lies within the log. If nothing else changes, `completion` does not wait for the disk:
  /// the commit index is written with the next write or some milliseconds later.
  package var hardState: HardState?
  /// A permanent checkpoint, at an index that is committed by this write at the latest.
  package var checkpoint: Checkpoint?
  /// A checkpoint that the next one replaces.
  package var newest: Checkpoint?
  /// Small values of the caller by name, such as what a node remembers about its peers.
  package var facts: [String: [UInt8]]
  /// Whether the caller has dealt with `EventLog.findings`, so that they are not found again.
  package var settlesFindings: Bool
  /// A number that the next start's boot number must exceed; nil for none.
  package var boot: UInt64?
  /// Whether the write may wait for the next one, instead of waking the writer thread.
  package var canWait = false
  /// Called on the writer thread, in the order of submission, once the write is durable or has
  /// failed. Must be quick and must not call `close`.
  package var completion: @Sendable (Result<Void, LogError>) -> Void

  package init(
    base: LogBase? = nil, entries: [Entry] = [], hardState: HardState? = nil,
    checkpoint: Checkpoint? = nil, newest: Checkpoint? = nil,
    facts: [String: [UInt8]] = [:], settlesFindings: Bool = false,
    boot: UInt64? = nil,
    completion: @escaping @Sendable (Result<Void, LogError>) -> Void = { _ in }
  ) {
    self.base = base
    self.entries = entries
    self.hardState = hardState
    self.checkpoint = checkpoint
    self.newest = newest
    self.facts = facts
    self.settlesFindings = settlesFindings
    self.boot = boot
    self.completion = completion
  }

  /// Returns an upper bound of the bytes that an entry of this size adds to the file. Large values
  /// get pages of their own.
  static func cost(ofEntry size: Int) -> Int { size + (size > 1088 ? 8256 : 64) }

  /// An upper bound of the bytes that this write adds to the file, branch pages included.
  var cost: Int {
    var cost = 64
    for entry in entries {
      cost += Self.cost(
        ofEntry: 64 + entry.payload.count + 9 * (entry.change?.steps.count ?? 0))
    }
    for fact in facts.values { cost += 8192 + fact.count }
    if let checkpoint { cost += 8192 + checkpoint.bytes.count }
    if let newest { cost += 8192 + newest.bytes.count }
    return cost
  }
}
