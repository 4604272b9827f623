import Testing

@Suite struct NetworkTests {
  @Test(
    "despite faults each term has one leader and logs agree, and afterwards there is progress",
    arguments: 0..<60 as Range<UInt64>)
  func invariants(seed: UInt64) throws {
    let network = RandomizedCluster(.changing(seed: seed), seed: seed)
    network.run(events: 3_000)
    try #require(network.violation == nil)
    if network.profile.removesLeaders { return }
    network.recover()
    #expect(network.violation == nil)
    #expect(!network.committed.isEmpty)
  }

  @Test("the same seed gives the same run")
  func deterministic() {
    var runs: [String] = []
    for _ in 0..<2 {
      let network = RandomizedCluster(.changing(seed: 7), seed: 7)
      network.run(events: 2_000)
      #expect(network.violation == nil)
      runs.append(network.summary + "\(network.eventCounts.sorted { $0.key < $1.key })")
    }
    #expect(runs[0] == runs[1])
  }

  @Test("the runs include elections, configuration changes, crashes and compactions")
  func coverage() {
    var counts: [String: Int] = [:]
    for seed in 0..<10 as Range<UInt64> {
      let network = RandomizedCluster(.changing(seed: seed), seed: seed)
      network.run(events: 2_000)
      #expect(network.violation == nil)
      counts.merge(network.eventCounts, uniquingKeysWith: +)
    }
    for what in ["leader", "change", "crash", "compaction", "refused"] {
      #expect(counts[what, default: 0] > 9, "\(what): \(counts)")
    }
  }
}
