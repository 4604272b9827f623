// What a leader knows about one member.

/// A leader's view of a member's log, and how it sends to that member.
///
/// - `probe`: the leader looks for the last matching entry, one append message at a time.
/// - `replicate`: the logs match. The leader sends ahead without waiting, within `Inflights`'
///   limits.
/// - `snapshot`: the log lacks entries that the member needs. A snapshot is on its
///   way, and nothing else is sent.
///
/// Invariant: `match < next`. `match` never falls during a term, because acknowledged entries are
/// durable, unless the member reports that it may have forgotten them.
public struct Progress: Sendable, Equatable {
  public enum State: Sendable, Equatable {
    case probe
    case replicate
    case snapshot
  }

  public let id: PeerID
  public internal(set) var state: State = .probe
  /// The highest index known to be durable on the member.
  public internal(set) var match: Index = 0
  /// The index of the next entry to send.
  public internal(set) var next: Index
  /// The index of the snapshot on its way; 0 if there is none.
  public internal(set) var pendingSnapshot: Index = 0
  /// Whether a message from it arrived since the last quorum check.
  public internal(set) var isActive = false
  public internal(set) var isLearner: Bool
  /// When its last message arrived, in nanoseconds of `Time.monotonic`; nil if none did in this
  /// term.
  public internal(set) var lastContact: UInt64?

  /// Whether its last message said that it may have forgotten votes or acknowledgements.
  public private(set) var abstains = false

  /// Whether sending waits for a response, to an append message or to the next heartbeat.
  var flowPaused = false
  /// The highest commit index sent to the member.
  var sentCommit: Index = 0
  var inflights: Inflights

  init(id: PeerID, next: Index, isLearner: Bool, inflights: Inflights) {
    self.id = id
    self.next = next
    self.isLearner = isLearner
    self.inflights = inflights
  }

  /// The number of unacknowledged append messages.
  public var inflight: Int { inflights.count }
  /// Whether the next append message must wait for an acknowledgement.
  package var inflightIsFull: Bool { inflights.isFull }
  /// Whether nothing is sent for now.
  public var isPaused: Bool { state == .snapshot || flowPaused }

  /// The value of `match` at the last quorum check.
  var checkedMatch: Index = 0

  /// Returns whether the member lacked entries up to `first` at the last quorum check and has
  /// received more since. It counts once it has all of them.
  func isCatchingUp(with first: Index) -> Bool { checkedMatch < first && match > checkedMatch }

  /// The value of `match` that counts for a quorum; nil while the member abstains.
  var quorumMatch: Index? { abstains ? nil : match }

  /// Records a message from the member. When the member begins to abstain, what was known of its
  /// log is void, and the leader probes again.
  mutating func recordMessage(abstaining: Bool, at time: UInt64) {
    lastContact = time
    if abstaining, !abstains {
      let end = next
      match = 0
      becomeProbe()
      next = end
    }
    abstains = abstaining
  }

  private mutating func reset(to newState: State) {
    flowPaused = false
    pendingSnapshot = 0
    state = newState
    inflights.removeAll()
  }

  /// Starts to probe for the last matching entry, after a snapshot from the snapshot's index on.
  mutating func becomeProbe() {
    let behind = state == .snapshot ? pendingSnapshot : 0
    reset(to: .probe)
    next = max(match, behind) + 1
    sentCommit = min(sentCommit, next - 1)
  }

  mutating func becomeReplicate() {
    reset(to: .replicate)
    next = match + 1
  }

  mutating func becomeSnapshot(at index: Index) {
    reset(to: .snapshot)
    pendingSnapshot = index
    next = index + 1
    sentCommit = index
  }

  /// Records a sent append message.
  mutating func recordAppend(entries: Int, bytes: Int) {
    switch state {
    case .replicate:
      if entries > 0 {
        next += Index(entries)
        inflights.add(last: next - 1, bytes: bytes)
      }
      // With a full window, this message is a probe: wait for the response.
      flowPaused = inflights.isFull
    case .probe:
      if entries > 0 { flowPaused = true }
    case .snapshot:
      break
    }
  }

  /// Returns whether sending this commit index could raise the member's own.
  func canRaiseCommit(to index: Index) -> Bool { index > sentCommit && sentCommit < next - 1 }

  /// Records an acknowledgement. Returns false if it is not news.
  mutating func update(match index: Index) -> Bool {
    guard index > match else { return false }
    match = index
    next = max(next, index + 1)
    flowPaused = false
    return true
  }

  /// Steps back after a rejection, to where the logs may match. Returns false if it is stale.
  ///
  /// - Parameters:
  ///   - rejected: The previous index of the rejected append message.
  ///   - hint: The highest index where the logs may match.
  mutating func stepBack(rejected: Index, hint: Index) -> Bool {
    if state == .replicate {
      guard rejected > match else { return false }
      next = match + 1
    } else {
      guard next - 1 == rejected else { return false }
      // The member's disk may have been restored again since the acknowledgement.
      if abstains, rejected == match, hint < match { match = hint }
      next = max(min(rejected, hint + 1), match + 1)
      flowPaused = false
    }
    sentCommit = min(sentCommit, next - 1)
    return true
  }
}

extension [Progress] {
  /// Returns the position of a member. The array is sorted by id.
  func position(of id: PeerID) -> Int? {
    // There are few members, so a scan is faster than a binary search.
    for position in indices where self[position].id == id { return position }
    return nil
  }

  func member(_ id: PeerID) -> Progress? { position(of: id).map { self[$0] } }
}
