// Unanimous elections, for when too many nodes abstain for an election by majority.

import Basics
import Membership
package import Projections
import Raft

/// What a node without a leader knows of the nodes that could elect one.
struct UnanimousElection: Sendable {
  /// When contact to a leader was lost; nil while there is contact.
  fileprivate(set) var leaderlessSince: Instant?
  /// When to ask for a unanimous election next.
  fileprivate(set) var nextAttempt: Instant = .distantFuture
  /// Peers whose last message said that they abstain.
  fileprivate(set) var abstaining: Set<NodeID> = []
  /// Peers that sent a message since the last attempt.
  fileprivate var responsivePeers: Set<NodeID> = []
  /// Peers that sent no message between the last two attempts.
  fileprivate(set) var unresponsivePeers: Set<NodeID> = []
  /// When an operator accepts the loss of what only the missing nodes have.
  fileprivate var lossAccepted: Range<Instant> = .zero ..< .zero
  fileprivate var drawnDelays: UInt64 = 0

  /// The peers whose records of this node a sole voter still awaits, and until when.
  fileprivate(set) var awaitedPeers: Set<NodeID> = []
  fileprivate(set) var waitDeadline: Instant = .distantFuture

  /// When the replica must run next.
  var deadline: Instant { min(nextAttempt, waitDeadline) }
}

extension Replica {
  /// Makes a sole voter wait for what its peers remember of it before it leads.
  ///
  /// It needs no votes, so peers could not warn it in time that its disk is an old copy. If it
  /// knows no peers it waits less: some may have joined after the copy was made.
  mutating func awaitPeerRecords() {
    // Unapplied entries at the end of the log may have added nodes.
    let others = Set(raft.possibleMembers.map { NodeID($0) }).union(cluster.controlPlane.map(\.id))
      .subtracting([options.node])
    // A cluster that never had a leader has no other members.
    guard isOnlyVoter, raft.lastIndex > 1, amnesiaCheck.abstentionReason == nil else { return }
    let timeout = options.electionTimeout
    unanimousElection.awaitedPeers = others
    unanimousElection.waitDeadline = now.monotonic + (others.isEmpty ? timeout / 2 : timeout * 3)
    stepRaft(.abstain(true))
  }

  /// Ends the wait if all awaited records have arrived, or if time is up.
  mutating func stopAwaitingPeerRecords(heard peer: NodeID? = nil) {
    guard unanimousElection.waitDeadline < .distantFuture else { return }
    if let peer { unanimousElection.awaitedPeers.remove(peer) }
    guard
      peer != nil && unanimousElection.awaitedPeers.isEmpty
        || now.monotonic >= unanimousElection.waitDeadline
        || amnesiaCheck.abstentionReason != nil
    else { return }
    unanimousElection.awaitedPeers = []
    unanimousElection.waitDeadline = .distantFuture
    guard amnesiaCheck.abstentionReason == nil else { return }
    stepRaft(.abstain(false))
    if raft.leader == nil { stepRaft(.campaign) }
  }

  /// Notes whether a peer abstains, and filters its message.
  /// - Returns: the message for the Raft core; nil to drop it.
  mutating func screen(_ message: Message) -> Message? {
    let peer = NodeID(message.from)
    unanimousElection.responsivePeers.insert(peer)
    if message.abstains {
      unanimousElection.abstaining.insert(peer)
    } else {
      unanimousElection.abstaining.remove(peer)
    }
    switch message.body {
    case .timeoutNow where message.abstains:
      startAcceptingLoss()
      return nil
    case .vote(var vote) where vote.isPreVote && vote.isTransfer && !raft.hasLeaderContact:
      // With an empty log here, the Raft core would grant this vote whatever the candidate lacks.
      if raft.lastIndex == 0,
        !amnesiaCheck.isCovered(byLogEndingAt: vote.lastIndex, term: vote.lastTerm)
      {
        return nil
      }
      if (vote.lastTerm, vote.lastIndex) < (raft.lastTerm, raft.lastIndex) {
        // The candidate lacks entries that are here, so this node will soon ask itself.
        unanimousElection.nextAttempt = min(
          unanimousElection.nextAttempt,
          now.monotonic + randomDelay(below: options.electionTimeout / 4))
      }
      guard !amnesiaCheck.isCovered(byLogEndingAt: vote.lastIndex, term: vote.lastTerm) else {
        return message
      }
      // With an empty log the candidate is rejected.
      vote.lastIndex = 0
      vote.lastTerm = 0
      var message = message
      message.body = .vote(vote)
      return message
    default: return message
    }
  }

  /// Asks for a unanimous election at intervals, while there is no leader and a node abstains.
  mutating func requestUnanimousElection() {
    stopAwaitingPeerRecords()
    let timeout = options.electionTimeout
    guard !raft.hasLeaderContact else {
      unanimousElection.leaderlessSince = nil
      unanimousElection.nextAttempt = .distantFuture
      // A leader that has committed nothing may yet fall to a rival with an older log.
      if cluster.term == raft.term { unanimousElection.lossAccepted = .zero ..< .zero }
      return
    }
    if unanimousElection.leaderlessSince == nil {
      unanimousElection.leaderlessSince = now.monotonic
      unanimousElection.nextAttempt = now.monotonic + timeout * 2 + randomDelay(below: timeout / 2)
    }
    guard now.monotonic >= unanimousElection.nextAttempt else { return }
    unanimousElection.nextAttempt = now.monotonic + timeout + randomDelay(below: timeout)
    guard amnesiaCheck.abstentionReason != nil || !unanimousElection.abstaining.isEmpty,
      amnesiaCheck.abstentionReason != .contested,
      unanimousElection.waitDeadline == .distantFuture
    else { return }
    unanimousElection.unresponsivePeers = Set(raft.possibleMembers.map { NodeID($0) })
      .subtracting(unanimousElection.responsivePeers).subtracting([options.node])
    unanimousElection.responsivePeers = []
    var excluded: [PeerID] = []
    if unanimousElection.lossAccepted.contains(now.monotonic) {
      excluded =
        unanimousElection.unresponsivePeers.map(\.rawValue).sorted()
        + [raft.contradictedBy].compactMap(\.self)
    }
    if amnesiaCheck.isCovered(byLogEndingAt: raft.lastIndex, term: raft.lastTerm) {
      return stepRaft(.campaignUnanimously(missing: excluded))
    }
    // This node must not lead without its lost entries. A request with an empty log makes nodes
    // that have them ask instead.
    broadcast(
      .vote(Message.Vote(isPreVote: true, lastIndex: 0, lastTerm: 0, isTransfer: true)))
  }

  private mutating func broadcast(_ body: Message.Body) {
    // Peers that remember this node may have joined after its log ends.
    let peers = amnesiaCheck.reportedPeers.union(raft.possibleMembers.map { NodeID($0) })
    for peer in peers.map(\.rawValue).sorted() where peer != options.node.rawValue {
      var message = raft.ownMessage(body, to: peer, term: raft.term + 1)
      message.abstains = true
      effects.frames.append(.init(to: NodeID(peer), frame: .raft(message)))
    }
  }

  private mutating func randomDelay(below bound: Duration) -> Duration {
    unanimousElection.drawnDelays += 1
    var generator = SplitMix64(seed: options.raft.seed &+ unanimousElection.drawnDelays)
    return .nanoseconds(generator.next() % max(1, bound.nanoseconds))
  }

  /// Goes on without what only the missing nodes have, as an operator decided, and tells all peers.
  mutating func acceptLoss() {
    guard !raft.hasLeaderContact else { return }
    broadcast(.timeoutNow)
    startAcceptingLoss()
  }

  private mutating func startAcceptingLoss() {
    amnesiaCheck.acceptLoss()
    // One more attempt includes all nodes, since some may just be slow.
    let timeout = options.electionTimeout
    unanimousElection.lossAccepted = now.monotonic + timeout..<now.monotonic + timeout * 30
    unanimousElection.nextAttempt = now.monotonic + randomDelay(below: timeout / 2)
  }

  /// Why there is no leader although a majority of the voters is reachable. Nil if that is not so,
  /// or has lasted less than four election timeouts.
  package var stalledElection: StalledElection? {
    let configuration = raft.configuration
    let abstaining = unanimousElection.abstaining.union(
      amnesiaCheck.abstentionReason == nil ? [] : [options.node]
    )
    .filter { configuration.isVoter($0.rawValue) }.sorted()
    guard let since = unanimousElection.leaderlessSince, !raft.hasLeaderContact,
      !abstaining.isEmpty,
      now.monotonic >= since + options.electionTimeout * 4,
      Quorum.vote(
        configuration, votes: { !unanimousElection.unresponsivePeers.contains(NodeID($0)) }) == .won
    else { return nil }
    return StalledElection(
      abstaining: abstaining, missing: unanimousElection.unresponsivePeers.sorted(),
      contradicting: raft.contradictedBy.map { NodeID($0) },
      lostIndex: amnesiaCheck.isCovered(byLogEndingAt: raft.lastIndex, term: raft.lastTerm)
        ? nil : amnesiaCheck.acknowledged,
      hasDuplicateAgent: amnesiaCheck.abstentionReason == .contested)
  }
}
