// What a leader keeps about one member, and what it sends there. See "Flow control" in Rules.md.

/// The state behind a member's `Progress`.
struct TrackedMember: Sendable {
  /// News about what has reached the member.
  enum Feedback {
    case heartbeatAnswered
    /// `canContinue` says that the leader's log has not compacted the entry after that index.
    case acknowledged(Index, canContinue: Bool)
    /// The logs differ at that index, and cannot agree beyond `hint`.
    case rejected(Index, hint: Index)
    case unreachable
    case snapshotEnded(arrived: Bool)
  }

  /// What makes an append worth sending.
  enum AppendOffer {
    /// It is useful even if empty: it carries the commit index, and tests where the logs agree.
    case append
    case entries
  }

  let id: PeerID
  var match: Index = 0
  var next: Index
  var flow = AppendFlow.probe(isPaused: false)
  var isActive: Bool
  var lastContact: UInt64?
  private(set) var abstains = false
  /// The commit index that the member was last sent, so that it is not sent twice.
  private var announcedCommit: Index = 0
  private var matchAtQuorumCheck: Index = 0

  init(id: PeerID, next: Index, isActive: Bool) {
    self.id = id
    self.next = next
    self.isActive = isActive
  }

  // MARK: What moves the flow

  /// Moves the flow. Returns false for stale feedback, which changes nothing.
  @discardableResult
  mutating func absorb(_ feedback: Feedback) -> Bool {
    switch (feedback, flow.state) {
    case (.heartbeatAnswered, .probe):
      flow = .probe(isPaused: false)
    case (.heartbeatAnswered, .replicate):
      flow.withWindow { $0.isPaused = false }

    case (.acknowledged(let index, _), .probe) where index >= match,
      (.acknowledged(let index, canContinue: true), .snapshot) where index > match:
      match = index
      next = index + 1
      flow = .replicate(AppendWindow())
    case (.acknowledged(let index, _), _) where index > match:
      match = index
      next = max(next, index + 1)
      flow.withWindow { $0.acknowledge(through: index) }

    case (.rejected(let index, _), .replicate) where index > match:
      restart(after: match, as: .probe(isPaused: false))
    case (.rejected(let index, let hint), let state) where state != .replicate && index + 1 == next:
      // The member denies what it has acknowledged, so its disk was restored again.
      if abstains, index == match { match = min(match, hint) }
      let guess = min(hint, max(index, 1) - 1)
      restart(after: guess, as: state == .probe ? .probe(isPaused: false) : flow)

    case (.unreachable, .replicate):
      restart(after: match, as: .probe(isPaused: false))
    case (.snapshotEnded(let arrived), .snapshot):
      // The pause gives the member time to store the snapshot, or to come back.
      restart(after: arrived ? flow.snapshotIndex : match, as: .probe(isPaused: true))

    default:
      return false
    }
    return true
  }

  /// Treats everything beyond `index` as never sent, unless the member has acknowledged it.
  private mutating func restart(after index: Index, as flow: AppendFlow) {
    let delivered = max(match, index)
    next = delivered + 1
    announcedCommit = min(announcedCommit, delivered)
    self.flow = flow
  }

  /// Notes the mark of the member's latest message. A new mark voids its acknowledgements.
  mutating func note(abstains: Bool) {
    if abstains, !self.abstains {
      match = 0
      announcedCommit = min(announcedCommit, flow.snapshotIndex)
      flow = .probe(isPaused: false)
    }
    self.abstains = abstains
  }

  // MARK: What the leader sends

  func isCaughtUp(with lastIndex: Index) -> Bool { flow.state == .replicate && match >= lastIndex }

  /// Returns whether another append would let the member commit more.
  func lacksNews(ofCommit commit: Index) -> Bool {
    announcedCommit < commit && announcedCommit + 1 < next
  }

  /// Returns the message that is due for the offer, if any. The caller sends and records it.
  func message(
    for offer: AppendOffer, from log: borrowing LogView, options: Machine.Options
  ) -> Message.Body? {
    guard !flow.isPaused else { return nil }
    let end = flow.window?.isFull(under: options) == true ? next : .max
    if let term = log.term(at: next - 1),
      let entries = log.entries(from: next, to: end, maxSize: options.maxMessageBytes)
    {
      guard offer == .append || !entries.isEmpty else { return nil }
      return .append(
        .init(previousIndex: next - 1, previousTerm: term, commit: log.committed, entries: entries))
    }
    // A snapshot costs too much to send to a member that may be down.
    guard isActive, let snapshot = log.snapshot(), snapshot.index > 0 else { return nil }
    return .snapshot(snapshot)
  }

  /// Accounts for a message that the leader sends to the member.
  mutating func record(sent body: Message.Body, options: Machine.Options) {
    switch body {
    case .append(let append):
      announcedCommit = append.commit
      if flow.state == .probe {
        flow = .probe(isPaused: !append.entries.isEmpty)
      } else {
        next += Index(append.entries.count)
        flow.withWindow { $0.record(append.entries, under: options) }
      }
    case .snapshot(let snapshot):
      announcedCommit = snapshot.index
      next = snapshot.index + 1
      flow = .snapshot(snapshot.index)
    case .heartbeat(let heartbeat):
      announcedCommit = heartbeat.commit
    default:
      break
    }
  }

  // MARK: The quorum check

  /// Returns whether the member counts in a quorum check. One that abstains cannot help to commit,
  /// so it counts only while it catches up with the entry that may end its abstention.
  func supportsLeader(termStart: Index) -> Bool {
    isActive && (!abstains || matchAtQuorumCheck < min(termStart, match))
  }

  /// Makes the member earn its place in the next quorum check.
  mutating func resetActivity() {
    isActive = false
    matchAtQuorumCheck = match
  }
}
