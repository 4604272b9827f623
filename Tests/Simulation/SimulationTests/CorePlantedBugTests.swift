import Simulator
import Testing

@Suite struct CorePlantedBugTests {
  /// A bug, the worlds to search for it, and the invariants that it may break.
  struct Case: Sendable, CustomTestStringConvertible {
    var testDescription: String
    var faultInjection: FaultInjection
    /// The first and the last seed of the search.
    var from = 1
    var seeds: Int
    var seconds: UInt64
    var invariants: Set<Invariant>
    var shape: @Sendable (inout WorldOptions) -> Void = { _ in }

    func options(_ seed: UInt64) -> WorldOptions {
      var options = WorldOptions.violent(seed: seed, duration: seconds * second)
      options.maxMessageBytes = 1 << 20
      options.maxInflightMessages = 64
      options.maxUncommittedBytes = 16 << 20
      options.upkeep = false
      shape(&options)
      // The numbers of seeds were measured with slow elections.
      options.electsAtStart = false
      options.restoresMoreDisks = false
      return options
    }
  }

  @Sendable static func small(_ options: inout WorldOptions) { options.maxMessageBytes = 1 }
  @Sendable static func slow(_ options: inout WorldOptions) {
    options.delay = millisecond...600 * millisecond
  }
  /// A world whose only faults are those of its network.
  @Sendable static func split(_ options: inout WorldOptions) {
    let duration = options.duration
    options = WorldOptions(seed: options.seed)
    options.duration = duration
    options.requestInterval = 100 * millisecond
    options.damping = 2 * second
    options.faultIntervals[FaultKind.partition.rawValue] = 2 * second
  }
  @Sendable static func reading(_ options: inout WorldOptions) {
    options.readShare = 70
    options.requestInterval = 10 * millisecond
  }

  static let cases = [
    Case(
      testDescription: "commits an older term's entry by counting (figure 8)",
      faultInjection: CoreBugs.countsOlderTerms, seeds: 40, seconds: 10,
      invariants: [.ownTerm, .abstainersExcluded],
      shape: small),
    Case(
      testDescription: "heartbeats carry a commit beyond the match",
      faultInjection: CoreBugs.beatsCommitUnverified, from: 126, seeds: 300, seconds: 6,
      invariants: [.oneHistory],
      shape: small),
    Case(
      testDescription: "a stale rejection lowers next below match",
      faultInjection: CoreBugs.stepsBackBelowMatch,
      seeds: 40, seconds: 10, invariants: [.progress]),
    Case(
      testDescription: "match falls with a late acknowledgement",
      faultInjection: CoreBugs.matchFalls, seeds: 40, seconds: 10, invariants: [.progress]),
    Case(
      testDescription: "a read index is taken before the term's first commit",
      faultInjection: CoreBugs.readsBeforeFirstCommit, seeds: 40, seconds: 10,
      invariants: [.linearizable],
      shape: reading),
    Case(
      testDescription: "the uncommitted tail is not limited",
      faultInjection: CoreBugs.tailHasNoEnd, seeds: 40, seconds: 10, invariants: [.boundedTail],
      shape: {
        $0.maxUncommittedBytes = 1024
        $0.requestInterval = 20 * millisecond
      }),
    Case(
      testDescription: "a second vote in one term",
      faultInjection: CoreBugs.votesTwice, seeds: 40, seconds: 10,
      invariants: [.oneVote, .electionSafety]),
    Case(
      testDescription: "votes do not look at logs",
      faultInjection: CoreBugs.ignoresLogs, seeds: 69, seconds: 10,
      invariants: [.leaderCompleteness, .oneHistory, .noHalt]),
    Case(
      testDescription: "late grants of pre-votes count as votes",
      faultInjection: CoreBugs.countsPreVotes, from: 50, seeds: 400, seconds: 10,
      invariants: [.electionSafety],
      shape: slow),
    Case(
      testDescription: "a late, shorter append truncates",
      faultInjection: CoreBugs.duplicatesTruncate, seeds: 40, seconds: 10,
      invariants: [
        .durableCommit, .leaderCompleteness, .durablePromise, .noHalt, .logMatching,
        // The leader never sends again what it takes for acknowledged.
        .liveness,
      ]),
    Case(
      testDescription: "learners count in the quorum",
      faultInjection: CoreBugs.learnersCommit, seeds: 40, seconds: 10,
      invariants: [.durableCommit, .abstainersExcluded]),
    Case(
      testDescription: "one half of a joint configuration commits",
      faultInjection: CoreBugs.halfOfJointCommits, seeds: 40, seconds: 10,
      invariants: [.durableCommit, .abstainersExcluded]),
    Case(
      testDescription: "two configuration changes are in flight",
      faultInjection: CoreBugs.twoChanges, seeds: 40, seconds: 10,
      invariants: [.oneChange, .noHalt]),
    Case(
      testDescription: "a campaign with an unapplied configuration change",
      faultInjection: CoreBugs.campaignsUnapplied, seeds: 40, seconds: 20,
      invariants: [.readyCandidate],
      shape: { $0.faultIntervals[FaultKind.slowDisk.rawValue] = second }),
    Case(
      testDescription: "events are applied before they are durable",
      faultInjection: CoreBugs.appliesEarly, seeds: 10, seconds: 5, invariants: [.appliedDurable]),
    Case(
      testDescription: "refusals are sent before leadership is confirmed",
      faultInjection: CoreBugs.refusesAtOnce, seeds: 40, seconds: 20, invariants: [.linearizable]),
    Case(
      testDescription: "success is reported before the commit",
      faultInjection: CoreBugs.answersBeforeCommit, seeds: 5, seconds: 5,
      invariants: [.matchingAnswer]),
    Case(
      testDescription: "a token is redeemed more often than it allows",
      faultInjection: CoreBugs.tokensWithoutCount, seeds: 20, seconds: 10, invariants: [.noHalt]),
    Case(
      testDescription: "commands are forgotten, and carried out twice",
      faultInjection: CoreBugs.forgetsCommands, seeds: 20, seconds: 10,
      invariants: [.exactlyOnce, .matchingAnswer, .linearizable]),
    Case(
      testDescription: "the fold uses the node's own clock",
      faultInjection: CoreBugs.foldsByOwnClock, seeds: 5, seconds: 5,
      invariants: [.equalStates, .noHalt]),
  ]

  /// Bugs that show in worlds with network faults only.
  static let splitCases = [
    Case(
      testDescription: "learners' activity counts in the check of the quorum",
      faultInjection: CoreBugs.learnersKeepLeader, seeds: 40, seconds: 20,
      invariants: [.activeQuorum],
      shape: split),
    Case(
      testDescription: "reads are not confirmed by a quorum",
      faultInjection: CoreBugs.readsUnconfirmed, seeds: 40, seconds: 10,
      invariants: [.linearizable],
      shape: {
        split(&$0)
        $0.readShare = 60
        $0.requestInterval = 20 * millisecond
      }),
  ]

  @Test("The simulator finds bugs that need a broken network", arguments: splitCases)
  func foundWhereSplit(_ planted: Case) { found(planted) }

  @Test("The simulator finds a bug in the core, and nothing without it", arguments: cases)
  func found(_ planted: Case) {
    let search = SeedSearch(from: planted.from, to: planted.seeds)
    for seed in search.seeds {
      let clean = planted.options(seed)
      var options = clean
      options.faultInjection = planted.faultInjection
      guard let violation = World.run(options).violation else { continue }
      search.report(planted.testDescription, seed)
      #expect(planted.invariants.contains(violation.invariant), "\(violation)")
      #expect(World.run(clean).violation == nil)
      return
    }
    Issue.record("not found in \(search.seeds.count) worlds")
  }
}
