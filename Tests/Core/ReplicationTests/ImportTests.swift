import Basics
import Membership
import Raft
import Replication
import Simulator
import Testing

@Suite struct ImportTests {
  /// Returns what a leader sends to a new node: part of an old cluster's log, the event that starts
  /// a new cluster there, and the first entry of its leader.
  private func imported(
    _ old: [Entry], recoveredBy survivor: NodeID? = nil
  ) -> (entries: [Entry], term: UInt64)? {
    var cluster = Cluster()
    for entry in old {
      guard let event = try? RecordedEvent(decoding: entry), cluster.evolve(event) == nil else {
        return nil
      }
    }
    let term = old.last?.term ?? 0
    func entry(_ offset: UInt64, _ kind: Entry.Kind, _ event: Event) -> Entry {
      let envelope = Envelope(
        time: cluster.lastTime, command: CommandID(high: 1, low: offset), fingerprint: 0,
        actor: "root@m", event: event)
      return Entry(
        index: cluster.lastIndex + offset, term: term + offset, kind: kind,
        change: ConfigurationChange(of: event, in: cluster), payload: envelope.encoded())
    }
    if let survivor {
      guard cluster.node(survivor) != nil else { return nil }
      let event = cluster.recovery(by: survivor, with: [NodeID(2)], incarnation: 2)
      let elected = entry(2, .newTerm, .leaderElected(LeaderElected(node: survivor)))
      return (old + [entry(1, .change, .clusterRecovered(event)), elected], elected.term)
    }
    let first = entry(
      1, .change,
      .clusterImported(
        ClusterImported(
          cluster: ClusterID(9), first: TestBench.record(77), source: cluster.id,
          sourceIndex: cluster.lastIndex, sourceHash: TestBench.digest(7), file: nil)))
    let second = entry(2, .newTerm, .leaderElected(LeaderElected(node: NodeID(77))))
    return (old + [first, second], second.term)
  }

  @Test(
    "A node applies an imported or recovered log, wherever the old one was cut",
    arguments: [77, 1, 3, 4] as [UInt64])
  func everyEnd(voter: UInt64) throws {
    let bench = TestBench(4)
    let old = try #require(bench.replicas[0].raft.entries(from: 1))
    #expect(old.contains { $0.change?.transition == .jointExplicit })
    for count in 1...old.count {
      let isImport = voter == 77
      let log = imported(Array(old.prefix(count)), recoveredBy: isImport ? nil : NodeID(voter))
      guard let sent = log else {
        #expect(!isImport && count < old.count, "only a node that has not joined cannot recover")
        continue
      }
      // n2 follows a recovery, and passes the configurations in which it voted.
      let id: UInt64 = isImport ? 78 : 2
      let last = UInt64(sent.entries.count)
      let disk = SimulatedDisk()
      let clock = ClockReading(
        monotonic: Instant.zero + .seconds(1), wall: Timestamp(milliseconds: TestBench.start))
      var replica = Replica(
        options: .init(node: NodeID(id), name: "n", raft: .init(id: id, seed: 1)),
        cluster: Cluster(), hardState: HardState(), log: disk, at: clock)
      let append = Message.Append(
        previousIndex: 0, previousTerm: 0, commit: last, entries: sent.entries)
      replica.step(
        .frame(
          from: NodeID(voter), .raft(Message(from: voter, to: id, term: sent.term, .append(append)))
        ),
        at: clock)
      var halt: String?
      for _ in 0..<4 {
        let effects = replica.takeEffects()
        halt = halt ?? effects.halt
        for job in effects.appends {
          _ = disk.write(job)
          replica.step(.appended(job.ack), at: clock)
        }
      }
      #expect(halt == nil, "cut after \(count)")
      #expect(replica.cluster.lastIndex == last && (replica.cluster.id == ClusterID(9)) == isImport)
      #expect(replica.raft.configuration == Configuration(voters: [voter]), "cut after \(count)")
    }
  }
}
