import Simulator
import Testing

@Suite struct FailoverTests {
  @Test("One holder at most, no taint without a fence, and no healthy machine is marked")
  func invariants() {
    var counts: [String: Int] = [:]
    for seed in 1...60 as ClosedRange<UInt64> {
      let world = FailoverWorld(seed: seed, duration: 300 * second)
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
    #expect(
      seeds.contains { FailoverWorld(seed: $0, duration: 300 * second, bug: bug).violation != nil })
  }
}
