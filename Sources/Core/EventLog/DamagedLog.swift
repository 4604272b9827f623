package import Raft

/// A log that may be damaged. Its entries are read one at a time, so that all entries before the
/// damage can be read.
package struct DamagedLog: Sendable {
  package let identity: LogIdentity
  private let store: LogStore

  /// - Throws: `LogError` if nothing can be read at all.
  package init(directory: String) throws(LogError) {
    let files = LogFiles(directory: directory)
    identity = try files.readIdentity()
    try files.checkData()
    store = try LogStore(
      files: files, mode: .readOnly, identity: identity, mapSize: EventLog.defaultMapSize)
  }

  /// Calls `body` with each entry and its verified chain hash, until it returns false or the log
  /// ends.
  /// - Throws: `LogError` at the damage, or what `body` throws.
  package func forEach(
    from first: Index, through last: Index = .max, _ body: (Entry, ChainHash) throws -> Bool
  ) throws {
    var next = max(first, identity.firstIndex)
    var hash = ChainHash?.none
    while next <= last {
      var found: (entry: Entry, hash: ChainHash)?
      _ = try store.forEachEntry(from: next, to: next + 1, maxBytes: .max, after: hash) {
        found = ($0, $1)
      }
      guard let found, try body(found.entry, found.hash) else { return }
      next = next + 1
      hash = found.hash
    }
  }

  /// Returns the chain hash at an index, the one before the first entry included; nil if there is
  /// no entry.
  package func chainHash(at index: Index) throws(LogError) -> ChainHash? {
    try store.chainHash(at: index)
  }
}
