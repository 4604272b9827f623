// Detects amnesia, and ends it once this node has caught up.

import Basics
import Membership
import Raft

extension Replica {
  /// The caller id for this node's own requests; hosts never draw it.
  static let ownCaller: Caller = 0

  /// The highest index that this node or a peer is known to have acknowledged.
  package var highestKnownIndex: UInt64 {
    peerRecords.all.reduce(amnesiaCheck.acknowledged ?? 0) {
      max($0, $1.acknowledged, $1.committed)
    }
  }

  /// A link to a peer opened: sends it this node's record of it.
  mutating func greeted(_ peer: NodeID, _ greeting: PeerGreeting) {
    let record = peerRecords.recordGreeting(of: peer, greeting)
    effects.frames.append(.init(to: peer, frame: .peerRecord(record)))
    if isLeader { roleReconciler.arrivals.insert(peer) }
    datastores.peers[peer] = nil
  }

  /// Checks a peer's record of this node against the log here.
  mutating func receiveRecord(_ record: PeerRecord, from peer: NodeID) {
    guard record.node == options.node else { return }
    let reason = amnesiaCheck.check(
      record, from: peer, greeting: options.greeting, term: raft.term, lastIndex: raft.lastIndex)
    if let reason {
      startAbstaining(reason)
      stepRaft(.adoptTerm(amnesiaCheck.knownTerm))
    }
    stopAwaitingPeerRecords(heard: peer)
  }

  /// Makes this node abstain, because it may have forgotten promises.
  mutating func startAbstaining(_ reason: AmnesiaCheck.AbstentionReason) {
    let before = amnesiaCheck.abstentionReason
    let isNew = before == nil
    amnesiaCheck.abstain(reason, at: now.monotonic)
    stepRaft(.abstain(true))
    if isNew || before != .contested, amnesiaCheck.abstentionReason == .contested {
      effects.abstentionMessage =
        "another agent runs with this node's identity, as after copying a disk, so neither of them "
        + "votes. Stop one of them, move its data dir aside, reboot its machine, and restart the "
        + "other agent"
    } else if isNew {
      let why =
        raft.lastIndex == 0
        ? "this node starts with an empty log, but had acknowledged events before"
        : "this node lacks events that it had acknowledged, as after restoring an old copy of its "
          + "disk"
      effects.abstentionMessage = why + ": it does not vote until it has fetched them again"
    }
    guard isNew, case .lost(let acknowledged)? = amnesiaCheck.abstentionReason else { return }
    submitOwnRequest(
      .loseReplica(
        ReplicaLost(
          node: options.node, acknowledged: max(acknowledged, raft.lastIndex),
          found: raft.lastIndex, boot: options.greeting.boot)), 1)
  }

  /// Updates a peer's record with what its message promises.
  mutating func updatePeerRecord(_ message: Message) {
    guard !message.abstains else { return }
    let peer = NodeID(message.from)
    // What a sole voter reports as committed is on its disk.
    if raft.configuration.voters == [message.from], !raft.configuration.isJoint {
      switch message.body {
      case .append(let append): peerRecords.update(peer, committed: append.commit)
      case .heartbeat(let heartbeat): peerRecords.update(peer, committed: heartbeat.commit)
      default: break
      }
    }
    switch message.body {
    case .appendResponse(let response) where !response.rejected:
      peerRecords.update(peer, term: message.term, acknowledged: response.index)
    case .appendResponse, .append, .heartbeat:
      peerRecords.update(peer, term: message.term)
    case .voteResponse(let response) where !response.isPreVote:
      peerRecords.update(peer, term: message.term)
    default: break
    }
  }

  /// While abstaining, asks at intervals for a read index that others confirm. Afterwards, repeats
  /// the request to record the recovery until it is in the log.
  mutating func checkAmnesia() {
    guard now.monotonic >= amnesiaCheck.nextCheck else { return }
    amnesiaCheck.nextCheck = now.monotonic + options.electionTimeout
    switch amnesiaCheck.abstentionReason {
    case .lost: if raft.leader != nil { startCatchUpCheck() }
    case nil where cluster.node(options.node)?.replicaLostSince != nil:
      // Also if a request waits: its frame may have been dropped.
      submitOwnRequest(
        .refetchReplica(ReplicaRefetched(node: options.node, index: cluster.lastIndex)), 2)
    case nil, .contested: amnesiaCheck.nextCheck = .distantFuture
    }
  }

  /// Ends the amnesia if possible: everything up to `index`, which a leader has confirmed since it
  /// began, is applied here.
  mutating func endAmnesiaIfCaughtUp(at index: UInt64) {
    guard case .lost(let acknowledged) = amnesiaCheck.abstentionReason else { return }
    // Votes count for two election timeouts at most; after that, a forgotten vote has no effect.
    guard now.monotonic >= amnesiaCheck.abstainingSince + options.electionTimeout * 2,
      raft.term >= amnesiaCheck.knownTerm, raft.lastIndex >= acknowledged
    else { return }
    endAmnesia(at: index)
  }

  /// Ends the amnesia if a unanimous election made the leader, and its log up to then is here.
  mutating func endAmnesiaAfterUnanimousElection() {
    guard case .lost = amnesiaCheck.abstentionReason, raft.hasLogOfUnanimousLeader else { return }
    endAmnesia(at: cluster.lastIndex)
  }

  private mutating func endAmnesia(at index: UInt64) {
    amnesiaCheck.endAbstention()
    stepRaft(.abstain(false))
    effects.hasRefetched = true
    effects.knownBoot = amnesiaCheck.knownBoot
    submitOwnRequest(.refetchReplica(ReplicaRefetched(node: options.node, index: index)), 2)
  }

  /// Submits a request about this node itself, and retries it until it is recorded.
  private mutating func submitOwnRequest(_ command: Command, _ number: UInt64) {
    let id = CommandID(at: time, random: (options.raft.seed, options.raft.seed &+ number))
    let caller = Self.ownCaller
    if requests.local[caller] != nil { requests.drop(caller) }
    requests.add(
      caller, Request(id: id, command: command, actor: options.name, origin: options.node),
      deadline: Instant(nanoseconds: .max / 2))
  }

  /// Hands out the peer records to be stored, if they changed enough.
  mutating func storePeerRecords() {
    let isDue = now.monotonic >= peerRecordsStoredAt + .seconds(10)
    guard peerRecords.isChanged || amnesiaCheck.isChanged || isDue else { return }
    for record in peerRecords.all where cluster.isFormed && cluster.node(record.node) == nil {
      if cluster.departed(record.node) != nil { peerRecords.forget(record.node) }
    }
    peerRecordsStoredAt = now.monotonic
    peerRecords.stored()
    amnesiaCheck.stored()
    effects.peerRecords =
      peerRecords.all + [amnesiaCheck.lossRecord(for: options.node)].compactMap(\.self)
  }
}
