// What a leader knows about one member.

/// A leader's view of a member's log, and how it sends to that member.
///
/// - `probe`: the leader looks for the last matching entry, one append message at a time.
/// - `replicate`: the logs match. The leader sends ahead without waiting, within the window's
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
  public let state: State
  /// The highest index known to be durable on the member.
  public let match: Index
  /// The index of the next entry to send.
  public let next: Index
  /// The index of the snapshot on its way; 0 if there is none.
  public let pendingSnapshot: Index
  /// Whether a message from it arrived since the last quorum check.
  public let isActive: Bool
  public let isLearner: Bool
  /// When its last message arrived, in nanoseconds of `Time.monotonic`; nil if none did in this
  /// term.
  public let lastContact: UInt64?

  /// Whether its last message said that it may have forgotten votes or acknowledgements.
  public let abstains: Bool

  /// The number of unacknowledged append messages.
  public let inflight: Int

  /// Whether the next append message must wait for an acknowledgement.
  package let inflightIsFull: Bool

  /// Whether nothing is sent for now.
  public let isPaused: Bool

  init(_ member: TrackedMember, in configuration: Configuration, options: Machine.Options) {
    let window = member.flow.window ?? AppendWindow()
    id = member.id
    state = member.flow.state
    match = member.match
    next = member.next
    pendingSnapshot = member.flow.snapshotIndex
    isActive = member.isActive
    isLearner = configuration.learners.contains(member.id)
    lastContact = member.lastContact
    abstains = member.abstains
    inflight = window.count
    inflightIsFull = window.isFull(under: options)
    isPaused = member.flow.isPaused
  }
}
