import Simulator
import Testing

/// A few seeds of each simulated world. The other targets of this directory search many seeds and
/// play long plans, so the part `simulation` builds them with optimisation.
@Suite("A short simulation") struct ShortSimulationTests {
  @Test("The membership keeps its invariants", arguments: UInt64(1)...4)
  func membership(seed: UInt64) {
    let world = World.run(.drawn(seed: seed, duration: 10 * second), trace: nil)
    #expect(world.violation == nil, "replay: muster-sim --seed \(seed) --seconds 10")
  }

  @Test("Nodes with a datastore keep their invariants", arguments: UInt64(5)...7)
  func objects(seed: UInt64) {
    var options = WorldOptions.drawn(seed: seed, duration: 10 * second)
    options.hasObjects = true
    let world = World.run(options, trace: nil)
    #expect(world.violation == nil, "replay: muster-sim --seed \(seed) --seconds 10 --objects")
  }

  @Test("Failover keeps its invariants", arguments: UInt64(8)...10)
  func failover(seed: UInt64) {
    for kind in FailoverWorld.AddressKind.allCases {
      let world = FailoverWorld(seed: seed, duration: 300 * second, addressKind: kind)
      #expect(world.violation == nil, "replay: muster-sim --seed \(seed) --seconds 300 --failover")
    }
  }

  @Test("The owner hears of each fault, and of its end", arguments: UInt64(13)...15)
  func owner(seed: UInt64) {
    let world = OwnerTrial(seed: seed, plan: FaultPlan(seed: seed)).world
    #expect(world.violation == nil, "replay: muster-sim --seed \(seed) --owner")
  }

  @Test("A pod always finds its data", arguments: UInt64(11)...12)
  func volumes(seed: UInt64) {
    let world = VolumeWorld(seed: seed, duration: 3600 * second, hasDeaths: seed == 12)
    #expect(world.violation == nil, "replay: muster-sim --seed \(seed) --seconds 3600 --volumes")
  }
}
