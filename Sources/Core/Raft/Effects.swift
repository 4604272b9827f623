// What the core asks its host to do.

/// Entries and hard state to store in one transaction, and the messages that may leave after that.
/// The host completes all jobs, in the order in which they were handed out.
public struct AppendJob: Sendable, Equatable {
  /// Contiguous entries. They replace everything from the first one's index on.
  public var entries: [Entry]
  /// The hard state; nil if it did not change.
  public var hardState: HardState?
  /// Replaces the whole log and state. Entries handed out earlier that are not yet applied are
  /// void.
  public var snapshot: Snapshot?
  /// Whether `released` must wait for a sync. False if only the commit index changed.
  public var mustSync: Bool
  /// Messages to send once the job is durable.
  public var released: [Message]
  /// To be returned with `Input.appended` after `released` is sent.
  public var ack: AppendAck
}

/// Identifies an append job that became durable. The core hands it out with the job.
///
/// It names the last entry by index and term. So it has no effect if that entry was replaced
/// meanwhile (the ABA problem of asynchronous appends).
public struct AppendAck: Sendable, Equatable {
  package let term: Term
  /// The vote in `term` that this job proves durable.
  package var vote: PeerID = 0
  /// The last entry that this job proves durable; 0 if all were durable before.
  package let lastIndex: Index
  package let lastTerm: Term
  /// The index of the job's snapshot; 0 if there is none.
  package let snapshotIndex: Index
  /// The core's messages to itself: its own votes and acknowledgements.
  package let toSelf: [Message]
  /// The positions of `toSelf` among all messages of the job, including `released`.
  package let positions: [Int]

  /// The ack in parts, to be returned one by one: first each message of `toSelf`, then the durable
  /// index. For hosts that carry each part as a message, as etcd-io/raft's recorded data does.
  package var pieces: [AppendAck] {
    var pieces = zip(toSelf, positions).map { message, position in
      AppendAck(
        term: term, lastIndex: 0, lastTerm: 0, snapshotIndex: 0, toSelf: [message],
        positions: [position])
    }
    if lastIndex > 0 || snapshotIndex > 0 {
      pieces.append(
        AppendAck(
          term: term, lastIndex: lastIndex, lastTerm: lastTerm, snapshotIndex: snapshotIndex,
          toSelf: [], positions: []))
    }
    return pieces
  }
}

/// A confirmed read. Answer it once everything up to `index` is applied.
public struct ReadState: Sendable, Equatable {
  public var index: Index
  public var context: UInt64

  package init(index: Index, context: UInt64) {
    self.index = index
    self.context = context
  }
}

/// Everything the core wants done since the last call of `takeEffects`.
public struct Effects: Sendable {
  /// Messages that may leave now.
  public var messages: [Message]
  /// The changes of all inputs since then, merged into one job.
  public var append: AppendJob?
  /// Committed entries, durable here. Apply them in order, then report `Input.applied`.
  public var committed: [Entry]
  /// The reads that were confirmed.
  public var reads: [ReadState]
  /// The reason why the node must stop, after an impossible state.
  public var halt: String?

  /// Whether there is nothing to do.
  public var isEmpty: Bool {
    // `append == nil` would copy the job.
    guard case .none = append else { return false }
    return messages.isEmpty && committed.isEmpty && reads.isEmpty && halt == nil
  }
}

// In an extension, to keep the memberwise initializer: it builds the value without a copy.
extension Effects {
  /// Creates effects that ask for nothing, except perhaps to stop.
  package init(halt: String? = nil) {
    self.init(messages: [], committed: [], reads: [], halt: halt)
  }
}

/// The durable log, as the core reads it. A job's entries are readable here before its ack is
/// returned.
public protocol StableLog: Sendable {
  /// The index of the first entry; `lastIndex + 1` if there is none.
  var firstIndex: Index { get }
  /// The index of the last entry, or of the state before the first one.
  var lastIndex: Index { get }
  /// Returns the term of the entry at `index`, or nil if it is not present. Includes `firstIndex -
  /// 1`.
  func term(at index: Index) -> Term?
  /// Returns the entries from `index` up to, but not including, `end`: at least one, then as many
  /// as fit into `maxBytes` of payload. Returns nil if the first is not present.
  func entries(from index: Index, to end: Index, maxBytes: Int) -> [Entry]?
  /// Returns the newest state, for a member that needs entries before `firstIndex`.
  func snapshot() -> Snapshot?
}
