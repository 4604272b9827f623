import Platform
import Raft

/// The tables of one log, and every read and write on them.
///
/// - `entries`: the entries by index, encoded by `EntryLayout`.
/// - `checkpoints`: the permanent checkpoints by index.
/// - `meta`: `identity` (the text of the identity file), `base` (index, term, chain hash), `hard`
///   (term, vote, commit), `boot`, `behind` (an unsettled finding: log, vote file, last index),
///   `newest` (a checkpoint that the next one replaces: index, bytes) and `fact/NAME`.
///
/// Numbers and numeric keys are 8 bytes, big-endian. Table names begin with a number, since an
/// environment can hold several logs.
struct LogStore: Sendable {
  let directory: String
  let files: LogFiles
  let environment: Environment
  let layout: EntryLayout
  let entries: Table
  let checkpoints: Table
  let meta: Table
  /// The entries after those in the table `entries`.
  let journaled: SharedJournaledEntries

  /// Opens the environment and checks that it is complete and has this identity.
  init(files: LogFiles, mode: EventLog.Mode, identity: LogIdentity, mapSize: Int) throws(LogError) {
    let directory = files.directory
    do {
      let environment = try Environment(
        directory: directory,
        options: .init(
          isReadOnly: mode == .readOnly, mapSize: mapSize,
          smallestMapSize: min(mapSize, 64 << 20)))
      try Self.checkSize(environment)
      try environment.clearStaleReaders()
      // If a process died during a commit, readers see that commit only after the next write.
      if mode == .readWrite { try environment.write { _ in } }
      self.files = files
      self.directory = directory
      self.environment = environment
      layout = identity.layout
      entries = try environment.table("0/entries")
      checkpoints = try environment.table("0/checkpoints")
      meta = try environment.table("0/meta")
      journaled = SharedJournaledEntries()
      let meta = meta
      let (stored, base) = try environment.read { transaction in
        (
          try transaction.get(MetaKey.identity, in: meta),
          try transaction.withValue(MetaKey.base, in: meta) { MetaCoding.base($0) } ?? nil
        )
      }
      guard let stored, let base else {
        throw LogError.damaged("open", directory, "its identity or base is missing or unreadable")
      }
      guard stored == Array(identity.description.utf8), base.index + 1 >= identity.firstIndex
      else {
        throw LogError(
          .foreign, operation: "open", subject: directory,
          text: "its identity file and its data.mdb belong to different logs")
      }
    } catch {
      throw LogError("open", directory, error)
    }
    // A damaged log can still be read up to the damage.
    if mode == .readOnly { try? readJournal() } else { try readJournal() }
  }

  /// Throws if the file is cut short: reading a missing page would end the process (SIGBUS).
  private static func checkSize(_ environment: Environment) throws {
    let info = try environment.info()
    if info.fileSize < info.usedSize {
      throw LogError.damaged(
        "open", environment.directory,
        "data.mdb has \(info.fileSize) bytes, its last page ends at \(info.usedSize)")
    }
  }

  // MARK: Reads

  func read<R>(
    _ operation: String, _ body: (borrowing ReadTransaction) throws -> R
  ) throws(LogError) -> R {
    do {
      return try environment.read(body)
    } catch {
      throw LogError(operation, directory, error)
    }
  }

  /// Runs a read transaction, and passes the journaled entries that it does not see.
  func readWithJournal<R>(
    _ operation: String, _ body: (borrowing ReadTransaction, JournaledEntries) throws -> R
  ) throws(LogError) -> R {
    // Taken before the transaction begins, so that no entry can be missing from both.
    let found = journaled.value
    return try read(operation) { transaction in
      let number = transaction.id
      return try body(
        transaction,
        found.transactionID == number ? found : JournaledEntries(after: number, from: 0))
    }
  }

  func tip() throws(LogError) -> LogTip {
    // A reader of a damaged journal still gets the entries that it has already.
    if environment.isReadOnly { try? readJournal() }
    return try readWithJournal("read the end of") { transaction, journaled in
      guard let hard = try transaction.withValue(MetaKey.hard, in: meta, MetaCoding.hardState),
        let hardState = hard
      else { throw LogError.damaged("read", directory, "term and vote are missing or unreadable") }
      let base = try base(in: transaction)
      var (index, term) = try lastEntry(in: transaction) ?? (base.index, base.term)
      if let last = journaled.values.last {
        index = journaled.end - 1
        term = layout.term(in: last.span, at: journaled.end - 1) ?? term
      }
      var state = hardState
      state.commit = max(state.commit, journaled.committed)
      return LogTip(base: base, lastIndex: index, lastTerm: term, hardState: state)
    }
  }

  /// Returns the last entry's index and term in LMDB; nil if there is none.
  func lastEntry(in transaction: borrowing ReadTransaction) throws -> (Index, Term)? {
    try transaction.withCursor(on: entries) { cursor in
      guard try cursor.move(to: .last) else { return nil }
      return try cursor.withEntry { key, value in
        guard key.count == 8, let index = key.bigEndian64(at: 0), index < .max,
          let term = layout.term(in: value, at: index)
        else { throw LogError.damaged("read", directory, "its last entry is unreadable") }
        return (index, term)
      }
    }
  }

  func base(in transaction: borrowing ReadTransaction) throws -> LogBase {
    guard let found = try transaction.withValue(MetaKey.base, in: meta, MetaCoding.base),
      let base = found
    else { throw LogError.damaged("read", directory, "its base is unreadable") }
    return base
  }

  func bootNumber() throws(LogError) -> UInt64 {
    try read("read the boot number of") { transaction in
      try transaction.withValue(MetaKey.boot, in: meta) { $0.bigEndian64(at: 0) } ?? nil
    } ?? 0
  }

  func term(at index: Index) throws(LogError) -> Term? {
    try readWithJournal("read the term at index \(index) of") { transaction, journaled in
      if let value = journaled[index] { return layout.term(in: value.span, at: index) }
      let term = try transaction.withValue([UInt8](bigEndian: index), in: entries) { value in
        guard let term = layout.term(in: value, at: index) else { throw corruptEntry(index) }
        return term
      }
      if let term { return term }
      let base = try base(in: transaction)
      return index == base.index ? base.term : nil
    }
  }

  func chainHash(at index: Index) throws(LogError) -> ChainHash? {
    try readWithJournal("read the chain hash at index \(index) of") { transaction, journaled in
      try chainHash(at: index, in: transaction, journaled)
    }
  }

  func chainHash(
    at index: Index, in transaction: borrowing ReadTransaction, _ journaled: JournaledEntries
  ) throws -> ChainHash? {
    let base = try base(in: transaction)
    return try hash(at: index, after: base) { index in
      try journaled[index] ?? transaction.get([UInt8](bigEndian: index), in: entries)
    }
  }

  /// Computes the chain hash at an index from the last whole one; nil if there is no entry.
  /// - Parameter get: returns the value stored at an index.
  /// - Throws: `LogError` at the first corrupt entry on the way.
  func hash(
    at index: Index, after base: LogBase, _ get: (Index) throws -> [UInt8]?
  ) throws -> ChainHash? {
    guard index >= base.index else { return nil }
    if index == base.index { return base.chainHash }
    guard let value = try get(index) else { return nil }
    if let whole = layout.wholeHash(in: value.span, at: index) { return whole }
    let anchor = max(layout.wholeHashIndex(atOrBefore: index), base.index)
    var hash = base.chainHash
    if anchor > base.index {
      let value = try get(anchor)
      guard let whole = value.flatMap({ layout.wholeHash(in: $0.span, at: anchor) }) else {
        throw corruptEntry(anchor)
      }
      hash = whole
    }
    for next in anchor + 1...index {
      guard let value = try get(next) else {
        throw corruptEntry(next, "the entry is missing")
      }
      do throws(EntryLayout.CorruptEntry) {
        hash = try layout.verify(value.span, at: next, after: hash).hash
      } catch {
        throw corruptEntry(next, error.text)
      }
    }
    return hash
  }

  /// Returns verified entries, as `StableLog.entries` does; nil if the first is missing, `[]` if
  /// `end` is not above `index`.
  func entries(from index: Index, to end: Index, maxBytes: Int) throws(LogError) -> [Entry]? {
    var found: [Entry] = []
    found.reserveCapacity(Int(min(end - min(index, end), 512)))
    let isThere = try forEachEntry(from: index, to: end, maxBytes: maxBytes, after: nil) {
      entry, _ in
      found.append(entry)
    }
    return isThere ? found : nil
  }

  /// Passes the same entries and their hashes to `take`; returns false if the first is missing.
  /// - Parameter previous: the hash of the entry before; nil to use the stored one.
  func forEachEntry(
    from index: Index, to end: Index, maxBytes: Int, after previous: ChainHash?,
    _ take: (Entry, ChainHash) -> Void
  ) throws(LogError) -> Bool {
    guard index < end else { return true }
    let operation = "read entries from index \(index) of"
    guard environment.lacksReaderSlots else {
      return try readWithJournal(operation) { transaction, journaled in
        try forEachEntry(
          from: index, to: end, maxBytes: maxBytes, after: previous, in: transaction, journaled,
          take)
      }
    }
    // The transaction may be repeated, but each entry must be passed once.
    let (isThere, found) = try readWithJournal(operation) { transaction, journaled in
      var found: [(Entry, ChainHash)] = []
      let isThere = try forEachEntry(
        from: index, to: end, maxBytes: maxBytes, after: previous, in: transaction, journaled
      ) { found.append(($0, $1)) }
      return (isThere, found)
    }
    for (entry, hash) in found { take(entry, hash) }
    return isThere
  }

  private func forEachEntry(
    from index: Index, to end: Index, maxBytes: Int, after previous: ChainHash?,
    in transaction: borrowing ReadTransaction, _ journaled: JournaledEntries,
    _ take: (Entry, ChainHash) -> Void
  ) throws -> Bool {
    try transaction.withCursor(on: entries) { cursor in
      var isThere = try cursor.move(to: .atOrAfter([UInt8](bigEndian: index)))
      guard isThere || journaled[index] != nil, index > (try base(in: transaction)).index
      else { return false }
      guard var hash = try previous ?? chainHash(at: index - 1, in: transaction, journaled) else {
        throw corruptEntry(index - 1, "the entry is missing")
      }
      var next = index
      var bytes = 0
      while next < end, isThere || journaled[next] != nil {
        let (entry, proven) =
          try isThere
          ? checked(cursor, at: next, after: hash)
          : checked(journaled[next] ?? [], at: next, after: hash)
        bytes += entry.payload.count
        if next > index, bytes > maxBytes { return true }
        take(entry, proven)
        hash = proven
        next += 1
        if isThere { isThere = try cursor.move(to: .next) }
      }
      return true
    }
  }

  private func checked(
    _ cursor: borrowing Cursor, at index: Index, after previous: ChainHash
  ) throws(LogError) -> (entry: Entry, hash: ChainHash) {
    var read: (entry: Entry, hash: ChainHash)?
    var problem = ""
    cursor.lendEntry { key, value in
      do throws(EntryLayout.CorruptEntry) {
        read = try checked(key, value, at: index, after: previous)
      } catch {
        problem = error.text
      }
    }
    guard let read else { throw corruptEntry(index, problem) }
    return read
  }

  private func checked(
    _ value: [UInt8], at index: Index, after previous: ChainHash
  ) throws(LogError) -> (entry: Entry, hash: ChainHash) {
    do throws(EntryLayout.CorruptEntry) {
      return try layout.decode(value.span, at: index, after: previous)
    } catch {
      throw corruptEntry(index, error.text)
    }
  }

  /// Decodes an entry that a cursor found, if its key is `index`.
  func checked(
    _ key: Span<UInt8>, _ value: Span<UInt8>, at index: Index, after previous: ChainHash
  ) throws(EntryLayout.CorruptEntry) -> (entry: Entry, hash: ChainHash) {
    guard key.count == 8, key.bigEndian64(at: 0) == index else {
      throw EntryLayout.CorruptEntry(text: "the entry is missing")
    }
    return try layout.decode(value, at: index, after: previous)
  }

  /// Lends the last permanent checkpoint at or before an index; nil if there is none.
  func withCheckpoint<R>(
    atOrBefore index: Index, _ body: (Index, Span<UInt8>) -> R
  ) throws(LogError) -> R? {
    try read("read a checkpoint of") { transaction in
      try transaction.withCursor(on: checkpoints) { cursor in
        guard try cursor.move(to: .atOrBefore([UInt8](bigEndian: index))) else { return nil }
        return try cursor.withEntry { key, value in
          guard key.count == 8, let found = key.bigEndian64(at: 0) else {
            throw LogError.damaged("read", directory, "a checkpoint has no index")
          }
          // On a damaged page, keys may be out of order.
          return found <= index ? body(found, value) : nil
        }
      }
    }
  }

  /// Lends the newest checkpoint, which the next one replaces; nil if there is none.
  func withNewestCheckpoint<R>(_ body: (Index, Span<UInt8>) -> R) throws(LogError) -> R? {
    try read("read the newest checkpoint of") { transaction in
      try transaction.withValue(MetaKey.newest, in: meta) { value in
        value.bigEndian64(at: 0).map { body($0, value.extracting(8..<value.count)) }
      } ?? nil
    }
  }

  func fact(_ name: String) throws(LogError) -> [UInt8]? {
    try read("read \(name) of") { try $0.get(MetaKey.fact(name), in: meta) }
  }

  func corruptEntry(_ index: Index, _ text: String = "the entry is unreadable") -> LogError {
    .damaged("read", directory, "data.mdb, index \(index): \(text)")
  }
}
