import Simulator

@testable import Membership
@testable import Raft
@testable import Replication

/// Bugs inside the core and the replica, injected from outside, because the product has no switches
/// for them.
enum CoreBugs {
  /// Changes a replica after every input.
  static func after(
    _ change: @escaping @Sendable (ReplicaInput, inout Replica) -> Void
  ) -> FaultInjection {
    var tamper = FaultInjection()
    tamper.after = change
    return tamper
  }

  /// Changes a leader's state after every input.
  static func leading(
    _ change: @escaping @Sendable (inout Machine, Raft.LeaderState) -> Void
  ) -> FaultInjection {
    after { _, replica in
      guard case .leader(let box) = replica.raft.roleState else { return }
      change(&replica.raft, box.state)
    }
  }

  /// Changes a message before it is received. The closure returns false to drop it.
  static func hearing(
    _ change: @escaping @Sendable (inout Message, inout Machine) -> Bool
  ) -> FaultInjection {
    var tamper = FaultInjection()
    tamper.before = { input, replica in
      guard case .frame(let from, .raft(var message)) = input else { return input }
      return change(&message, &replica.raft) ? .frame(from: from, .raft(message)) : nil
    }
    return tamper
  }

  /// Changes a follower after it has accepted an append.
  static func accepting(
    _ change: @escaping @Sendable (Message.Append, inout Machine) -> Void
  ) -> FaultInjection {
    after { input, replica in
      guard case .frame(_, .raft(let message)) = input, case .append(let append) = message.body,
        message.term == replica.raft.term, replica.raft.role == .follower,
        replica.raft.log.matches(append.previousIndex, append.previousTerm)
      else { return }
      change(append, &replica.raft)
    }
  }

  /// Changes a leader's progress after an append response.
  static func answered(
    _ change: @escaping @Sendable (Message.AppendResponse, inout TrackedMember) -> Void
  ) -> FaultInjection {
    after { input, replica in
      guard case .frame(_, .raft(let message)) = input, message.term == replica.raft.term,
        case .appendResponse(let response) = message.body
      else { return }
      replica.raft.roleState.withLeader { state in
        guard let slot = state.group.slot(of: message.from) else { return }
        change(response, &state.group.members[slot])
      }
    }
  }

  // MARK: Replication

  static let countsOlderTerms = leading { raft, leadership in
    let index = Quorum.committed(raft.configuration) { leadership.group[$0]?.match }
    raft.log.commit(to: index)
  }

  static let beatsCommitUnverified: FaultInjection = {
    var tamper = FaultInjection()
    tamper.effects = { effects, replica in
      for place in effects.frames.indices {
        guard case .raft(var message) = effects.frames[place].frame,
          case .heartbeat(var heartbeat) = message.body
        else { continue }
        heartbeat.commit = replica.raft.commitIndex
        message.body = .heartbeat(heartbeat)
        effects.frames[place].frame = .raft(message)
      }
    }
    return tamper
  }()

  static let stepsBackBelowMatch = answered { response, progress in
    guard response.rejected, response.index <= progress.match else { return }
    progress.next = max(1, min(response.index, response.hint + 1))
  }

  static let matchFalls = answered { response, progress in
    guard !response.rejected, response.index > 0, response.index < progress.match else { return }
    progress.match = response.index
  }

  static let duplicatesTruncate = accepting { append, raft in
    guard let first = append.entries.first, let last = append.entries.last,
      first.index > raft.log.committed, last.index < raft.log.lastIndex
    else { return }
    raft.log.replace(from: append.entries[...])
  }

  static let ignoresPrevious = hearing { message, raft in
    if case .append(var append) = message.body, message.term >= raft.term,
      append.previousIndex >= raft.commitIndex, let own = raft.term(at: append.previousIndex)
    {
      append.previousTerm = own
      message.body = .append(append)
    }
    return true
  }

  static let learnersCommit = leading { raft, leadership in
    let matches = leadership.group.members.map(\.match).sorted()
    let index = matches[(matches.count - 1) / 2]
    if index > raft.log.committed, raft.log.matches(index, raft.term) {
      raft.log.commit(to: index)
    }
  }

  static let halfOfJointCommits = leading { raft, leadership in
    let half = Configuration(voters: raft.configuration.voters)
    let index = Quorum.committed(half) { leadership.group[$0]?.match }
    if index > raft.log.committed, raft.log.matches(index, raft.term) {
      raft.log.commit(to: index)
    }
  }

  static let tailHasNoEnd = leading { raft, _ in
    raft.roleState.withLeader { $0.uncommittedBytes = 0 }
  }

  /// Takes the acknowledgement of a replaced entry for that of its replacement.
  static let confusesAcks = after { input, replica in
    guard case .appended(let ack) = input, ack.term == replica.raft.term, ack.lastIndex > 0,
      let term = replica.raft.log.term(at: ack.lastIndex)
    else { return }
    replica.raft.log.markDurable(through: ack.lastIndex, term: term)
  }

  /// Counts nodes that abstain.
  static let countsAbstainers = leading { raft, leadership in
    let index = Quorum.committed(raft.configuration) { leadership.group[$0]?.match }
    guard index > raft.log.committed, raft.log.matches(index, raft.term) else { return }
    raft.log.commit(to: index)
  }

  static let appliesEarly: FaultInjection = {
    var tamper = FaultInjection()
    tamper.options = { $0.raft.asyncStorageWrites = false }
    return tamper
  }()

  // MARK: Elections

  static let votesTwice = hearing { message, raft in
    if case .vote(let vote) = message.body, !vote.isPreVote, message.term == raft.term,
      raft.role == .follower
    {
      raft.vote = 0
      raft.leader = nil
    }
    return true
  }

  static let ignoresLogs = hearing { message, _ in
    if case .vote(var vote) = message.body {
      vote.lastIndex = 1 << 60
      vote.lastTerm = message.term
      message.body = .vote(vote)
    }
    return true
  }

  static let countsPreVotes = hearing { message, raft in
    if case .voteResponse(let response) = message.body, response.isPreVote, !response.rejected,
      raft.role == .candidate
    {
      message.body = .voteResponse(.init(isPreVote: false))
    }
    return true
  }

  static let learnersKeepLeader: FaultInjection = {
    var tamper = FaultInjection()
    tamper.before = { input, replica in
      guard case .tick = input, case .leader(let box) = replica.raft.roleState else {
        return input
      }
      let leadership = box.state
      let active = leadership.group.members.count(where: \.isActive)
      if active * 2 > leadership.group.members.count {
        for place in leadership.group.members.indices {
          replica.raft.roleState.withLeader { $0.group.members[place].isActive = true }
        }
      }
      return input
    }
    return tamper
  }()

  static let campaignsUnapplied = after { input, replica in
    let raft = replica.raft
    guard case .tick = input, raft.role == .follower, raft.mayCampaign,
      raft.electionTimerStart == raft.now.monotonic, raft.commitIndex > raft.appliedIndex
    else { return }
    replica.raft.open(VoteTally(isPreVote: true))
  }

  static let twoChanges = leading { raft, _ in raft.roleState.withLeader { $0.changeBarrier = 0 } }

  // MARK: Reads and answers

  static let readsBeforeFirstCommit = leading { raft, _ in
    raft.roleState.withLeader { $0.admitWaitingReads(at: raft.log.committed, outbox: &raft.outbox) }
  }

  static let readsUnconfirmed = leading { raft, leadership in
    guard let context = leadership.reads.numbers.last else { return }
    for voter in raft.configuration.allVoters {
      raft.roleState.withLeader {
        $0.confirmReads(through: context, by: voter, outbox: &raft.outbox)
      }
    }
  }

  static let refusesAtOnce = after { _, replica in
    for (context, purposes) in replica.reads.unconfirmed {
      for case .refusal(let origin, let outcome, _) in purposes {
        replica.reads.confirmed.append((0, .refusal(origin, outcome, basis: 0)))
      }
      replica.reads.unconfirmed[context]?.removeAll {
        if case .refusal = $0 { true } else { false }
      }
    }
  }

  static let answersBeforeCommit: FaultInjection = {
    var tamper = FaultInjection()
    tamper.effects = { effects, replica in
      for (last, waiting) in replica.requests.waiting {
        for case (.local(let caller), let first) in waiting
        where replica.requests.local.removeValue(forKey: caller) != nil {
          effects.answers.append(
            .init(caller: caller, outcome: .committed(first: first, last: last)))
        }
      }
    }
    return tamper
  }()

  // MARK: Rules

  static let tokensWithoutCount = after { _, replica in
    for token in replica.tail?.tokens ?? [] where !token.redemptions.isEmpty {
      replica.tail?.tokensByID.update(token.id) { $0.redemptions = [] }
    }
  }

  static let forgetsCommands = after { _, replica in replica.tail?.recentCommands = RecentCommands()
  }

  static let foldsByOwnClock = after { _, replica in
    replica.cluster.lastTime = replica.now.wall
  }
}
