import Simulator
import Testing

@Suite struct PlantedBugTests {
  /// A bug, the worlds to search for it, and the invariants that it may break.
  struct Case: Sendable {
    var plantedBug: PlantedBug
    /// The first and the last seed of the search.
    var from = 1
    var seeds: Int
    var seconds: UInt64
    var invariants: Set<Invariant>
  }

  static let cases = [
    Case(
      plantedBug: .acknowledgesBeforeSync, seeds: 1, seconds: 2,
      invariants: [.durableCommit, .durablePromise, .appliedDurable]),
    Case(
      plantedBug: .forgetsVote, from: 16, seeds: 46, seconds: 8,
      invariants: [.oneVote, .electionSafety]),
    Case(plantedBug: .tearsTransactions, seeds: 20, seconds: 20, invariants: [.noHalt]),
    Case(
      plantedBug: .dropsWhenFull, seeds: 20, seconds: 8,
      invariants: [.durablePromise, .logMatching, .durableCommit]),
    Case(plantedBug: .releasesEarly, seeds: 5, seconds: 4, invariants: [.durablePromise]),
    Case(
      plantedBug: .foldsUncommitted, seeds: 20, seconds: 5,
      invariants: [.oneHistory, .durableCommit, .noHalt, .liveness, .matchingAnswer]),
    Case(
      plantedBug: .turnsVotes, seeds: 20, seconds: 8,
      invariants: [.electionSafety, .leaderCompleteness]),
    Case(
      plantedBug: .altersEntries, seeds: 10, seconds: 5,
      invariants: [.logMatching, .oneHistory, .noHalt]),
    Case(plantedBug: .answersReadsAtOnce, seeds: 10, seconds: 5, invariants: [.linearizable]),
    Case(plantedBug: .claimsSuccess, seeds: 5, seconds: 5, invariants: [.matchingAnswer]),
    Case(plantedBug: .redrawsCommands, seeds: 3, seconds: 2, invariants: [.exactlyOnce]),
    Case(plantedBug: .losesRequests, seeds: 5, seconds: 5, invariants: [.oneAnswer]),
    Case(plantedBug: .datesContactAtStart, seeds: 60, seconds: 3, invariants: [.honestPast]),
  ]

  @Test("The simulator finds each planted bug by an invariant that it breaks", arguments: cases)
  func found(_ planted: Case) {
    let search = SeedSearch(from: planted.from, to: planted.seeds)
    for seed in search.seeds {
      var options = WorldOptions.violent(seed: seed, duration: planted.seconds * second)
      options.plantedBug = planted.plantedBug
      options.upkeep = false
      // The numbers of seeds were measured with slow elections.
      options.electsAtStart = false
      options.restoresMoreDisks = false
      guard let violation = World.run(options).violation else { continue }
      search.report(planted.plantedBug, seed)
      #expect(planted.invariants.contains(violation.invariant), "\(violation)")
      return
    }
    Issue.record("\(planted.plantedBug) was not found in \(search.seeds.count) worlds")
  }

  @Test("Every planted bug has a test case")
  func complete() {
    #expect(Set(Self.cases.map(\.plantedBug)) == Set(PlantedBug.allCases))
  }
}
