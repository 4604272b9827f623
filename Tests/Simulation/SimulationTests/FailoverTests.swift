import Simulator
import Testing

@Suite struct FailoverTests {
  @Test(
    "Addresses keep their rules, no taint comes without a fence, and no healthy machine is marked",
    arguments: FailoverWorld.AddressKind.allCases)
  func invariants(_ kind: FailoverWorld.AddressKind) {
    var counts: [String: Int] = [:]
    for seed in 1...60 as ClosedRange<UInt64> {
      let world = FailoverWorld(seed: seed, duration: 300 * second, addressKind: kind)
      #expect(world.violation == nil, "muster-sim --failover --seed \(seed) --seconds 300")
      counts.merge(world.counts, uniquingKeysWith: +)
    }
    for type in ["node.down", "node.fenced", "node.up", "address.assigned"] {
      #expect(counts[type] ?? 0 > 20, "\(type)")
    }
  }

  @Test("Each planted bug is found", arguments: FailoverWorld.Bug.allCases)
  func plantedBug(_ bug: FailoverWorld.Bug) {
    let seeds = 1...150 as ClosedRange<UInt64>
    let isFound = seeds.contains { seed in
      let kind = bug.addressKind
      return FailoverWorld(seed: seed, duration: 300 * second, addressKind: kind, bug: bug)
        .violation != nil
    }
    #expect(isFound)
  }
}
