import Platform
package import Raft

/// The result of verifying a log.
package struct Verification: Equatable, Sendable {
  /// The first place where the log is not what was written.
  package struct Damage: Equatable, Sendable, CustomStringConvertible {
    /// The damaged index; all entries before it are right.
    package let index: Index
    package let text: String

    package var description: String { "index \(index): \(text)" }
  }

  /// The number of entries whose hash was computed.
  package var checked: Int
  /// The last index that is right, and its chain hash.
  package var lastIndex: Index
  package var chainHash: ChainHash
  package var damage: Damage?
}

extension EventLog {
  /// The part of the log to verify.
  package enum Scope: Equatable, Sendable {
    case whole
    /// The check before a node starts: every entry is in its place, and the hashes of the last
    /// 32,768 are right, which takes some 50 ms. Older entries are verified when they are read.
    case quick
    /// At least this many of the last entries. The whole hash before them is trusted.
    case last(Int)
  }

  /// Computes the chain hashes again from the stored bytes. Also checks that the indices are
  /// contiguous, that every entry can be decoded and found by its index, and that the commit index
  /// lies within the log.
  ///
  /// Damage to LMDB's own pages can end the process (SIGBUS, SIGSEGV), so a starting node does this
  /// in a child process. A node may go on writing meanwhile.
  /// - Parameter progress: called now and then with the last verified index.
  /// - Throws: `LogError` if the log cannot be read at all. Other damage is in the result.
  package func verify(
    _ scope: Scope = .whole, progress: (Index) -> Void = { _ in }
  ) throws(LogError) -> Verification {
    let tip = try store.tip()
    if scope == .quick, let damage = try store.walk(from: tip.base) { return damage }
    let trusted: Index =
      switch scope {
      case .whole: tip.base.index
      case .last(let count): store.trustedIndex(beforeLast: count, of: tip)
      case .quick: store.trustedIndex(beforeLast: 32_768, of: tip)
      }
    guard let previous = try store.chainHash(at: trusted) else {
      return Verification(
        checked: 0, lastIndex: tip.base.index, chainHash: tip.base.chainHash,
        damage: .init(index: trusted, text: "the entry is missing"))
    }
    var result = Verification(checked: 0, lastIndex: trusted, chainHash: previous)
    // Committed entries never change and are read in parts. The others may be replaced at any time
    // and are read in one transaction.
    let committed = min(tip.hardState.commit, tip.lastIndex)
    while result.damage == nil, result.lastIndex < committed {
      try store.verify(&result, through: min(result.lastIndex + 512, committed))
      progress(result.lastIndex)
    }
    if result.damage == nil { try store.verify(&result, through: nil) }
    if result.damage == nil { try store.verifyCommitIndex(&result) }
    return result
  }
}

extension LogStore {
  /// Returns the last index with a whole hash that precedes the last `count` entries.
  fileprivate func trustedIndex(beforeLast count: Int, of tip: LogTip) -> Index {
    let before = tip.lastIndex - min(UInt64(clamping: max(count, 0)), tip.lastIndex)
    return max(layout.wholeHashIndex(atOrBefore: before), tip.base.index)
  }

  /// Visits every entry without computing its hash; nil if none is missing or too short.
  fileprivate func walk(from base: LogBase) throws(LogError) -> Verification? {
    try read("verify") { transaction in
      try transaction.withCursor(on: entries) { cursor in
        var index = base.index
        var isThere = try cursor.move(to: .first)
        while isThere {
          index += 1
          let isSound = cursor.withEntry { key, value in
            key.count == 8 && key.bigEndian64(at: 0) == index
              && layout.isPlausible(value, at: index)
          }
          guard isSound else {
            return Verification(
              checked: 0, lastIndex: index - 1, chainHash: base.chainHash,
              damage: .init(index: index, text: "the entry is missing or cut short"))
          }
          isThere = try cursor.move(to: .next)
        }
        return nil
      }
    }
  }

  /// Goes on from `result.lastIndex` through `last`, or to the end of the log if nil.
  fileprivate func verify(_ result: inout Verification, through last: Index?) throws(LogError) {
    result = try readWithJournal("verify") { transaction, journaled in
      try transaction.withCursor(on: entries) { cursor in
        var result = result
        var isThere = try cursor.move(to: .atOrAfter([UInt8](bigEndian: result.lastIndex + 1)))
        while isThere {
          if let last, result.lastIndex >= last { return result }
          // If a branch page is damaged, a cursor may pass an entry that a lookup misses.
          let next = result.lastIndex + 1
          if cursor.key == [UInt8](bigEndian: next),
            try transaction.withValue(cursor.key, in: entries, { $0.count }) == nil
          {
            result.damage = .init(
              index: next, text: "a lookup by index does not find the entry")
            return result
          }
          cursor.withEntry { key, value in check(key, value, &result) }
          if result.damage != nil { return result }
          isThere = try cursor.move(to: .next)
        }
        while result.lastIndex < last ?? .max, let value = journaled[result.lastIndex + 1] {
          check([UInt8](bigEndian: result.lastIndex + 1).span, value.span, &result)
          if result.damage != nil { return result }
        }
        if let last, result.lastIndex < last {
          result.damage = .init(index: result.lastIndex + 1, text: "the entry is missing")
        }
        return result
      }
    }
  }

  private func check(_ key: Span<UInt8>, _ value: Span<UInt8>, _ result: inout Verification) {
    let index = result.lastIndex + 1
    do throws(EntryLayout.CorruptEntry) {
      result.chainHash = try checked(key, value, at: index, after: result.chainHash).hash
      result.checked += 1
      result.lastIndex = index
    } catch {
      result.damage = .init(index: index, text: error.text)
    }
  }

  /// Checks that the commit index lies within the log. Checkpoints are not checked, since one that
  /// does not belong to this log is never used.
  fileprivate func verifyCommitIndex(_ result: inout Verification) throws(LogError) {
    let tip = try tip()
    if tip.hardState.commit > tip.lastIndex {
      result.damage = .init(
        index: tip.lastIndex + 1,
        text: "committed is \(tip.hardState.commit), the log ends at \(tip.lastIndex)")
    }
  }
}
