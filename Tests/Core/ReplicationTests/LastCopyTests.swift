import Basics
import Membership
import Raft
import Replication
import Testing

/// No node in contact departs with objects that the others may lack.
@Suite struct LastCopyTests {
  private static let fit = DatastoreProgress(rolesIndex: .max, caughtUp: nil)
  private static let unfit = DatastoreProgress(rolesIndex: 0, caughtUp: nil, condition: .unfit)
  private static let departuresOfSecond: [Command] = [
    .leave(NodeID(2)), .changeRole(.init(target: "n2", role: .worker)),
  ]

  /// Returns a cluster with a node for each report.
  private func cluster(_ reports: DatastoreProgress...) -> TestBench {
    let bench = TestBench(reports.count)
    for (id, var greeting) in zip(bench.ids, bench.greetings).dropFirst() {
      greeting.format = 2
      bench.give(0, .greeted(id, greeting))
    }
    bench.ask(0, .foundDatastore)
    run(bench, seconds: 1)
    #expect(bench.replicas[0].cluster.datastore != nil)
    for (position, report) in reports.enumerated() { bench.give(position, .datastore(report)) }
    run(bench, seconds: 1)
    return bench
  }

  private func run(_ bench: TestBench, seconds: Int) {
    for _ in 0..<5 * seconds { bench.advance(.milliseconds(200)) }
  }

  private func ask(_ bench: TestBench, _ command: Command, for seconds: Int = 11) -> Caller {
    let caller = bench.ask(0, command, wait: .seconds(60), reason: "a test")
    run(bench, seconds: seconds)
    return caller
  }

  @Test("A node stays while most voters may lack objects", arguments: departuresOfSecond)
  func refused(command: Command) {
    for bench in [cluster(Self.unfit, Self.fit), cluster(Self.unfit, Self.fit, Self.unfit)] {
      // By default, a command waits for ten seconds.
      #expect(bench.refusalCode(ask(bench, command, for: 9)) == "quorum-loss")
      #expect(bench.replicas[0].cluster.node(NodeID(2))?.datastoreRole != nil)
    }
  }

  @Test("A departure waits for a voter that catches up", arguments: departuresOfSecond)
  func waits(command: Command) {
    let bench = cluster(Self.unfit, Self.fit)
    let caller = ask(bench, command, for: 5)
    #expect(bench.answers[caller] == nil)
    bench.give(0, .datastore(Self.fit))
    run(bench, seconds: 1)
    #expect(bench.isCommitted(caller))
  }

  @Test("A node whose own datastore is unfit can depart", arguments: departuresOfSecond)
  func unfitNodeDeparts(command: Command) {
    for bench in [cluster(Self.fit, Self.unfit), cluster(Self.fit, Self.unfit, Self.fit)] {
      #expect(bench.isCommitted(ask(bench, command)))
    }
  }

  @Test("The only voter does not give its vote to a node whose datastore has ended")
  func unfitSuccessor() {
    let bench = cluster(Self.fit, .ended)
    #expect(bench.refusalCode(ask(bench, .leave(NodeID(1)))) == "quorum-loss")
  }

  @Test("Force does not remove a running node that has the only copy")
  func forcedRemoval() {
    let removal = Command.removeNode(.init(target: "n1", force: true))
    let bench = cluster(Self.fit, .ended)
    #expect(bench.refusalCode(ask(bench, removal)) == "quorum-loss")
    bench.give(1, .datastore(Self.fit))
    _ = ask(bench, removal)
    #expect(bench.count(.nodeRemoved, at: 1) == 1)
  }

  @Test("A slow node has the objects, so that a cluster can move off its slow disks")
  func slowDisks() {
    let slow = DatastoreProgress(rolesIndex: .max, caughtUp: nil, condition: .slow)
    let bench = cluster(slow, slow, slow)
    #expect(bench.isCommitted(ask(bench, .leave(NodeID(3)))))
  }

  @Test("A voter that leaves gives its vote to the standby whose datastore works")
  func fitSuccessor() {
    let bench = cluster(Self.fit, Self.fit, Self.fit)
    _ = ask(bench, .changePolicy(PolicyChanged(voters: 1)), for: 2)
    bench.give(1, .datastore(.ended))
    run(bench, seconds: 2)
    _ = ask(bench, .leave(NodeID(1)), for: 5)
    #expect(bench.replicas[2].cluster.voters == [NodeID(3)])
  }

  @Test("A dead voter is replaced only while the others have a majority in the datastore")
  func replacement() {
    for (second, isSafe) in [(Self.fit, true), (Self.unfit, false), (.ended, false)] {
      let bench = cluster(Self.fit, second, Self.fit)
      let join = Command.Join(node: TestBench.record(4), secret: bench.secret, replaces: "n3")
      for _ in 0..<160 { bench.advance(.milliseconds(200), among: [0, 1]) }
      let caller = bench.ask(0, .join(join), wait: .seconds(60))
      for _ in 0..<55 { bench.advance(.milliseconds(200), among: [0, 1]) }
      #expect(bench.count(.nodeReplaced) == (isSafe ? 1 : 0))
      #expect(bench.refusalCode(caller) == (isSafe ? nil : "quorum-loss"))
    }
  }

  @Test("A policy moves no vote until the datastore can follow")
  func policy() {
    let bench = cluster(.ended, Self.unfit, Self.unfit)
    #expect(bench.isCommitted(ask(bench, .changePolicy(PolicyChanged(voters: 1)))))
    #expect(bench.replicas[0].cluster.voters.count == 3)
    for position in 0..<3 { bench.give(position, .datastore(Self.fit)) }
    run(bench, seconds: 2)
    #expect(bench.replicas[0].cluster.voters.count == 1)
  }

  @Test("If the successor's datastore ends during a leave, the old voter stays until it runs again")
  func endedSuccessor() {
    let bench = cluster(Self.fit, Self.fit)
    bench.ask(0, .leave(NodeID(1)))
    bench.give(1, .datastore(.ended))
    run(bench, seconds: 11)
    #expect(bench.replicas[1].isLeader && bench.count(.nodeLeft, at: 1) == 0)
    bench.give(1, .datastore(Self.fit))
    run(bench, seconds: 1)
    #expect(bench.count(.nodeLeft, at: 1) == 1)
  }
}
