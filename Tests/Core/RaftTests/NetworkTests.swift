import Testing

@Suite struct NetworkTests {
  @Test(
    "despite faults each term has one leader and logs agree, and afterwards there is progress",
    arguments: 0..<60 as Range<UInt64>)
  func invariants(seed: UInt64) throws {
    var network = RandomizedCluster(seed: seed)
    for _ in 0..<3_000 { try network.runRandomEvent() }
    if network.removesLeaders { return }
    try network.recover(within: 400)
    #expect(!network.committedEntries.isEmpty)
  }

  @Test("the same seed gives the same run")
  func deterministic() throws {
    var runs: [String] = []
    for _ in 0..<2 {
      var network = RandomizedCluster(seed: 7)
      for _ in 0..<2_000 { try network.runRandomEvent() }
      runs.append(network.summary + "\(network.eventCounts.sorted { $0.key < $1.key })")
    }
    #expect(runs[0] == runs[1])
  }

  @Test("the runs include elections, configuration changes, crashes and compactions")
  func coverage() throws {
    var counts: [String: Int] = [:]
    for seed in 0..<10 as Range<UInt64> {
      var network = RandomizedCluster(seed: seed)
      for _ in 0..<2_000 { try network.runRandomEvent() }
      counts.merge(network.eventCounts, uniquingKeysWith: +)
    }
    for what in ["leader", "change", "crash", "compaction", "refused"] {
      #expect(counts[what, default: 0] > 9, "\(what): \(counts)")
    }
  }
}
