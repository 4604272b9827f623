import Basics
import Fakes
import FeatureKit
import Foundation
import Platform
import Projections
import TestSupport
import Testing

@testable import Agent
@testable import Membership
@testable import VolumesFeature

@Suite("Every call of every keeper fails, hangs and prints noise", .timeLimit(.minutes(20)))
struct KeeperLawTests {
  /// Whatever keepers a feature lists: with work, and after its settings were turned off.
  private static func laws(ofFeature name: String) -> [KeeperLaws] {
    @Sendable func keepers(_ node: FakeNode, _ lifetimes: KeeperLifetime...) -> [any Keeper] {
      node.makeFeatures().filter { "\(type(of: $0))" == name }.flatMap {
        lifetimes.flatMap($0.keepers)
      }
    }
    let first = KeeperLaws(description: name) { node in
      try node.addWork(for: name)
      return keepers(node, .controlPlane(node), .components(node.components))
    }
    let last = KeeperLaws(description: "\(name), turned off") { node in
      await KeeperLaws.settle(KeeperBench(try await first.prepare(node), clock: node.machine.clock))
      node.machine.clock.advance(by: .seconds(86_400))
      node.components.set([:])
      return keepers(node, .worker, .components(node.components), .noComponents)
    }
    // Its keepers run only on control-plane nodes.
    if name == "Notify" { return [first] }
    // That feature has no keeper. If it gets one, the test of all sources fails.
    return name == "IngressTools" ? [] : [first, last]
  }

  private static let fullDisk = KeeperLaws(description: "a full disk") { node in
    node.system.isCrowded.replace(by: true)
    try node.addWork(for: "Storage")
    return Storage(node).keepers(for: .components(node.components))
  }

  /// The node joins a cluster that encrypts.
  private static let encryption = KeeperLaws(description: "encryption", rounds: 6) { node in
    try node.addWork(for: "PodNetworkFeature")
    node.components.set(FakeComponents.network.merging(["network.encryption": "on"]) { $1 })
    let peer = NodeEncryption(.sealed, key: String(repeating: "A", count: 43) + "=")
    node.setup.withLock { $0.nodeRanges[1]?.value.encryption = peer }
    let conditions: Set<ConditionID> = [.podNetwork, "pod-ranges", "pod-encryption", "handshakes"]
    return node.makeFeatures().flatMap { $0.keepers(for: .components(node.components)) }
      .filter { conditions.contains($0.condition) }
  }

  static func all() async throws -> [KeeperLaws] {
    let names = try await FakeNode.with { $0.makeFeatures().map { "\(type(of: $0))" } }
    return names.flatMap(laws) + [fullDisk, encryption] + KeeperLaws.ofLife
  }

  @Test(
    "It claims no false success, deletes nothing, reports, recovers, and rests", .serialized,
    arguments: try await all())
  func keeps(_ laws: KeeperLaws) async throws {
    let (violations, runs) = try await laws.check(sample: Search.size(short: 8, full: .max))
    for violation in violations { Issue.record("\(laws): \(violation)") }
    print("\(laws): \(runs) runs")
    #expect(runs > 1)
  }

  @Test("No keeper in the sources stays outside the laws, and no two share a condition")
  func coverage() async throws {
    var covered: Set<String> = []
    var owners: [ConditionID: Set<String>] = [:]
    for laws in try await Self.all() {
      for keeper in try await FakeNode.with(laws.prepare) {
        covered.insert("\(type(of: keeper))")
        owners[keeper.condition, default: []].insert("\(type(of: keeper))")
      }
    }
    let root = "/" + #filePath.split(separator: "/").dropLast(5).joined(separator: "/")
    let found = try await LocalMachine.run(
      ["grep", "-rhoP", "--include=*.swift", #"\w+(?=: (\w+, )*Keeper\b)"#, root + "/Sources"],
      .longTimeout)
    #expect(Set(found.split(separator: "\n").map(String.init)).symmetricDifference(covered) == [])
    // No node is a worker and a control-plane node at once.
    let sharing = owners.values.filter { $0.count > 1 }
    #expect(
      Set(sharing) == [
        ["CAKeeper", "WorkerCAKeeper"], ["BackupKeyKeeper", "BackupKeyRemovalKeeper"],
      ])
  }

  @Test("The laws find each fault of a careless keeper")
  func careless() async throws {
    struct CarelessKeeper: Keeper {
      let condition: ConditionID = "careless"
      let duty = ""

      func pass(_ pass: inout KeeperPass) async throws {
        pass.again(after: .seconds(1))
        let isOld = pass.clock.wall > FakeClock.keepersStart + .seconds(86_400)
        if await (try? LocalMachine.text(of: "/wanted")) == nil || isOld {
          try await LocalMachine.remove("/row")
        }
        if pass.clock.now == .zero + .seconds(5 * 3600) { try await LocalMachine.run(["sync"]) }
      }
    }
    let laws = KeeperLaws(description: "") { node in
      for file in ["/wanted", "/row"] { try node.machine.write("", to: file) }
      return [CarelessKeeper()]
    }
    let violations = try await laws.check().violations
    for start in ["writes", "deletes after", "deletes /row", "claims", "hides", "does not recover"]
    {
      #expect(violations.contains { $0.hasPrefix(start) }, "\(start)")
    }
  }
}
