import Basics
import Membership
import Raft
import Replication
import Testing

@Suite struct RequestTests {
  private func reason(_ bench: TestBench, _ caller: Caller) -> String? {
    if case .unknown(let reason)? = bench.answers[caller] { reason } else { nil }
  }

  @Test("A follower forwards a request and tells its caller the outcome")
  func forwards() {
    let bench = TestBench(3)
    let caller = bench.ask(1, bench.join(7))
    #expect(
      bench.frames.contains { sent in
        if case .forward = sent.frame { sent.to == NodeID(1) } else { false }
      })
    bench.settle()
    #expect(bench.isCommitted(caller))
  }

  @Test("A node that does not lead rejects a peer's request")
  func notLeader() {
    let bench = TestBench(3)
    let request = Request(id: bench.drawID(), command: bench.join(7), actor: "test")
    bench.give(2, .frame(from: NodeID(2), .forward(id: 5, request: request)))
    guard case .answer(5, .notLeader(1))? = bench.frames.last?.frame else {
      Issue.record("\(bench.frames)")
      return
    }
    #expect(bench.count(.nodeJoined) == 2)
  }

  @Test("At the deadline the outcome is unknown, and the reason says what was pending")
  func deadline() {
    let bench = TestBench(3)
    let here = bench.ask(0, bench.join(7), wait: .milliseconds(100))
    let there = bench.ask(1, bench.join(8), wait: .milliseconds(100))
    bench.restart(2)
    let nowhere = bench.ask(2, bench.join(9), wait: .milliseconds(100))
    bench.frames = []
    bench.now += .milliseconds(100)
    for position in 0..<3 { bench.give(position, .tick) }
    #expect(reason(bench, here)?.contains("committed") == true)
    #expect(reason(bench, there)?.contains("n1") == true)
    #expect(reason(bench, nowhere)?.contains("no leader") == true)
  }

  @Test("A request with an unknown outcome is retried under the same id, and carried out once")
  func retries() {
    let bench = TestBench(3)
    let caller = bench.ask(1, bench.join(7))
    bench.deliver(among: [0, 1])
    bench.sync(0)
    bench.settle(among: [0, 2])
    // The entry is committed, and the answer is lost with the link.
    bench.frames.removeAll { if case .answer = $0.frame { true } else { false } }
    bench.settle()
    #expect(bench.answers[caller] == nil)
    bench.give(1, .linkClosed(NodeID(1)))
    for _ in 0..<6 { bench.advance(.milliseconds(50)) }
    #expect(bench.isCommitted(caller))
    #expect(bench.count(.nodeJoined) == 3)
  }

  @Test("A leader that loses leadership still answers its callers")
  func lostLeadership() {
    let bench = TestBench(3)
    let caller = bench.ask(0, bench.join(7), wait: .seconds(60))
    bench.frames = []
    // The others elect a new leader, and the old one learns of it.
    for _ in 0..<12 {
      bench.advance(.milliseconds(500), among: [1, 2])
      bench.frames.removeAll { $0.from == NodeID(1) || $0.to == NodeID(1) }
    }
    #expect(bench.replicas[1].isLeader || bench.replicas[2].isLeader)
    for _ in 0..<4 { bench.advance(.milliseconds(200)) }
    #expect(!bench.replicas[0].isLeader)
    #expect(bench.isCommitted(caller))
    #expect(bench.count(.nodeJoined) == 3)
  }

  @Test("An answer to a request from before a restart is not taken for that of a later one")
  func answersOfEarlierStarts() {
    let bench = TestBench(3)
    bench.ask(1, bench.join(7))
    let forwarded = bench.frames.filter { if case .forward = $0.frame { true } else { false } }
    bench.frames = []
    bench.restart(1)
    bench.settle()
    bench.advance(.milliseconds(200))
    bench.frames = forwarded
    let caller = bench.ask(1, bench.join(8))
    // Only the request from before the restart reaches the leader.
    bench.frames.removeAll { sent in
      if case .forward(_, let request) = sent.frame, case .join(let join) = request.command {
        join.node.id == NodeID(8)
      } else {
        false
      }
    }
    bench.settle()
    #expect(bench.count(.nodeJoined) == 3)
    #expect(bench.answers[caller] == nil)
  }

  @Test("With a full disk a leader refuses new requests and still answers known ones")
  func diskFull() {
    let bench = TestBench()
    let id = bench.drawID()
    bench.ask(0, bench.join(7), id: id)
    bench.settle()
    bench.give(0, .disk(full: true))
    let new = bench.ask(0, bench.join(8))
    let known = bench.ask(0, bench.join(7), id: id)
    bench.settle()
    #expect(bench.refusalCode(new) == "disk-full")
    #expect(bench.isCommitted(known))
    bench.give(0, .disk(full: false))
    let after = bench.ask(0, bench.join(8))
    bench.settle()
    #expect(bench.isCommitted(after))
  }

  @Test("While nodes are upgraded one by one, the datastore begins only after the last one")
  func rollingUpgrade() {
    let bench = TestBench(3)
    func refusal() -> String? {
      let caller = bench.ask(0, .foundDatastore)
      bench.settle()
      if case .refused("version-too-old", _, let message)? = bench.answers[caller] {
        return message
      }
      return nil
    }
    func restart(_ position: Int, format: Int) {
      bench.restart(position, boot: bench.greetings[position].boot + 1)
      var greeting = bench.greetings[position]
      greeting.format = UInt32(format)
      bench.give(0, .greeted(bench.ids[position], greeting))
      bench.advance(.milliseconds(100))
    }
    #expect(refusal()?.contains("n2 and n3 do not") == true)
    restart(1, format: EventType.newestFormat)
    #expect(refusal()?.contains("n3 does not") == true)
    restart(1, format: EventType.formatVersion)
    restart(2, format: EventType.newestFormat)
    #expect(refusal()?.contains("n2 does not") == true, "n2 went back to the old version")
    restart(1, format: EventType.newestFormat)
    #expect(refusal() == nil && bench.count(.datastoreFounded) == 1)
  }

  @Test("A leader foretells its decisions, also on whether a lost node counts as alive")
  func forecast() throws {
    let bench = TestBench(3)
    for _ in 0..<200 where !bench.replicas[1].isLeader && !bench.replicas[2].isLeader {
      bench.advance(.milliseconds(50), among: [1, 2])
    }
    let leader = try #require([1, 2].first { bench.replicas[$0].isLeader })
    let join = Command.join(
      .init(node: TestBench.record(9), secret: bench.secret, replaces: "n1"))
    func foretold(_ position: Int) -> Result<Decision, Refusal>? {
      bench.replicas[position].forecast(
        Request(id: bench.drawID(), command: join, actor: "test"))
    }
    #expect(foretold(3 - leader) == nil, "only the leader decides")
    // The old leader was in contact just before the election.
    #expect(foretold(leader) == .failure(.replacedNodeAlive("n1")))
    let early = bench.ask(leader, join)
    bench.settle(among: [1, 2])
    #expect(bench.refusalCode(early) == "node-alive")
    for _ in 0..<70 { bench.advance(.milliseconds(500), among: [1, 2]) }
    #expect((try? foretold(leader)?.get()) != nil)
    let late = bench.ask(leader, join)
    for _ in 0..<10 { bench.advance(.milliseconds(100), among: [1, 2]) }
    #expect(bench.isCommitted(late))
  }
}
