import Basics
import Membership
import Raft
import Replication
import Testing

@Suite struct ReplicaTests {
  @Test("A node that formed a cluster leads it at once, and its first entry says so")
  func forms() {
    let bench = TestBench()
    #expect(bench.replicas[0].isLeader)
    #expect(
      bench.events[0].first?.envelope.event == .leaderElected(.init(node: NodeID(1), cause: .first))
    )
  }

  @Test("Time in the log never goes back, whatever a new leader's clock says")
  func time() {
    let bench = TestBench()
    bench.wallClocks[0] -= 3_600_000
    bench.restart(0)
    bench.advance(.seconds(1))
    #expect(bench.halted == [nil])
    let times = bench.events[0].map(\.envelope.time)
    #expect(times == times.sorted())
    #expect(bench.count(.leaderElected) == 2)
  }

  @Test("A follower whose clock has gone back still reports the time of the last event")
  func timeOfFollower() {
    let bench = TestBench(3)
    bench.restart(2)
    bench.wallClocks[2] -= 86_400_000
    bench.give(2, .tick)
    let follower = bench.replicas[2]
    #expect(follower.now.wall < follower.cluster.lastTime)
    #expect(follower.time == follower.cluster.lastTime)
  }

  @Test("A deadline lies in the future after each step")
  func deadlines() {
    let bench = TestBench()
    bench.restart(0)
    bench.now += .milliseconds(500)
    bench.give(0, .tick)
    bench.give(0, .campaign)
    for _ in 0..<3 where !bench.replicas[0].isLeader { bench.sync(0) }
    // It leads, but its first entry is not durable yet.
    #expect(bench.replicas[0].isLeader)
    #expect(bench.replicas[0].deadline > bench.now)
    bench.give(0, .disk(full: true))
    bench.give(0, .tick)
    #expect(bench.replicas[0].deadline > bench.now)
  }

  @Test("Several learners are added at once without a joint configuration")
  func learners() {
    let bench = TestBench(1)
    let joins = (2...4).map {
      Command.join(.init(node: TestBench.record($0), secret: bench.secret))
    }
    let callers = bench.askAtOnce(0, joins)
    bench.settle()
    bench.advance(.milliseconds(200))
    #expect(callers.allSatisfy(bench.isCommitted))
    #expect(bench.halted == [nil])
    let configuration = bench.replicas[0].raft.configuration
    #expect(configuration.learners == [2, 3, 4])
    #expect(!configuration.isJoint)
    #expect(bench.count(.roleAssigned) == 1)
  }

  @Test("A new worker counts as alive before its first contact, but not forever")
  func newcomers() {
    let bench = TestBench(1)
    bench.ask(0, bench.join(7))
    bench.settle()
    let removal = Command.removeNode(.init(target: "n7", force: false))
    let early = bench.ask(0, removal)
    bench.settle()
    #expect(bench.refusalCode(early) == "node-alive")
    bench.advance(.seconds(31))
    let late = bench.ask(0, removal)
    bench.settle()
    #expect(bench.isCommitted(late))
  }

  @Test("A restarted node restores its state from the committed events")
  func restart() {
    let bench = TestBench(3)
    bench.ask(0, bench.join(7))
    bench.settle()
    for _ in 0..<3 { bench.advance(.milliseconds(200)) }
    let before = bench.replicas[2].cluster
    bench.restart(2)
    for _ in 0..<3 { bench.advance(.milliseconds(200)) }
    #expect(bench.replicas[2].cluster == before)
    #expect(before == bench.replicas[0].cluster)
  }

  @Test("A committed entry without an event halts the replica, and the reason names the entry")
  func unreadable() {
    let bench = TestBench(3)
    let leader = bench.replicas[0].raft
    let append = Message.Append(
      previousIndex: leader.lastIndex, previousTerm: leader.term, commit: leader.lastIndex + 1,
      entries: [Entry(index: leader.lastIndex + 1, term: leader.term, payload: [0xff])])
    let message = Message(from: 1, to: 2, term: leader.term, .append(append))
    bench.give(1, .frame(from: NodeID(1), .raft(message)))
    bench.sync(1)
    #expect(bench.halted[1]?.contains("\(leader.lastIndex + 1)") == true)
  }

  @Test("A frame in another node's name is ignored")
  func impostor() {
    let bench = TestBench(3)
    let term = bench.replicas[1].raft.term
    let message = Message(from: 1, to: 2, term: term + 5, .heartbeat(.init(commit: 0)))
    bench.give(1, .frame(from: NodeID(3), .raft(message)))
    #expect(bench.replicas[1].raft.term == term)
  }

  @Test("Commands reserved for the leader are not accepted from peers")
  func ownCommands() {
    let bench = TestBench(3)
    let request = Request(id: bench.drawID(), command: .suspect(NodeID(2)), actor: "test")
    bench.give(0, .frame(from: NodeID(2), .forward(id: 5, request: request)))
    bench.settle()
    #expect(bench.count(.nodeSuspected) == 0)
  }

  @Test("A leader that is about to stop hands over to a caught-up voter")
  func handOver() {
    let bench = TestBench(3)
    bench.give(0, .handOver)
    bench.settle()
    bench.advance(.milliseconds(200))
    #expect(!bench.replicas[0].isLeader)
    #expect(bench.replicas[1].isLeader || bench.replicas[2].isLeader)
  }

  @Test("A sole voter that crashed before it stored that it is one learns it from its peers")
  func soleVoter() {
    let bench = TestBench(3)
    bench.ask(0, .leave(NodeID(3)))
    // The first node becomes the only voter.
    for _ in 0..<40
    where bench.replicas[0].raft.configuration.voters != [1]
      || bench.replicas[0].raft.configuration.isJoint
    {
      bench.now += .milliseconds(20)
      bench.give(0, .tick)
      bench.sync(0)
      bench.deliver(among: [0, 1, 2])
      for follower in 1...2 { bench.sync(follower) }
      bench.deliver(among: [0, 1, 2])
    }
    let configuration = bench.replicas[0].raft.configuration
    #expect(configuration.voters == [1] && !configuration.isJoint)
    // It sends that to the others, with one more entry, and crashes before its disk has either.
    bench.ask(0, bench.join(7))
    for _ in 0..<3 {
      bench.deliver(among: [0, 1, 2])
      for follower in 1...2 { bench.sync(follower) }
    }
    #expect(bench.replicas[1].raft.configuration == configuration)
    bench.restart(0)
    let restarted = bench.replicas[0].raft
    #expect(restarted.configuration.isJoint)
    #expect(restarted.lastIndex < bench.replicas[1].raft.lastIndex)
    // The third node has left and is switched off.
    for _ in 0..<20 { bench.advance(.milliseconds(500), among: [0, 1]) }
    #expect(bench.replicas[0].isLeader)
  }
}
