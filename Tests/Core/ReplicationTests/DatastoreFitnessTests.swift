import Basics
import Membership
import Projections
import Testing

@testable import Raft
@testable import Replication

@Suite("A member is fit while it makes writes durable")
struct DatastoreFitnessTests {
  /// Returns three voters, of which the first leads, some seconds after these reports.
  private func cluster(
    _ conditions: [DatastoreProgress.Condition], seconds: Int, firstIsRepeated: Bool = false
  ) -> TestBench {
    let bench = TestBench(3)
    for (id, var greeting) in zip(bench.ids, bench.greetings).dropFirst() {
      greeting.format = 2
      bench.give(0, .greeted(id, greeting))
    }
    bench.ask(0, .foundDatastore)
    bench.settle()
    for (position, condition) in conditions.enumerated() {
      var progress = DatastoreProgress(rolesIndex: .max, caughtUp: nil, condition: condition)
      progress.isRepeated = firstIsRepeated && position == 0
      bench.give(position, .datastore(progress))
    }
    for _ in 0..<5 * seconds { bench.advance(.milliseconds(200)) }
    return bench
  }

  private func availability(_ bench: TestBench) -> HighAvailability {
    HighAvailability(bench.replicas[1].cluster, observedHealth: bench.replicas[1].observedHealth)
  }

  @Test(
    "A leader that is not fit hands over, and counts as lost",
    arguments: [DatastoreProgress.Condition.slow, .broken])
  func handsOver(condition: DatastoreProgress.Condition) {
    let bench = cluster([condition, .fit, .fit], seconds: 15)
    #expect(!bench.replicas[0].isLeader && bench.replicas[0].unfitness != nil)
    #expect(availability(bench).uncounted == ["n1"] && availability(bench).canLose == 0)
  }

  /// Returns a detector after writes of so many seconds each, and the time then. Three jobs share
  /// each write.
  private func makeDetector(after writes: [UInt64]) -> (SlowDiskDetector, Instant) {
    let ack = AppendAck(
      term: 1, lastIndex: 0, lastTerm: 0, snapshotIndex: 0, toSelf: [], positions: [])
    var detector = SlowDiskDetector()
    var now = Instant.zero + .seconds(1)
    for seconds in writes {
      for mustSync in [false, true, true] {
        let job = AppendJob(
          entries: [], hardState: nil, snapshot: nil, mustSync: mustSync, released: [], ack: ack)
        detector.handedOut(job, at: now)
      }
      now += .seconds(seconds)
      for _ in 0..<3 { detector.finishedOldest(at: now) }
    }
    return (detector, now)
  }

  @Test(
    "A disk is too slow after three slow writes in a row, and for a minute at most",
    arguments: [
      ([3, 3, 3], true), ([1, 2, 9, 2], true), ([30], false), ([3, 3, 1, 3], false),
      ([3, 3, 3, 1], false),
    ] as [([UInt64], Bool)])
  func slowWrites(writes: [UInt64], isTooSlow: Bool) {
    let (detector, now) = makeDetector(after: writes)
    #expect(detector.isTooSlow(at: now) == isTooSlow)
    #expect(!detector.isTooSlow(at: now + .seconds(60)))
  }

  @Test("A snapshot may take longer than a write, but a disk can hang in it, too")
  func hangingSnapshot() {
    var (detector, now) = makeDetector(after: [])
    let ack = AppendAck(
      term: 1, lastIndex: 0, lastTerm: 0, snapshotIndex: 9, toSelf: [], positions: [])
    let snapshot = Snapshot(index: 9, term: 1, configuration: Configuration())
    let job = AppendJob(
      entries: [], hardState: nil, snapshot: snapshot, mustSync: true, released: [], ack: ack)
    detector.handedOut(job, at: now)
    now += .seconds(59)
    #expect(detector.hangingTime(at: now) == nil)
    now += .seconds(1)
    #expect(detector.hangingTime(at: now) == .seconds(60))
    detector.finishedOldest(at: now)
    #expect(detector.hangingTime(at: now) == nil)
  }

  @Test("If all disks are slow, the leader stays and the quorum holds")
  func allSlow() {
    let bench = cluster([.slow, .slow, .slow], seconds: 15)
    #expect(bench.replicas[0].isLeader && bench.replicas[0].unfitness == nil)
    #expect(availability(bench).quorumHeld && availability(bench).canLose == 0)
  }

  @Test("A datastore that stops reporting counts as lost", arguments: [8, 15])
  func silent(seconds: Int) {
    let bench = cluster([.fit, .fit, .fit], seconds: seconds, firstIsRepeated: true)
    #expect(bench.replicas[0].isLeader == (seconds < 10))
    #expect(availability(bench).uncounted == (seconds < 10 ? [] : ["n1"]))
  }
}
