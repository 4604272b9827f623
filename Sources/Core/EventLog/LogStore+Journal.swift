import Platform
import Raft

/// The entries in the journal belong to the log, though LMDB does not have them yet.
extension LogStore {
  /// Reads the entries that only the journal has: after a crash, or beside a running node.
  func readJournal() throws(LogError) {
    var found = try currentJournal()
    // A commit in the meantime voids the entries that were read.
    for _ in 0..<100 {
      if try lastTransactionID() == found.transactionID { break }
      found = try currentJournal()
    }
    journaled.replace(with: found)
  }

  private func currentJournal() throws(LogError) -> JournaledEntries {
    let (start, hash) = try read("read the journal of") { transaction in
      let base = try base(in: transaction)
      let last = try lastEntry(in: transaction)?.0 ?? base.index
      let nothing = JournaledEntries(after: transaction.id, from: last + 1)
      return (nothing, try chainHash(at: last, in: transaction, nothing))
    }
    var found = start
    var before = hash
    try Journal.read(files.journal, into: &found) { value, index in
      guard let previous = before,
        let proven = try? layout.verify(value.span, at: index, after: previous)
      else { return false }
      before = proven.hash
      return true
    }
    found.cost = found.values.reduce(0) { $0 + LogWrite.cost(ofEntry: $1.count) }
    return found
  }

  /// Returns the id of LMDB's last transaction.
  private func lastTransactionID() throws(LogError) -> Int {
    do {
      return try environment.info().lastTransaction
    } catch {
      throw LogError("measure", directory, error)
    }
  }

  /// Makes writes durable in the journal if they only append.
  /// - Parameter hash: the chain hash at the end of the log, which is updated.
  /// - Returns: false, with nothing changed, if a write does more or there is no room.
  func append(
    _ batch: [LogWrite], to journal: Journal, _ tip: inout LogTip, _ hash: inout ChainHash
  ) throws(LogError) -> Bool {
    var end = tip
    var last = hash
    var values: [[UInt8]] = []
    for write in batch {
      guard write.onlyAppends(to: end) else { return false }
      for entry in write.entries {
        let (value, next) = layout.encode(entry, after: last)
        values.append(value)
        end.lastIndex = entry.index
        end.lastTerm = entry.term
        last = next
      }
      if let state = write.hardState { try advance(&end, to: state) }
    }
    guard environment.isInPlace() else { throw filesReplaced() }
    let committed = end.hardState.commit
    let place = journaled.update(\.nextPosition)
    guard let next = try journal.write(values, committed: committed, at: place) else {
      return false
    }
    let cost = batch.reduce(0) { $0 + $1.cost }
    journaled.update {
      $0.values += values
      $0.committed = committed
      $0.cost += cost
      $0.nextBlock = next
    }
    tip = end
    hash = last
    return true
  }

  /// Runs a transaction that first moves the journaled entries into LMDB.
  func write<R>(_ body: (borrowing WriteTransaction) throws -> R) throws -> R {
    let waiting = journaled.value
    let (result, last) = try environment.write { transaction in
      for (offset, value) in waiting.values.enumerated() {
        let key = [UInt8](bigEndian: waiting.first + Index(offset))
        try transaction.append(value, for: key, to: entries)
      }
      let result = try body(transaction)
      let last = try transaction.lastKey(of: entries).flatMap { $0.span.bigEndian64(at: 0) }
      let base = try transaction.get(MetaKey.base, in: meta).flatMap { MetaCoding.base($0.span) }
      return (result, last ?? base?.index ?? 0)
    }
    let number = try environment.info().lastTransaction
    journaled.replace(with: JournaledEntries(after: number, from: last + 1))
    return result
  }
}

extension LogWrite {
  /// Returns whether the write only appends entries after `tip` and moves the commit index.
  fileprivate func onlyAppends(to tip: LogTip) -> Bool {
    guard base == nil, checkpoint == nil, newest == nil, facts.isEmpty, !settlesFindings,
      boot == nil
    else { return false }
    if let state = hardState, (state.term, state.vote) != (tip.hardState.term, tip.hardState.vote) {
      return false
    }
    var index = tip.lastIndex
    var term = tip.lastTerm
    for entry in entries {
      guard entry.index == index + 1, entry.index < .max, entry.term >= term else { return false }
      index = entry.index
      term = entry.term
    }
    return true
  }
}
