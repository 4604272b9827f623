// How far the disk lags behind the log. See "Storing and applying" in Rules.md.

/// The changes of the log that the host has not confirmed.
///
/// Unconfirmed entries are always the end of the log, so two lengths describe them:
///
///     | durable ... | writing | owed |
struct WriteBacklog: Sendable {
  /// The state that precedes the log's first entry.
  private enum Origin {
    /// The disk has that state.
    case disk
    /// The host has yet to take this snapshot.
    case owed(Snapshot)
    /// The host took this snapshot, and has yet to confirm it.
    case writing(Snapshot)
  }

  private var origin: Origin
  /// The number of entries that the host took, and has yet to confirm.
  private var writing: Index = 0
  /// The number of entries that the host has yet to take.
  private var owed: Index = 0

  init(owing snapshot: Snapshot? = nil) { origin = snapshot.map(Origin.owed) ?? .disk }

  var entryCount: Index { writing + owed }
  var hasSnapshot: Bool { if case .disk = origin { false } else { true } }
  var owesHost: Bool { if case .owed = origin { true } else { owed > 0 } }

  var snapshot: Snapshot? {
    switch origin {
    case .disk: nil
    case .owed(let snapshot), .writing(let snapshot): snapshot
    }
  }

  /// Records that the log lost its last `removed` entries, and then gained `added` ones.
  mutating func record(removed: Index = 0, added: Int) {
    let surviving = entryCount - min(removed, entryCount)
    writing = min(writing, surviving)
    owed = surviving - writing + Index(added)
  }

  /// Returns the snapshot and the number of entries that the host must now write.
  mutating func take() -> (snapshot: Snapshot?, entryCount: Index) {
    defer {
      writing = entryCount
      owed = 0
    }
    guard case .owed(let snapshot) = origin else { return (nil, owed) }
    origin = .writing(snapshot)
    return (snapshot, owed)
  }

  /// Records that all entries are durable, except for the last `remaining` ones.
  mutating func confirm(allBut remaining: Index) {
    owed = min(owed, remaining)
    writing = remaining - owed
  }

  /// Records that a snapshot is durable. A superseded snapshot says nothing about the current one.
  mutating func confirm(snapshot index: Index) {
    if snapshot?.index == index { origin = .disk }
  }
}
