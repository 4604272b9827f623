import Basics
import Membership
import Projections
import Replication
import Testing

@Suite struct ObservedHealthTests {
  @Test(
    "Until the leader's first full report, other nodes count as unobserved, not as out of contact"
  )
  func unseen() throws {
    let bench = TestBench(3)
    bench.advance(.seconds(1))
    #expect(bench.replicas.allSatisfy { $0.observedHealth.unobserved.isEmpty })
    bench.restart(2)
    bench.link(0, 2)
    bench.link(1, 2)
    for _ in 0..<20 where bench.replicas[2].leader == nil { bench.advance(.milliseconds(10)) }
    try #require(bench.replicas[2].leader == bench.ids[0] && bench.replicas[2].awaitsLeaderReport)
    #expect(bench.replicas[2].observedHealth.unobserved == [bench.ids[1]])
    for _ in 0..<12 { bench.advance(.milliseconds(100)) }
    #expect(bench.replicas[2].observedHealth.unobserved.isEmpty)
    #expect(bench.replicas[2].observation.nodes { $0 == .fit } == Set(bench.ids))

    for _ in 0..<200 where !bench.replicas[1].isLeader && !bench.replicas[2].isLeader {
      bench.advance(.milliseconds(50), among: [1, 2])
    }
    let leader = try #require([1, 2].first { bench.replicas[$0].isLeader })
    #expect(bench.replicas[leader].observedHealth.unobserved == [bench.ids[0]])
    for _ in 0..<100 { bench.advance(.milliseconds(50), among: [1, 2]) }
    for position in [1, 2] {
      let observedHealth = bench.replicas[position].observedHealth
      #expect(observedHealth.unobserved.isEmpty && observedHealth.observations[bench.ids[0]] == nil)
      #expect(!bench.replicas[position].awaitsLeaderReport, "no report on a dead node is awaited")
    }
  }

  @Test("A restarted node gets the leader's report as soon as it has caught up")
  func earlyReport() {
    let bench = TestBench(3)
    bench.advance(.seconds(1))
    bench.give(0, .linkClosed(bench.ids[2]))
    bench.restart(2)
    bench.link(0, 2)
    bench.link(1, 2)
    // The next regular report is a second away.
    for _ in 0..<30 { bench.advance(.milliseconds(10)) }
    #expect(bench.replicas[2].leader == bench.ids[0] && !bench.replicas[2].awaitsLeaderReport)
    #expect(bench.replicas[2].observation.nodes { $0 == .fit } == Set(bench.ids))
  }
}
