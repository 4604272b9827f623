import Simulator
import Testing

/// Worlds whose nodes run both the membership and the datastore.
@Suite struct ObjectsTests {
  private func run(_ seed: UInt64, _ bug: DatastoreBug? = nil, seconds: UInt64 = 30) -> World {
    var options = WorldOptions.drawn(seed: seed, duration: seconds * second)
    options.hasObjects = true
    options.datastoreBug = bug
    return World.run(options)
  }

  /// A bug, the first seed to try, and the invariant that the bug breaks.
  static let cases: [(DatastoreBug, Int, Invariant)] = [
    (.forgetsPromises, 18, .objects), (.comparesNothing, 8, .objects),
    (.endsOnFullDisk, 1, .liveness), (.hidesFullDisk, 112, .availability),
    (.trustsShortLog, 18, .objects), (.recoversOnAnyNode, 9, .objects),
    (.reusesRevisions, 3, .objects),
  ]

  /// These show only after the faults have stood still, so a short world is enough.
  static let standstillCases: [(DatastoreBug, Int, Invariant)] = [
    (.overlooksHangingSyncs, 29, .tolerance), (.advisesWithoutDatastore, 3, .advice),
    (.givesUpSlowElections, 1, .election), (.switchesOffByLog, 1, .switchOff),
    (.overlooksUnfitStandbys, 1, .fitVoters),
  ]

  @Test("The simulator finds each loss of objects that is planted", arguments: cases)
  func found(bug: DatastoreBug, first: Int, invariant: Invariant) {
    search(for: bug, from: first, breaking: invariant, seconds: 30)
  }

  @Test("The simulator finds a false status and false advice", arguments: standstillCases)
  func foundInStandstill(bug: DatastoreBug, first: Int, invariant: Invariant) {
    search(for: bug, from: first, breaking: invariant, seconds: 10)
  }

  private func search(
    for bug: DatastoreBug, from first: Int, breaking invariant: Invariant, seconds: UInt64
  ) {
    let search = SeedSearch(from: first, to: first + 300)
    let seed = search.seeds.first {
      run($0, bug, seconds: seconds).violation?.invariant == invariant
    }
    #expect(seed != nil)
    guard let seed else { return }
    search.report(bug, seed)
    #expect(run(seed, seconds: seconds).violation == nil)
  }

  @Test(
    "The invariants hold for seeds that once broke one",
    arguments: [200, 200_152, 300_086, 400_634, 400_659, 402_255] as [UInt64])
  func formerFailures(seed: UInt64) {
    #expect(run(seed).violation == nil)
  }

  @Test("A seed always gives the same run")
  func deterministic() {
    let first = run(2)
    #expect(first.statistics.objects["requests", default: 0] > 100)
    #expect(first.fingerprint == run(2).fingerprint)
  }
}
