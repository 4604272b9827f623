import Basics
import Membership
import Raft
import Replication
import Testing

@Suite("A leader that is not fit to lead hands over")
struct FitnessTests {
  private static let year: Int64 = 365 * 86_400_000

  private func leader(_ bench: TestBench) -> Int? {
    bench.replicas.indices.filter { bench.replicas[$0].isLeader }.max {
      bench.replicas[$0].raft.term < bench.replicas[$1].raft.term
    }
  }

  @Test("when its disk is full, and does not lead again until it has space")
  func fullDisk() {
    let bench = TestBench(3)
    for _ in 0..<12 { bench.advance(.milliseconds(100)) }
    bench.give(0, .disk(full: true))
    for _ in 0..<12 { bench.advance(.milliseconds(100)) }
    #expect(leader(bench).map { $0 != 0 } == true)
  }

  @Test(
    "when its disk has not finished a write within an election timeout, unless all nodes are slow",
    arguments: [false, true])
  func slowDisk(isOverloaded: Bool) {
    let bench = TestBench(3)
    for _ in 0..<8 where isOverloaded { bench.advance(.milliseconds(900)) }
    for _ in 0..<12 { bench.advance(.milliseconds(100)) }
    bench.ask(0, .issueToken(bench.token(9, uses: 1)))
    // The leader's disk stops writing; the others work.
    for _ in 0..<30 where leader(bench) == 0 {
      bench.now += .milliseconds(100)
      for position in 0..<3 { bench.give(position, .tick) }
      for _ in 0..<20 {
        bench.deliver(among: [0, 1, 2])
        bench.sync(1)
        bench.sync(2)
      }
    }
    #expect(leader(bench).map { $0 == 0 } == isOverloaded)
  }

  @Test("when its clock is a year ahead, and recorded time follows the other clocks")
  func clockAhead() {
    let bench = TestBench(3)
    for _ in 0..<12 { bench.advance(.milliseconds(100)) }
    bench.wallClocks[0] += Self.year
    for _ in 0..<40 where leader(bench) == 0 { bench.advance(.milliseconds(100)) }
    #expect(leader(bench).map { $0 != 0 } == true)
    let caller = bench.ask(1, .issueToken(bench.token(9, uses: 1)))
    for _ in 0..<12 { bench.advance(.milliseconds(100)) }
    #expect(bench.isCommitted(caller))
    let newest = bench.replicas[1].cluster.lastTime.milliseconds
    #expect(newest < bench.wallClocks[1] + 10_000)
  }

  @Test("when its clock is set a year ahead, and its next events have the correct time")
  func clockSet() {
    let bench = TestBench(3)
    for _ in 0..<12 { bench.advance(.milliseconds(100)) }
    #expect(leader(bench) == 0)
    bench.wallClocks[0] += Self.year
    // Before any peer can report the wrong clock.
    let caller = bench.ask(0, .issueToken(bench.token(9, uses: 1)))
    for _ in 0..<12 { bench.advance(.milliseconds(100)) }
    #expect(bench.isCommitted(caller))
    #expect(bench.replicas[1].cluster.lastTime.milliseconds < bench.wallClocks[1] + 10_000)
    #expect(leader(bench).map { $0 != 0 } == true)
  }

  @Test("A node with a wrong clock that is elected still records the correct time")
  func electedWithWrongClock() {
    let bench = TestBench(3)
    bench.wallClocks[2] += Self.year
    for _ in 0..<30 { bench.advance(.milliseconds(100)) }
    bench.give(
      2,
      .frame(
        from: bench.ids[0],
        .raft(
          Message(from: 1, to: 3, term: bench.replicas[0].raft.term, .timeoutNow))))
    bench.settle()
    #expect(bench.count(.leaderElected, at: 2) >= 1)
    #expect(bench.replicas[2].cluster.lastTime.milliseconds < bench.wallClocks[1] + 10_000)
  }

  @Test("One slow clock of three does not make the leader hand over")
  func oneBehind() {
    let bench = TestBench(3)
    bench.wallClocks[1] -= Self.year
    for _ in 0..<30 { bench.advance(.milliseconds(100)) }
    #expect(bench.replicas[0].isLeader)
  }
}
