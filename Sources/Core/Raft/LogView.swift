// A node's log. See "Storing and applying" and "Following a leader" in Rules.md.

/// The log as the disk will hold it once the host has written every change.
///
/// `tail` decides where the log ends, and hides the disk's entries from its first index on, because
/// those may be outdated. `writes` tracks which changes the disk may still lack.
struct LogView: Sendable {
  private let disk: any StableLog
  private(set) var tail: LogTail
  private(set) var writes = WriteBacklog()
  private(set) var committed: Index
  var applied: Index

  init(stable disk: any StableLog, commit: Index, applied: Index) {
    self.disk = disk
    tail = LogTail(after: disk.lastIndex)
    // The stored commit index may lag. Compacted entries were applied, and applied ones committed.
    self.applied = max(applied, max(disk.firstIndex, 1) - 1)
    committed = max(commit, self.applied)
  }

  // MARK: Reading

  /// The index of the first entry. It is not cached, because the host may compact at any time.
  var firstIndex: Index { writes.snapshot.map { $0.index + 1 } ?? disk.firstIndex }
  var lastIndex: Index { tail.lastIndex }
  var lastTerm: Term { term(at: lastIndex) ?? 0 }

  /// Returns the newest snapshot, durable or not.
  func snapshot() -> Snapshot? { writes.snapshot ?? disk.snapshot() }

  /// Returns the term at an index from `firstIndex - 1` through `lastIndex`. Unconfirmed entries
  /// keep their terms even if the host has compacted them, so that their confirmation counts.
  func term(at index: Index) -> Term? {
    guard index <= lastIndex, index > durableIndex || index + 1 >= firstIndex else { return nil }
    if index >= tail.firstIndex { return tail.term(at: index) }
    if let snapshot = writes.snapshot, snapshot.index == index { return snapshot.term }
    return disk.term(at: index)
  }

  func matches(_ index: Index, _ term: Term) -> Bool { self.term(at: index) == term }

  /// Whether this log is more recent than one that ends with the given entry (§3.6.1).
  func isAhead(ofIndex index: Index, term: Term) -> Bool { (lastTerm, lastIndex) > (term, index) }

  /// Returns the highest position up to `index` whose term is unknown or not above `term`.
  func lastPossibleMatch(index: Index, term: Term) -> Index {
    (0...index).reversed().first { self.term(at: $0) ?? 0 <= term } ?? 0
  }

  /// Returns the entries from `start` up to, but not including, `end`: the first, then as many as
  /// fit into `maxSize`. Returns nil if the first is compacted or unreadable, and an empty list if
  /// the range is empty or beyond the log.
  func entries(from start: Index, to end: Index = .max, maxSize: Int) -> [Entry]? {
    let wanted = start..<max(start, min(end, lastIndex + 1))
    if wanted.isEmpty { return [] }
    var run = EntryRun(from: start, maxSize: maxSize)
    if start >= firstIndex {
      run.extend(with: evictedEntries(in: wanted, maxBytes: maxSize)[...])
      run.extend(with: tail[wanted.clamped(to: tail.indices)])
    }
    return run.entries.isEmpty ? nil : run.entries
  }

  /// Reads the part of a range that is not in memory. The disk may return less, or nothing.
  private func evictedEntries(in range: Range<Index>, maxBytes: Int) -> [Entry] {
    let part = range.clamped(to: 0..<tail.firstIndex)
    if part.isEmpty { return [] }
    return disk.entries(from: part.lowerBound, to: part.upperBound, maxBytes: maxBytes) ?? []
  }

  // MARK: Writing

  /// Appends a leader's new entries, and gives them their indexes and its term.
  mutating func append(_ entries: [Entry], term: Term) {
    for var entry in entries {
      entry.index = lastIndex + 1
      entry.term = term
      tail.append(entry)
    }
    writes.record(added: entries.count)
  }

  /// Writes the entries from the first one that the log lacks. A duplicate thus discards nothing.
  mutating func merge(_ entries: [Entry]) {
    replace(from: entries.drop { matches($0.index, $0.term) })
  }

  /// Makes these entries the end of the log. The first one's index is at most `lastIndex + 1`.
  mutating func replace(from entries: ArraySlice<Entry>) {
    guard let start = entries.first?.index else { return }
    let removed = lastIndex + 1 - start
    tail.removeLast(removed)
    for entry in entries { tail.append(entry) }
    writes.record(removed: removed, added: entries.count)
  }

  /// Replaces the whole log with a snapshot.
  mutating func reset(to snapshot: Snapshot) {
    tail = LogTail(after: snapshot.index)
    writes = WriteBacklog(owing: snapshot)
    committed = snapshot.index
  }

  // MARK: Committing

  /// Commits through `index`, unless that is beyond the log. Returns whether the commit index rose.
  @discardableResult
  mutating func commit(to index: Index) -> Bool {
    guard committed < index, index <= lastIndex else { return false }
    committed = index
    return true
  }

  /// Commits through an entry if the log has it. Returns whether the commit index rose.
  @discardableResult
  mutating func commit(_ index: Index, ifOfTerm term: Term) -> Bool {
    committed < index && matches(index, term) && commit(to: index)
  }

  // MARK: Durability

  /// The index before the first unconfirmed entry. It says nothing about a snapshot at that index.
  var durableIndex: Index { lastIndex - writes.entryCount }
  /// Whether the log starts with a snapshot that the host has not confirmed.
  var awaitsSnapshot: Bool { writes.hasSnapshot }

  /// Returns the changes that the host must write. It gets each of them once.
  mutating func takeWrites() -> (snapshot: Snapshot?, entries: [Entry]) {
    let (snapshot, count) = writes.take()
    return (snapshot, Array(tail[lastIndex + 1 - count..<lastIndex + 1]))
  }

  /// Records what an ack proves to a node that is now in `term`.
  ///
  /// Within one term, an entry that was replaced never returns. Across terms it can, while the disk
  /// still has to write its replacement.
  mutating func markDurable(by ack: AppendAck, in term: Term) {
    markDurable(snapshot: ack.snapshotIndex)
    markDurable(through: ack.term == term ? ack.lastIndex : 0, term: ack.lastTerm)
  }

  /// Records that the log is durable through an entry, unless that entry was replaced meanwhile.
  mutating func markDurable(through index: Index, term: Term) {
    guard durableIndex < index, matches(index, term) else { return }
    writes.confirm(allBut: lastIndex - index)
    tail.trim(keeping: writes.entryCount)
  }

  mutating func markDurable(snapshot index: Index) { writes.confirm(snapshot: index) }
}
