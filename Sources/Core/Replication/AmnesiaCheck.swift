// Detects amnesia: this node may have forgotten votes and acknowledgements.
//
// That happens when its disk is copied or restored from a backup, and the node cannot know it. Its
// peers can: when a link opens, they tell it what they remember of it (`PeerRecord`). A node with
// amnesia abstains. It follows the leader and receives the log, but no majority counts its votes
// and acknowledgements.
//
// The amnesia ends once the node has applied everything up to a read index that a majority without
// it confirmed, and any election in which it may have voted is over. What it lost is stored with
// the first entry that it receives again. Without that record, a restart halfway could find an old
// state in which this node is the only voter.
//
// If a majority abstains, a unanimous election makes a leader and ends the amnesia.
//
// Invariant: No majority ever rests on a promise that one of its members has forgotten.

import Basics
import Membership
import Raft

/// What identifies one start of a node to its peers when a link opens.
package struct PeerGreeting: Hashable, Sendable {
  /// A number that is raised durably at each start.
  package var boot: UInt64
  /// A random number drawn at each start.
  package var nonce: UInt64
  /// The newest event schema that the node reads.
  package var format: UInt32

  package init(boot: UInt64, nonce: UInt64, format: UInt32 = 0) {
    self.boot = boot
    self.nonce = nonce
    self.format = format
  }
}

struct AmnesiaCheck: Sendable {
  enum AbstentionReason: Equatable, Sendable {
    /// Entries that it acknowledged, up to that index, may be missing.
    case lost(acknowledged: UInt64)
    /// Another process runs, or ran, with this node's identity at the same time. Only a restart
    /// ends this.
    case contested
  }

  private(set) var abstentionReason: AbstentionReason?
  /// When it started to abstain.
  private(set) var abstainingSince: Instant = .zero
  /// The highest term that this node was in, as its peers remember.
  private(set) var knownTerm: UInt64 = 0
  /// The highest boot number under which a peer knows this node.
  private(set) var knownBoot: UInt64 = 0
  /// Entries that starts up to this boot number lost have been fetched again.
  private var refetchedBoot: UInt64 = 0
  /// Whether the stored record is outdated.
  private(set) var isChanged = false
  /// While abstaining, when to check whether this node has caught up. Afterwards, when to check
  /// whether the log has recorded that.
  var nextCheck: Instant = .distantFuture
  /// Peers that have sent their record of this node since it started.
  private(set) var reportedPeers: Set<NodeID> = []

  mutating func abstain(_ reason: AbstentionReason, at now: Instant) {
    switch (abstentionReason, reason) {
    case (.contested?, _): return
    case (.lost(let known)?, .lost(let acknowledged)):
      isChanged = isChanged || acknowledged > known
      abstentionReason = .lost(acknowledged: max(known, acknowledged))
      return
    default: abstentionReason = reason
    }
    abstainingSince = now
    isChanged = true
    // No read can tell whether the other process has ended.
    nextCheck = reason == .contested ? .distantFuture : now
  }

  mutating func endAbstention() {
    abstentionReason = nil
    refetchedBoot = knownBoot
    isChanged = true
  }

  /// Accepts the loss of entries that this node had acknowledged, as an operator decided.
  mutating func acceptLoss() {
    guard case .lost = abstentionReason else { return }
    abstentionReason = .lost(acknowledged: 0)
    isChanged = true
  }

  /// The last index that this node is known to have acknowledged; nil if no entries are lost.
  var acknowledged: UInt64? {
    if case .lost(let acknowledged)? = abstentionReason { acknowledged } else { nil }
  }

  /// Returns whether a log that ends there has all that this node is known to have acknowledged.
  func isCovered(byLogEndingAt lastIndex: UInt64, term lastTerm: UInt64) -> Bool {
    switch abstentionReason {
    case .contested: false
    case .lost(let acknowledged): lastIndex >= acknowledged || lastTerm > knownTerm
    case nil: true
    }
  }

  /// Returns the record of what this node has lost and not fetched again; nil if there is none.
  func lossRecord(for node: NodeID) -> PeerRecord? {
    guard case .lost(let acknowledged)? = abstentionReason else { return nil }
    return PeerRecord(node: node, boot: knownBoot, term: knownTerm, acknowledged: acknowledged)
  }

  /// Restores the record that an earlier start stored.
  mutating func restore(_ record: PeerRecord) {
    knownTerm = max(knownTerm, record.term)
    knownBoot = max(knownBoot, record.boot)
  }

  mutating func stored() { isChanged = false }

  /// Compares a peer's record of this node with the log here.
  /// - Returns: Why this node must abstain; nil if the record fits.
  mutating func check(
    _ record: PeerRecord, from peer: NodeID, greeting: PeerGreeting, term: UInt64, lastIndex: UInt64
  ) -> AbstentionReason? {
    let isFirst = reportedPeers.insert(peer).inserted
    self.knownTerm = max(self.knownTerm, record.term)
    // The limit keeps a higher boot number possible.
    knownBoot = max(knownBoot, min(record.boot, 1 << 62))
    if record.isContested { return .contested }
    // A unanimous election happened since: it settled earlier losses.
    guard record.term + Machine.unanimousTermIncrement / 2 > term else { return nil }
    let acknowledged = max(record.committed, record.term == term ? record.acknowledged : 0)
    let isOlder =
      isFirst && record.nonce != greeting.nonce && record.boot >= greeting.boot
      && record.boot > refetchedBoot
    guard isOlder || record.term > term || acknowledged > lastIndex else { return nil }
    return .lost(acknowledged: acknowledged)
  }
}

/// What this node remembers of its peers.
struct PeerRecords: Sendable {
  private var records: [NodeID: PeerRecord]
  /// What was known of each peer before its current start. The peer is told this on every new link.
  private var recordsBeforeStart: [NodeID: PeerRecord] = [:]
  /// The newest abstention epoch that each peer sent (see `Message`).
  private var abstentionEpochs: [NodeID: UInt32] = [:]
  /// Peers that have restarted and sent a greeting, but no record yet.
  private var restartedPeers: Set<NodeID> = []
  /// The newest event schema that each peer reads, as its last greeting said. Never stored.
  private(set) var formats: [NodeID: UInt32] = [:]
  /// Whether a change is worth storing.
  private(set) var isChanged = false

  init(_ stored: [PeerRecord]) {
    records = Dictionary(stored.map { ($0.node, $0) }, uniquingKeysWith: { _, last in last })
  }

  /// All records, ordered by node id.
  var all: [PeerRecord] { records.values.sorted { $0.node < $1.node } }

  /// Records a peer's greeting.
  /// - Returns: What to tell the peer about itself.
  mutating func recordGreeting(of peer: NodeID, _ greeting: PeerGreeting) -> PeerRecord {
    formats[peer] = greeting.format
    var record = records[peer] ?? PeerRecord(node: peer)
    let previous = recordsBeforeStart[peer]?.nonce
    if record.nonce != greeting.nonce {
      if previous == greeting.nonce, greeting.nonce != 0 {
        // The previous start is running as well.
        record.isContested = true
      } else {
        if greeting.boot > record.boot { record.isContested = false }
        recordsBeforeStart[peer] = record
      }
      record.nonce = greeting.nonce
      record.boot = max(record.boot, greeting.boot)
      restartedPeers.insert(peer)
      records[peer] = record
      isChanged = true
    }
    guard var reply = recordsBeforeStart[peer] else { return record }
    reply.term = record.term
    reply.acknowledged = record.acknowledged
    reply.committed = record.committed
    reply.isContested = record.isContested
    return reply
  }

  /// Notes a peer's first message on a new link: none from an earlier start can follow.
  mutating func confirmStart(of peer: NodeID) {
    if restartedPeers.remove(peer) != nil { abstentionEpochs[peer] = nil }
  }

  /// Returns whether the peer has since started or stopped abstaining, which voids the message.
  /// Append jobs can release such messages late, and networks reorder them.
  mutating func isOutdated(_ epoch: UInt32, of peer: NodeID) -> Bool {
    let newest = abstentionEpochs[peer] ?? 0
    if epoch > newest { abstentionEpochs[peer] = epoch }
    return epoch < newest
  }

  /// Records that a peer was durably in `term` and has acknowledged an entry of its leader.
  mutating func update(_ peer: NodeID, term: UInt64, acknowledged: UInt64 = 0) {
    var record = records[peer] ?? PeerRecord(node: peer)
    guard (term, acknowledged) > (record.term, record.acknowledged) else { return }
    if term > record.term { isChanged = true }
    record.term = term
    record.acknowledged = acknowledged
    records[peer] = record
  }

  /// Records that a peer has acknowledged an entry that is committed.
  mutating func update(_ peer: NodeID, committed: UInt64) {
    var record = records[peer] ?? PeerRecord(node: peer)
    guard committed > record.committed else { return }
    record.committed = committed
    records[peer] = record
  }

  mutating func forget(_ peer: NodeID) {
    records[peer] = nil
    recordsBeforeStart[peer] = nil
    abstentionEpochs[peer] = nil
    restartedPeers.remove(peer)
    formats[peer] = nil
  }

  mutating func stored() { isChanged = false }
}
