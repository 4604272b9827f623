// A node whose disk is an old copy, or lost the datastore's files, may have forgotten votes and
// acknowledgements. It abstains: it follows the leader and receives the data, but no majority
// counts it.
//
// Peers find old copies, because they remember what this node promised: in this group
// (`DatastorePeers`), and in the membership (`AmnesiaCheck`). This node counts again once the
// membership trusts its disk, it has applied everything up to a read index that others confirmed,
// and every election in which it may have voted is over. If too many nodes abstain for a majority,
// a unanimous election makes a leader. It never makes one of a node without objects: where all
// nodes lost theirs, an operator has to say what happens.

import Basics
import Membership
package import Projections
import Raft

/// Why and since when this node abstains, and who else does.
struct DatastoreAbstention: Sendable {
  /// Whether the membership trusts this node's disk.
  var isTrusted = true
  /// Whether this node's files were damaged or lost, and it has not fetched everything again.
  var hasLostObjects = false
  /// Whether peers told it that its files are an old copy, and it has not caught up since.
  var hasForgotten = false
  /// Since when this node abstains; nil if it does not.
  var abstainingSince: Instant?
  var nextCheck: Instant = .zero
  /// Peers whose last message said that they abstain.
  var abstainingPeers: Set<PeerID> = []
  /// Since when no leader is known.
  var leaderlessSince: Instant?
  var nextElection: Instant = .zero
  /// Whether the last election that this node asked for was unanimous.
  var wasUnanimous = false
}

extension DatastoreReplica {
  /// The caller of this node's own reads.
  static let ownCaller: Caller = 0

  /// What `muster recover` needs to know of this node. A full disk has advice of its own.
  package var part: DatastorePart {
    let hangs = hangingTime != nil && !isDiskFull
    var part = DatastorePart(isBroken: hangs || isDiskTooSlow && leader == nil)
    part.abstains = raft.abstains
    part.hasLeader = leader != nil
    part.index = position.index
    let groups = [raft.configuration.voters, raft.configuration.outgoing].filter { !$0.isEmpty }
    part.voterGroups = groups.map { $0.map { NodeID($0).description } }
    return part
  }

  /// Records whether the membership trusts this node's disk. A node that is not trusted abstains.
  mutating func trust(_ isTrusted: Bool) {
    abstention.isTrusted = isTrusted
    abstention.nextCheck = now
    if !isTrusted { startAbstaining() }
  }

  mutating func startAbstaining() {
    guard abstention.abstainingSince == nil else { return }
    abstention.abstainingSince = now
    stepRaft(.abstain(true))
  }

  mutating func noteAbstention(of message: Message) {
    // A forwarded request has no term, and tells nothing about its first sender.
    guard message.term > 0 else { return }
    if message.abstains {
      abstention.abstainingPeers.insert(message.from)
    } else {
      abstention.abstainingPeers.remove(message.from)
    }
  }

  /// Looks at intervals whether this node can count again, or must help to make a leader.
  mutating func checkTrust() {
    if raft.leader != nil {
      abstention.leaderlessSince = nil
    } else if abstention.leaderlessSince == nil {
      abstention.leaderlessSince = now
      abstention.wasUnanimous = false
      abstention.nextElection = now + electionTimeout * 2
    }
    if abstention.leaderlessSince != nil, now >= abstention.nextElection {
      // Each attempt restarts Raft's timer. With a fixed delay, the nodes would stay in step.
      var random = SplitMix64(seed: nonce &+ now.nanoseconds)
      let jitter = Duration.nanoseconds(random.next() % electionTimeout.nanoseconds)
      abstention.nextElection = now + electionTimeout + jitter
      holdElection()
    }
    guard abstention.abstainingSince != nil, abstention.isTrusted else { return }
    if raft.hasLogOfUnanimousLeader || isLeader { return endAbstention() }
    guard now >= abstention.nextCheck, raft.leader != nil else { return }
    abstention.nextCheck = now + electionTimeout
    reads.add(.init(caller: Self.ownCaller, deadline: now + Self.timeLimit))
  }

  /// Asks for a unanimous election if this node or a peer abstains.
  private mutating func holdElection() {
    let abstains = abstention.abstainingSince != nil
    // The log of a node that abstains may be so old that it lacks current members.
    let members = abstains ? roles.map { $0.voters + $0.learners } ?? [] : []
    if abstains, raft.lastIndex == 0 {
      // Nobody can grant this vote. But it tells nodes that have a log to hold the election.
      let vote = Message.Vote(isPreVote: true, lastIndex: 0, lastTerm: 0, isTransfer: true)
      for peer in members where peer != node {
        effects.messages.append(raft.ownMessage(.vote(vote), to: peer, term: raft.term + 1))
      }
    }
    guard !hasLostEverything, abstains || !abstention.abstainingPeers.isEmpty else { return }
    // A member that is down fails every unanimous election, while a majority may need none.
    let triesMajority = abstention.wasUnanimous && !abstains && raft.configuration.isVoter(node)
    abstention.wasUnanimous = !triesMajority
    stepRaft(
      triesMajority ? .campaign : .campaignUnanimously(missing: removedMembers, others: members))
  }

  /// The members that leave the cluster, or that an operator has removed. An election does not wait
  /// for them, unless the others are no majority.
  private var removedMembers: [PeerID] {
    guard let roles, roles.index >= position.rolesIndex else { return [] }
    let removed = raft.possibleMembers.filter {
      !roles.voters.contains($0) && !roles.learners.contains($0)
    }
    if Quorum.vote(raft.configuration, votes: { !removed.contains($0) }) == .won { return removed }
    return removed.filter { !peers.connected.contains($0) }
  }

  /// Whether this node lost its objects, and has received none since.
  private var hasLostEverything: Bool { abstention.hasLostObjects && raft.lastIndex == 0 }

  /// Whether a peer without any entry asks for the vote of a node that has lost its own. If all
  /// nodes lost theirs, none may lead as if there never were any.
  func mustIgnore(_ message: Message) -> Bool {
    guard hasLostEverything, case .vote(let vote) = message.body else { return false }
    return vote.lastIndex == 0
  }

  /// Everything up to a read index that others confirmed is applied here.
  mutating func hasCaughtUp() {
    // Votes count for two election timeouts at most; after that, a forgotten vote has no effect.
    guard let since = abstention.abstainingSince, abstention.isTrusted,
      now >= since + electionTimeout * 2
    else { return }
    endAbstention()
  }

  private mutating func endAbstention() {
    abstention.abstainingSince = nil
    abstention.hasLostObjects = false
    abstention.hasForgotten = false
    stepRaft(.abstain(false))
  }
}
