// The log as the core sees it: durable entries, and entries that are being written.

/// The log of one node: a window of recent entries in memory, and the durable log behind it.
///
///     firstIndex     windowStart          firstUnstableIndex  nextToWrite       lastIndex
///     | on the disk  | on the disk, too   | being written     | not handed out  |
///
/// Unstable entries exist only in memory, so they stay there. Durable ones stay while they fit, so
/// that appending, sending and applying do not read the disk. Older ones are read through
/// `StableLog`.
///
/// Invariants: applied ≤ committed ≤ last, and committed never falls.
struct LogView: Sendable {
  private let stable: any StableLog
  private(set) var committed: Index
  var applied: Index

  private var window: [Entry] = []
  private var windowStart: Index
  private var windowBytes = 0
  private(set) var firstUnstableIndex: Index
  private var nextToWrite: Index
  /// A snapshot that will replace the whole durable log.
  private(set) var pendingSnapshot: Snapshot?
  private var snapshotHandedOut = false

  private static let windowMaxBytes = 1 << 20
  private static let windowMaxEntries = 4096

  init(stable: any StableLog, commit: Index, applied: Index) {
    self.stable = stable
    let start = stable.lastIndex + 1
    windowStart = start
    firstUnstableIndex = start
    nextToWrite = start
    let before = max(stable.firstIndex, 1) - 1
    self.applied = max(before, applied)
    committed = max(commit, self.applied)
  }

  /// The number of entries in memory, and the size of their payload.
  var memoryUsage: (entries: Int, bytes: Int) { (window.count, windowBytes) }

  // MARK: Reading

  var firstIndex: Index { pendingSnapshot.map { $0.index + 1 } ?? stable.firstIndex }
  var lastIndex: Index { windowStart + Index(window.count) - 1 }
  var lastTerm: Term { window.last?.term ?? term(at: lastIndex) ?? 0 }

  /// Returns the term of the entry at `index`, or just before the first one; nil if it is unknown.
  func term(at index: Index) -> Term? {
    guard index <= lastIndex else { return nil }
    if index >= firstUnstableIndex { return window[Int(index - windowStart)].term }
    guard index + 1 >= firstIndex else { return nil }
    if index >= windowStart { return window[Int(index - windowStart)].term }
    if let snapshot = pendingSnapshot, snapshot.index == index { return snapshot.term }
    return stable.term(at: index)
  }

  func matches(_ index: Index, _ term: Term) -> Bool { self.term(at: index) == term }

  /// Returns whether a log that ends in (`index`, `term`) is at least as up-to-date as this one
  /// (Raft paper §5.4.1).
  func isUpToDate(index: Index, term: Term) -> Bool {
    let own = lastTerm
    return term > own || (term == own && index >= lastIndex)
  }

  /// Returns the highest position at which this log can agree with one that has `term` at `index`.
  /// Terms never fall within a log, so the other one has no higher term before that index.
  func lastPossibleMatch(index: Index, term: Term) -> Index {
    (0...index).last { self.term(at: $0) ?? 0 <= term } ?? 0
  }

  /// Returns the entries from `start` up to, but not including, `end`: the first, then as many as
  /// fit into `maxSize`. Returns nil if the first is compacted or cannot be read.
  func entries(from start: Index, to end: Index = .max, maxSize: Int) -> [Entry]? {
    let end = min(end, lastIndex + 1)
    guard start < end else { return [] }
    guard start >= firstIndex else { return nil }
    let recent = window[offset(of: start)..<offset(of: end)].prefix(fitting: maxSize)
    if start >= windowStart { return Array(recent) }
    // From the window's start on, the disk may hold entries that were replaced.
    guard var run = stable.entries(from: start, to: min(end, windowStart), maxBytes: maxSize),
      let last = run.last?.index
    else { return nil }
    if last + 1 == windowStart { run += recent }
    return Array(run[...].prefix(fitting: maxSize))
  }

  /// Returns the number of entries in the window that precede `index`.
  private func offset(of index: Index) -> Int { Int(max(index, windowStart) - windowStart) }

  func snapshot() -> Snapshot? { pendingSnapshot ?? stable.snapshot() }

  // MARK: Writing

  /// Appends a leader's own entries, and sets their index and term.
  mutating func append(_ entries: [Entry], term: Term) {
    var index = lastIndex
    for var entry in entries {
      index += 1
      entry.index = index
      entry.term = term
      windowBytes += entry.payload.count
      window.append(entry)
    }
  }

  /// Adopts a leader's entries from the first one that this log lacks. The others stay, so that a
  /// late, shorter append does not truncate the log.
  mutating func merge(_ entries: [Entry]) {
    for offset in entries.indices where !matches(entries[offset].index, entries[offset].term) {
      return replace(from: entries[offset...])
    }
  }

  /// Replaces everything from the first of these entries on.
  mutating func replace(from entries: ArraySlice<Entry>) {
    guard let start = entries.first?.index else { return }
    if start <= windowStart {
      window = []
      windowBytes = 0
      windowStart = start
    } else {
      let kept = Int(start - windowStart)
      for entry in window[kept...] { windowBytes -= entry.payload.count }
      window.removeLast(window.count - kept)
    }
    firstUnstableIndex = min(firstUnstableIndex, start)
    nextToWrite = min(nextToWrite, start)
    for entry in entries { windowBytes += entry.payload.count }
    window.append(contentsOf: entries)
  }

  /// Commits up to `index`, unless it lies beyond the log. Returns whether the commit index rose.
  @discardableResult
  mutating func commit(to index: Index) -> Bool {
    guard index > committed, index <= lastIndex else { return false }
    committed = index
    return true
  }

  /// Commits up to an entry if this log has it. Returns whether the commit index rose.
  @discardableResult
  mutating func commit(_ index: Index, ifOfTerm term: Term) -> Bool {
    index > committed && matches(index, term) && commit(to: index)
  }

  /// Replaces the whole log with a snapshot.
  mutating func restore(_ snapshot: Snapshot) {
    window = []
    windowBytes = 0
    windowStart = snapshot.index + 1
    firstUnstableIndex = windowStart
    nextToWrite = windowStart
    committed = snapshot.index
    pendingSnapshot = snapshot
    snapshotHandedOut = false
  }

  // MARK: Durability

  /// Whether an entry is not known to be durable.
  var hasUnstable: Bool { firstUnstableIndex <= lastIndex }
  var hasUnstableToHandOut: Bool { nextToWrite <= lastIndex }
  var hasSnapshotToHandOut: Bool { awaitsSnapshot && !snapshotHandedOut }

  /// Whether a snapshot waits to be stored. A comparison with nil would copy it.
  var awaitsSnapshot: Bool {
    if case .some = pendingSnapshot { true } else { false }
  }

  /// Returns the entries to write now, and marks them as handed out.
  mutating func handOutUnstable() -> [Entry] {
    snapshotHandedOut = awaitsSnapshot
    guard hasUnstableToHandOut else { return [] }
    let entries = Array(window[Int(nextToWrite - windowStart)...])
    nextToWrite = lastIndex + 1
    return entries
  }

  /// Records that the log is durable up to an entry, unless that entry was replaced meanwhile.
  mutating func markDurable(through index: Index, term: Term) {
    guard index >= firstUnstableIndex, matches(index, term) else { return }
    firstUnstableIndex = index + 1
    nextToWrite = max(nextToWrite, firstUnstableIndex)
    trim()
  }

  /// Records that a snapshot is durable. A newer one keeps waiting.
  mutating func markDurable(snapshot index: Index) {
    if pendingSnapshot?.index == index { pendingSnapshot = nil }
  }

  /// Removes the oldest durable entries when the window is too large. It shrinks to half, so that
  /// this is rare.
  private mutating func trim() {
    guard window.count > Self.windowMaxEntries || windowBytes > Self.windowMaxBytes else { return }
    let droppable = Int(firstUnstableIndex - windowStart)
    var dropped = 0
    while dropped < droppable,
      window.count - dropped > Self.windowMaxEntries / 2
        || windowBytes > Self.windowMaxBytes / 2
    {
      windowBytes -= window[dropped].payload.count
      dropped += 1
    }
    window.removeFirst(dropped)
    windowStart += Index(dropped)
  }
}

extension Entry {
  /// What an entry adds to its payload in size limits, so that empty entries count, too.
  static var overhead: Int { 16 }
}

extension ArraySlice<Entry> {
  /// Returns the longest run within a size limit. The first entry always fits, or it would block.
  fileprivate func prefix(fitting limit: Int) -> Self {
    var size = 0
    let excess = indices.first {
      size = size.addingSaturated(self[$0].payload.count + Entry.overhead)
      return size > limit && $0 > startIndex
    }
    return self[..<(excess ?? endIndex)]
  }
}

extension Collection<Entry> {
  var payloadBytes: Int { reduce(0) { $0.addingSaturated($1.payload.count) } }
}
