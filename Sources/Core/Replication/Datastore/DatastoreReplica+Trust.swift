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
  var abstainingSince: UInt64?
  var nextCheck: UInt64 = 0
  /// Peers whose last message said that they abstain.
  var abstainingPeers: Set<PeerID> = []
  /// Since when no leader is known.
  var leaderlessSince: UInt64?
  var nextElection: UInt64 = 0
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
    trust.isTrusted = isTrusted
    trust.nextCheck = now
    if !isTrusted { startAbstaining() }
  }

  mutating func startAbstaining() {
    guard trust.abstainingSince == nil else { return }
    trust.abstainingSince = now
    stepRaft(.abstain(true))
  }

  mutating func noteAbstention(of message: Message) {
    // A forwarded request has no term, and tells nothing about its first sender.
    guard message.term > 0 else { return }
    if message.abstains {
      trust.abstainingPeers.insert(message.from)
    } else {
      trust.abstainingPeers.remove(message.from)
    }
  }

  /// Looks at intervals whether this node can count again, or must help to make a leader.
  mutating func checkTrust() {
    if raft.leader != nil {
      trust.leaderlessSince = nil
    } else if trust.leaderlessSince == nil {
      trust.leaderlessSince = now
      trust.wasUnanimous = false
      trust.nextElection = now + 2 * electionTimeout
    }
    if trust.leaderlessSince != nil, now >= trust.nextElection {
      // Each attempt restarts Raft's timer. With a fixed delay, the nodes would stay in step.
      var random = SplitMix64(seed: nonce &+ now)
      trust.nextElection = now + electionTimeout + random.next() % electionTimeout
      holdElection()
    }
    guard trust.abstainingSince != nil, trust.isTrusted else { return }
    if raft.hasLogOfUnanimousLeader || isLeader { return endAbstention() }
    guard now >= trust.nextCheck, raft.leader != nil else { return }
    trust.nextCheck = now + electionTimeout
    reads.add(.init(caller: Self.ownCaller, deadline: now + Self.timeLimit))
  }

  /// Asks for a unanimous election if this node or a peer abstains.
  private mutating func holdElection() {
    let abstains = trust.abstainingSince != nil
    // The log of a node that abstains may be so old that it lacks current members.
    let members = abstains ? roles.map { $0.voters + $0.learners } ?? [] : []
    if abstains, raft.lastIndex == 0 {
      // Nobody can grant this vote. But it tells nodes that have a log to hold the election.
      let vote = Message.Vote(isPreVote: true, lastIndex: 0, lastTerm: 0, isTransfer: true)
      for peer in members where peer != node {
        effects.messages.append(raft.ownMessage(.vote(vote), to: peer, term: raft.term + 1))
      }
    }
    guard !hasLostEverything, abstains || !trust.abstainingPeers.isEmpty else { return }
    // A member that is down fails every unanimous election, while a majority may need none.
    let triesMajority = trust.wasUnanimous && !abstains && raft.configuration.isVoter(node)
    trust.wasUnanimous = !triesMajority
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
  private var hasLostEverything: Bool { trust.hasLostObjects && raft.lastIndex == 0 }

  /// Whether a peer without any entry asks for the vote of a node that has lost its own. If all
  /// nodes lost theirs, none may lead as if there never were any.
  func mustIgnore(_ message: Message) -> Bool {
    guard hasLostEverything, case .vote(let vote) = message.body else { return false }
    return vote.lastIndex == 0
  }

  /// Everything up to a read index that others confirmed is applied here.
  mutating func hasCaughtUp() {
    // Votes count for two election timeouts at most; after that, a forgotten vote has no effect.
    guard let since = trust.abstainingSince, trust.isTrusted, now >= since + 2 * electionTimeout
    else { return }
    endAbstention()
  }

  private mutating func endAbstention() {
    trust.abstainingSince = nil
    trust.hasLostObjects = false
    trust.hasForgotten = false
    stepRaft(.abstain(false))
  }
}
