import Basics
import Membership
import Replication
import Simulator
import Testing

@Suite struct RoleReconcilerTests {
  @Test("Roles are still assigned after the cluster has forgotten old commands")
  func afterForgetting() {
    let bench = TestBench(1)
    for hour in UInt8(100)..<126 {
      bench.wallClocks[0] += 3_600_000
      bench.ask(0, .issueToken(bench.token(hour, uses: 1)))
      bench.settle()
    }
    bench.ask(0, .issueToken(bench.token(7, uses: 1)))
    bench.settle()
    #expect(bench.replicas[0].cluster.recentCommands.forgottenUntil != nil)
    let record = TestBench.record(2)
    let id = CommandID(at: bench.replicas[0].time, random: (1, 1))
    bench.ask(0, .join(.init(node: record, secret: bench.secret)), id: id)
    bench.settle()
    for _ in 0..<8 { bench.advance(.milliseconds(200)) }
    #expect(bench.replicas[0].cluster.node(record.id)?.datastoreRole != nil)
  }

  @Test("A node that is lost right after it joined is suspected after ten seconds")
  func suspectedInTime() {
    let bench = TestBench(3)
    let start = bench.now
    while bench.count(.nodeSuspected) == 0, bench.now < start + .seconds(60) {
      bench.advance(.milliseconds(200), among: [0, 1])
    }
    #expect(bench.now >= start + .seconds(9) && bench.now <= start + .seconds(11))
  }

  @Test("A node that flaps is suspected every time, and still recovers, under any leader")
  func flapping() throws {
    let bench = TestBench(3)
    let flapping = bench.ids[2]
    func advance(among nodes: Set<Int>, until isSuspected: Bool) -> Bool {
      let start = bench.now
      while bench.replicas[0].cluster.node(flapping)?.isSuspected != isSuspected {
        guard bench.now < start + .seconds(isSuspected ? 15 : 90) else { return false }
        bench.advance(.milliseconds(200), among: nodes)
      }
      return true
    }
    // Leadership moves back and forth, and the last leader starts with a suspected node.
    #expect(advance(among: [0, 1], until: true))
    while !bench.replicas[1].isLeader { bench.advance(.milliseconds(200), among: [1, 2]) }
    for round in 1...7 {
      #expect(advance(among: [0, 1], until: true))
      let start = bench.now
      #expect(advance(among: [0, 1, 2], until: false))
      #expect((bench.now - start > .seconds(19)) == (round > 3))
    }
  }

  @Test("A suspected leader recovers at once, other nodes after ten seconds of contact")
  func recovery() throws {
    let bench = TestBench(3)
    /// Returns how long it takes until the first node has applied the suspicion or recovery.
    func time(_ position: Int, among nodes: Set<Int>, until isSuspected: Bool) -> Duration {
      let start = bench.now
      while bench.replicas[0].cluster.node(bench.ids[position])?.isSuspected != isSuspected,
        bench.now < start + .seconds(60)
      {
        bench.advance(.milliseconds(200), among: nodes)
      }
      return bench.now - start
    }
    func handOver(_ from: Int, _ to: Int) throws {
      // Until the third node is out of contact.
      for _ in 0..<8 { bench.advance(.milliseconds(200), among: [from, to]) }
      bench.give(from, .handOver)
      bench.settle(among: [from, to])
      try #require(bench.replicas[to].isLeader)
    }
    #expect(time(2, among: [0, 1], until: true) < .seconds(11))
    try handOver(0, 2)
    #expect(time(2, among: [0, 2], until: false) <= .seconds(1))
    #expect(time(1, among: [0, 2], until: true) < .seconds(11))
    try handOver(2, 0)
    let recovery = time(1, among: [0, 1, 2], until: false)
    #expect(recovery >= .seconds(9) && recovery <= .seconds(11))
  }

  @Test("Contacts from an earlier term as leader do not make a node count as dead")
  func earlierTerm() throws {
    let bench = TestBench(3)
    let worker = bench.ask(0, bench.join(9))
    bench.settle()
    #expect(bench.isCommitted(worker))
    bench.give(0, .handOver)
    bench.settle()
    try #require(bench.replicas[1].isLeader)
    for _ in 0..<200 { bench.advance(.milliseconds(200)) }
    // It hands over and dies.
    bench.give(1, .handOver)
    bench.deliver(among: [0, 1, 2])
    bench.settle(among: [0, 2])
    try #require(bench.replicas[0].isLeader)
    func remove(_ id: NodeID) -> Caller {
      defer { bench.settle(among: [0, 2]) }
      return bench.ask(0, .removeNode(.init(target: id.description, force: false)))
    }
    for id in [bench.ids[1], NodeID(9)] {
      #expect(bench.refusalCode(remove(id)) == "node-alive")
    }
    for _ in 0..<29 { bench.advance(.seconds(1), among: [0, 2]) }
    #expect(bench.refusalCode(remove(NodeID(9))) == "node-alive")
    for _ in 0..<2 { bench.advance(.seconds(1), among: [0, 2]) }
    #expect(bench.isCommitted(remove(NodeID(9))))
  }
}
