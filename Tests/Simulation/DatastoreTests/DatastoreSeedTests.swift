import Foundation
import Testing

@testable import Simulator

/// DATASTORE_SEEDS=5000 tests more seeds. DATASTORE_SEED=7 prints what happens in the world of that
/// seed.
@Suite struct DatastoreSeedTests {
  private static func number(_ variable: String) -> UInt64? {
    ProcessInfo.processInfo.environment[variable].flatMap(UInt64.init)
  }

  @Test(
    "The datastore's laws hold for every seed", arguments: 1...(number("DATASTORE_SEEDS") ?? 40))
  func lawsHold(seed: UInt64) {
    #expect(DatastoreWorld(seed: seed).run() == nil, "replay with DATASTORE_SEED=\(seed)")
  }

  @Test(
    "A seed can be replayed",
    .enabled(if: number("DATASTORE_SEED") != nil, "DATASTORE_SEED names no seed"))
  func replay() throws {
    let world = DatastoreWorld(seed: try #require(Self.number("DATASTORE_SEED")))
    world.trace = { print($0) }
    #expect(world.run() == nil)
  }

  @Test("A seed always gives the same trace, and another seed another one")
  func deterministic() {
    func trace(_ seed: UInt64) -> [String] {
      var lines: [String] = []
      let world = DatastoreWorld(seed: seed)
      world.trace = { lines.append($0) }
      _ = world.run()
      return lines
    }
    let first = trace(7)
    #expect(first.count > 1000)
    #expect(first == trace(7))
    #expect(first != trace(8))
  }
}
