import Basics
import Membership
import Raft
import Replication
import Simulator
import Testing

@Suite("A node with a restored or copied disk does not vote")
struct AmnesiaTests {
  /// Creates three voters and restores the third one's disk to before the last five events.
  private func restoredThirdVoter(boot: UInt64 = 2) -> TestBench {
    let bench = TestBench(3)
    for position in 1...2 { bench.link(0, position) }
    bench.link(1, 2)
    bench.settle()
    let old = bench.disks[2].synced
    for number in 10..<15 as Range<UInt8> {
      bench.ask(0, .issueToken(bench.token(number, uses: 1)))
    }
    bench.settle()
    for _ in 0..<12 { bench.advance(.milliseconds(100)) }
    bench.disks[2].install(old)
    bench.restart(2, boot: boot)
    return bench
  }

  @Test("A node whose peers remember more than its log has does not vote")
  func noVote() {
    let bench = restoredThirdVoter()
    // The leader is gone for good. The other two must not elect one.
    bench.link(1, 2)
    for _ in 0..<100 { bench.advance(.milliseconds(100), among: [1, 2]) }
    #expect(!bench.replicas[1].isLeader && !bench.replicas[2].isLeader)
    #expect(bench.abstains(2))
  }

  @Test("An accepted loss outlasts a leader that falls before it has committed anything")
  func shortLivedLeader() {
    let bench = restoredThirdVoter()
    bench.link(1, 2)
    for _ in 0..<200 { bench.advance(.milliseconds(100), among: [1, 2]) }
    bench.give(2, .acceptLoss)
    for _ in 0..<400 where !bench.replicas[1].isLeader {
      bench.now += .milliseconds(50)
      for position in 1...2 { bench.give(position, .tick) }
      for position in 1...2 { bench.sync(position) }
      bench.deliver(among: [1, 2])
    }
    #expect(bench.replicas[1].isLeader)
    for _ in 0..<200 where bench.replicas[1].isLeader {
      bench.advance(.milliseconds(100), among: [1])
    }
    #expect(!bench.replicas[1].isLeader)
    bench.frames = []
    for _ in 0..<300 { bench.advance(.milliseconds(100), among: [1, 2]) }
    #expect(bench.replicas[1].isLeader && !bench.abstains(2))
  }

  @Test("A sole voter that only waits for its peers gives its datastore no reason for doubt")
  func waitIsNoDoubt() {
    let bench = TestBench(2)
    bench.restart(0)
    var wiring = DatastoreCoordinator()
    wiring.followLeadership(of: bench.replicas[0])
    #expect(bench.abstains(0) && !wiring.isDoubtful)
  }

  @Test("A node votes again once it has caught up, and the log records it")
  func refetches() {
    let bench = restoredThirdVoter()
    bench.link(0, 2)
    bench.link(1, 2)
    bench.settle()
    #expect(bench.abstains(2))
    for _ in 0..<100 where !bench.hasRefetched[2] { bench.advance(.milliseconds(100)) }
    for _ in 0..<5 { bench.advance(.milliseconds(100)) }
    #expect(bench.hasRefetched[2] && !bench.abstains(2))
    #expect(bench.replicas[2].raft.lastIndex == bench.replicas[0].raft.lastIndex)
    #expect(bench.count(.replicaLost) == 1 && bench.count(.replicaRefetched) == 1)
    #expect(bench.replicas[0].cluster.nodes.allSatisfy { $0.replicaLostSince == nil })
    // Now the cluster can do without the leader.
    for _ in 0..<100 { bench.advance(.milliseconds(100), among: [1, 2]) }
    #expect(bench.replicas[1].isLeader || bench.replicas[2].isLeader)
  }

  @Test("A node with an older boot number abstains, even if its log lacks nothing")
  func olderBoot() {
    let bench = TestBench(3)
    bench.link(0, 2)
    bench.settle()
    bench.restart(2, boot: 5)
    bench.link(0, 2)
    bench.settle()
    #expect(!bench.abstains(2))
    bench.restart(2, boot: 3)
    bench.link(0, 2)
    bench.settle()
    #expect(bench.abstains(2))
  }

  @Test("A node with an older boot number abstains once, not at every later start")
  func olderBootSettles() {
    let bench = TestBench(3)
    bench.link(0, 2)
    bench.link(1, 2)
    bench.settle()
    bench.restart(2, boot: 50)
    bench.link(0, 2)
    bench.link(1, 2)
    bench.settle()
    // Its disk is restored, and only one peer can tell.
    bench.restart(2, boot: 3)
    bench.link(0, 2)
    for _ in 0..<100 where !bench.hasRefetched[2] { bench.advance(.milliseconds(100)) }
    #expect(bench.hasRefetched[2] && bench.knownBoots[2] == 50)
    // The other peer reports the same start later.
    bench.link(1, 2)
    bench.settle()
    #expect(!bench.abstains(2))
    bench.restart(2, boot: bench.knownBoots[2] + 1)
    bench.link(0, 2)
    bench.link(1, 2)
    bench.settle()
    #expect(!bench.abstains(2))
  }

  @Test("A node whose disk reports a loss starts without a vote")
  func diskReportsLoss() {
    let bench = TestBench(3)
    bench.restart(2, lostUpTo: bench.replicas[2].raft.lastIndex + 1)
    #expect(bench.abstains(2))
    bench.ask(0, .issueToken(bench.token(9, uses: 1)))
    bench.settle()
    for _ in 0..<100 where !bench.hasRefetched[2] { bench.advance(.milliseconds(100)) }
    #expect(bench.hasRefetched[2])
  }

  @Test("A node that stopped before it could record its recovery records it after the restart")
  func recordsRecoveryLater() {
    let bench = TestBench(3)
    let lost = ReplicaLost(node: bench.ids[2], acknowledged: 9, found: 5, boot: 1)
    bench.ask(0, .loseReplica(lost))
    bench.settle()
    func isLost() -> Bool {
      bench.replicas[0].cluster.node(bench.ids[2])?.replicaLostSince != nil
    }
    #expect(isLost())
    bench.restart(2)
    bench.link(0, 2)
    bench.link(1, 2)
    for _ in 0..<20 where isLost() { bench.advance(.milliseconds(100)) }
    #expect(!isLost() && !bench.abstains(2))
  }

  @Test("The records of peers survive a restart")
  func recordsSurviveRestart() {
    let bench = restoredThirdVoter()
    #expect(bench.peerRecords[1].contains { $0.node == NodeID(3) && $0.nonce != 0 })
    for _ in 0..<110 { bench.advance(.milliseconds(100), among: [0, 1]) }
    bench.restart(1)
    bench.link(1, 2)
    bench.settle(among: [1, 2])
    #expect(bench.abstains(2))
  }

  @Test("Acknowledgements from before a node abstained are ignored once it abstains")
  func ignoresOldAcknowledgements() {
    let bench = TestBench(3)
    bench.link(0, 2)
    bench.settle()
    // An acknowledgement is in flight when the node starts to abstain.
    bench.ask(0, .issueToken(bench.token(9, uses: 1)))
    bench.deliver(among: [0, 2])
    bench.sync(2)
    let late = bench.frames.filter { $0.from == bench.ids[2] }
    bench.frames.removeAll { $0.from == bench.ids[2] }
    #expect(late.count == 1)
    let lost = PeerRecord(
      node: bench.ids[2], term: bench.replicas[2].raft.term,
      acknowledged: bench.replicas[2].raft.lastIndex + 1)
    bench.give(2, .frame(from: bench.ids[1], .peerRecord(lost)))
    bench.advance(.milliseconds(100), among: [0, 2])
    let before = bench.replicas[0].raft.progress(of: 3)
    #expect(before?.abstains == true)
    for sent in late { bench.give(0, .frame(from: sent.from, sent.frame)) }
    #expect(bench.replicas[0].raft.progress(of: 3) == before)
    // After a restart its messages count again.
    bench.restart(2)
    bench.link(0, 2)
    for _ in 0..<100 where !bench.hasRefetched[2] { bench.advance(.milliseconds(100)) }
    bench.advance(.milliseconds(100))
    #expect(!bench.abstains(2))
    #expect(bench.replicas[0].raft.progress(of: 3)?.abstains == false)
  }

  @Test("A node may leave only if the others have a quorum without the nodes that abstain")
  func leavingNeedsQuorum() {
    let bench = restoredThirdVoter()
    bench.link(0, 2)
    bench.settle()
    bench.advance(.milliseconds(100))
    #expect(bench.abstains(2))
    // The other voter is out of contact. The leader reaches two of three, but one of them abstains.
    for _ in 0..<10 { bench.advance(.milliseconds(100), among: [0, 2]) }
    #expect(bench.abstains(2) && bench.replicas[0].isLeader)
    let early = bench.ask(0, .leave(bench.ids[1]))
    bench.settle()
    #expect(bench.refusalCode(early) == "quorum-loss")
    let leave = bench.ask(0, .leave(bench.ids[1]))
    for _ in 0..<5 { bench.advance(.milliseconds(200)) }
    #expect(bench.isCommitted(leave))
    #expect(bench.replicas[0].cluster.voters == [bench.ids[0]])
  }

  @Test("A node that restarts before it has caught up still abstains")
  func abstainsAfterRestart() {
    let bench = restoredThirdVoter()
    bench.link(0, 2)
    bench.deliver(among: [0, 2])
    #expect(bench.abstains(2))
    let last = bench.replicas[2].raft.lastIndex
    bench.restart(2, boot: 9)
    // No peer has told it anything yet.
    #expect(bench.abstains(2) && bench.replicas[2].raft.lastIndex == last)
    bench.link(0, 2)
    bench.link(1, 2)
    for _ in 0..<100 where !bench.hasRefetched[2] { bench.advance(.milliseconds(100)) }
    for _ in 0..<5 { bench.advance(.milliseconds(100)) }
    #expect(bench.hasRefetched[2] && bench.peerRecords[2].allSatisfy { $0.node != bench.ids[2] })
    bench.restart(2, boot: 10)
    #expect(!bench.abstains(2))
  }

  @Test("Two running copies of one node both lose their vote")
  func copies() {
    let bench = TestBench(3)
    bench.link(0, 2)
    bench.settle()
    let first = bench.greetings[2]
    // The copy starts and sends its greeting, then the original does, which still runs.
    let copy = PeerGreeting(boot: first.boot + 1, nonce: 0xc0b1)
    bench.give(0, .greeted(bench.ids[2], copy))
    bench.frames = []
    bench.give(0, .greeted(bench.ids[2], first))
    let records = bench.frames.compactMap { sent -> PeerRecord? in
      if case .peerRecord(let record) = sent.frame { record } else { nil }
    }
    #expect(records.map(\.isContested) == [true])
    bench.settle()
    #expect(bench.abstains(2))
    bench.frames = []
    bench.give(0, .greeted(bench.ids[2], copy))
    #expect(
      bench.frames.contains { sent in
        if case .peerRecord(let record) = sent.frame { record.isContested } else { false }
      })
    // Only a restart ends this, and until then no deadline is due.
    for _ in 0..<100 { bench.advance(.milliseconds(100)) }
    #expect(bench.abstains(2))
    #expect(bench.replicas[2].raft.leader != nil && bench.replicas[2].deadline > bench.now)
    bench.restart(2, boot: first.boot + 2)
    bench.link(0, 2)
    for _ in 0..<100 { bench.advance(.milliseconds(100)) }
    #expect(!bench.abstains(2))
  }

  @Test("A node repeats the report of its recovery until it is recorded, even if disks are full")
  func repeatsRecoveryReport() {
    let bench = TestBench(3)
    bench.restart(2, lostUpTo: bench.replicas[2].raft.lastIndex)
    bench.link(0, 2)
    for _ in 0..<9 where bench.count(.replicaLost) == 0 { bench.advance(.milliseconds(100)) }
    #expect(bench.count(.replicaLost) == 1 && bench.abstains(2))
    for position in 0..<3 { bench.give(position, .disk(full: true)) }
    for _ in 0..<200 { bench.advance(.milliseconds(100)) }
    #expect(!bench.abstains(2) && bench.count(.replicaRefetched) == 0)
    for position in 0..<3 { bench.give(position, .disk(full: false)) }
    for _ in 0..<100 { bench.advance(.milliseconds(100)) }
    #expect(bench.count(.replicaRefetched) == 1)
  }

  @Test("An ordinary restart keeps its vote")
  func ordinary() {
    let bench = TestBench(3)
    bench.link(0, 2)
    bench.ask(0, .issueToken(bench.token(9, uses: 1)))
    bench.settle()
    for _ in 0..<12 { bench.advance(.milliseconds(100)) }
    bench.restart(2)
    bench.link(0, 2)
    bench.link(1, 2)
    for _ in 0..<12 { bench.advance(.milliseconds(100)) }
    #expect(!bench.abstains(2))
    #expect(bench.count(.replicaLost) == 0)
  }
}
