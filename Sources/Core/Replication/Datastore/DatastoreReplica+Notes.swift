// Sends and receives notes, and finds out from them whether this node forgot a promise.
//
// A node cannot know that its files are an old copy. So the members remember what each has
// acknowledged, and tell one another. A node that hears of a promise which it does not keep
// abstains (`DatastoreAbstention`).
//
// Two rules protect the time before it has heard that. After a start, it takes part in no election
// until all members have sent a note, or two election timeouts have passed. And it never helps to
// elect a node that lacks an entry which any member has applied. That costs nothing: unless a disk
// forgot something, such a node could not win anyway.

import Basics
import Raft

/// What this node knows from the notes of its peers, and which notes it owes them.
struct DatastorePeers: Sendable {
  /// What the members promised, as `DatastoreNote.promises` has it.
  var promises: [PeerID: LogRank]
  /// No promise that this start knows of itself is newer.
  var ownPromise: LogRank
  /// The promise of each append job that is not durable yet.
  var pendingPromises: [LogRank] = []
  /// The newest entry that a peer has applied.
  var committed = LogRank()
  /// Until when this node waits for notes after its start; nil once the wait is over.
  var waitEnd: Instant?
  /// Nodes to wait for as well, which neither the log nor the roles may have yet.
  var awaited: [PeerID] = []
  /// Peers that have sent a note since this node started.
  var heard: Set<PeerID> = []
  /// Peers that have sent something since their link last closed.
  var connected: Set<PeerID> = []
  var unfitDisks: Set<PeerID> = []
  /// Peers that get a note at once.
  var due: Set<PeerID> = []
  var nextNotes: Instant = .zero
}

extension DatastoreReplica {
  /// What to store with a flush: the position, and what the members promised.
  package var storedPosition: DatastorePosition {
    var stored = position
    stored.promises = peers.promises.filter { position.configuration.contains($0.key) }
    return stored
  }

  /// Identifies this start in notes.
  var start: UInt64 { nonce | 1 }
  private var lastRank: LogRank { LogRank(term: raft.lastTerm, index: raft.lastIndex) }

  /// The other members. An old copy of the log may lack some that the roles have.
  private var otherMembers: Set<PeerID> {
    let assigned = roles.map { $0.voters + $0.learners } ?? []
    return Set(raft.configuration.members + assigned + peers.awaited).subtracting([node])
  }

  // MARK: Sending

  /// Sends the notes that are due. A follower sends them to its leader alone.
  mutating func sendNotes() {
    if now >= peers.nextNotes {
      let interval = peers.waitEnd == nil ? electionTimeout : electionTimeout / 10
      peers.nextNotes = now.nextMultiple(of: interval)
      if let leader = raft.leader, leader != node {
        peers.due.insert(leader)
      } else {
        peers.due.formUnion(otherMembers)
      }
    }
    guard !peers.due.isEmpty else { return }
    if let own = raft.progress(of: node) { promise(LogRank(term: raft.term, index: own.match)) }
    for peer in peers.due.sorted() {
      var note = DatastoreNote(
        start: start, wantsAnswer: !peers.heard.contains(peer), isDiskUnfit: isDiskUnfit,
        promises: peers.promises, applied: appliedObjects)
      addVerdict(on: peer, to: &note)
      effects.notes.append((peer, note))
    }
    peers.due = []
  }

  /// Records what this node promises with messages that leave once a job is durable.
  mutating func notePromises(in job: AppendJob) {
    let place = job.released.lazy.compactMap(\.promise).max() ?? LogRank()
    peers.ownPromise = max(peers.ownPromise, place)
    peers.pendingPromises.append(place)
  }

  /// The oldest job is durable. If notes had its promise earlier, a crash would look like a loss.
  mutating func confirmPromise() {
    if !peers.pendingPromises.isEmpty { promise(peers.pendingPromises.removeFirst()) }
  }

  private mutating func promise(_ place: LogRank) {
    peers.ownPromise = max(peers.ownPromise, place)
    peers.promises.raise(node, to: place)
  }

  // MARK: Receiving

  /// Notes what a peer's message promises.
  /// - Returns: Whether the Raft core may see it.
  mutating func admits(_ message: Message) -> Bool {
    // A forwarded request has no term, and may have come through another node.
    if message.term > 0 || message.to == raft.leader { noteContact(message.from) }
    guard comparison.differing[message.from] == nil else { return false }
    if let place = message.promise { peers.promises.raise(message.from, to: place) }
    switch message.body {
    case .vote(let vote):
      let candidate = LogRank(term: vote.lastTerm, index: vote.lastIndex)
      // The core itself rejects a candidate whose log is older than the one here.
      return peers.waitEnd == nil && (candidate >= peers.committed || candidate < lastRank)
    case .voteResponse(let response): return response.rejected || lastRank >= peers.committed
    default: return true
    }
  }

  private mutating func noteContact(_ peer: PeerID) {
    if peers.connected.insert(peer).inserted { peers.due.insert(peer) }
  }

  mutating func receive(_ note: DatastoreNote, from peer: PeerID) {
    noteContact(peer)
    peers.heard.insert(peer)
    if note.wantsAnswer { peers.due.insert(peer) }
    if note.isDiskUnfit { peers.unfitDisks.insert(peer) } else { peers.unfitDisks.remove(peer) }
    compare(note, of: peer)
    // What it knows belongs to another history.
    guard comparison.differing[peer] == nil else { return }
    peers.committed = max(peers.committed, note.applied.place)
    for (member, place) in note.promises where member != node && raft.configuration.contains(member)
    {
      peers.promises.raise(member, to: place)
    }
    // Nothing is committed without the only voter.
    let isOnlyVoter = raft.configuration.voters == [node] && !raft.configuration.isJoint
    if isOnlyVoter, note.applied.place > lastRank { admitLoss(of: note.applied.place) }
    if let place = note.promises[node], place > peers.ownPromise { admitLoss(of: place) }
  }

  /// This node's log lacks what it had once.
  private mutating func admitLoss(of place: LogRank) {
    peers.ownPromise = max(peers.ownPromise, place)
    if abstention.abstainingSince == nil {
      effects.hasForgotten = true
      abstention.hasForgotten = true
    }
    startAbstaining()
    stepRaft(.adoptTerm(place.term))
  }

  /// Ends the wait after a start, if there is a leader or nobody is left to wait for.
  mutating func endWaitForNotes() {
    guard let end = peers.waitEnd,
      now >= end || raft.leader != nil || otherMembers.isSubset(of: peers.heard)
    else { return }
    peers.waitEnd = nil
    peers.awaited = []
    if raft.leader == nil, raft.configuration.voters == [node] { stepRaft(.campaign) }
  }
}

extension Message {
  /// What its sender has on its disk if it sends this; nil if it promises nothing.
  fileprivate var promise: LogRank? {
    switch body {
    case .appendResponse(let response) where !response.rejected:
      LogRank(term: term, index: response.index)
    case .voteResponse(let response) where !response.rejected && !response.isPreVote:
      LogRank(term: term, index: 0)
    default: nil
    }
  }
}
