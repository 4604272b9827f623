// The recorded history in Fixtures for tests of the Kubernetes API. Five nodes join, one of them is
// suspected and recovers, and two leave.

import Foundation
import Membership
import Projections
import Replay
import Testing

@testable import Agent

enum KubernetesFixture {
  static let fixtures = URL(filePath: #filePath).deletingLastPathComponent()
    .deletingLastPathComponent()
    .deletingLastPathComponent().deletingLastPathComponent().appending(path: "Fixtures")

  static func history() throws -> EventHistory {
    EventHistory(try ExportSource(path: fixtures.path + "/histories/schema-1.muster"))
  }

  /// Returns n1's view of a state: n3 is unreachable, and the last contact with the other nodes was
  /// 300 ms ago.
  static func currentView(_ state: Cluster) -> KubernetesView {
    var health = ObservedHealth(observer: NodeID(1), observation: Observation(fit: []))
    for id in [2, 4, 5] as [UInt64] {
      health.observations[NodeID(id)] = .init(ready: true, contactAge: .milliseconds(300))
    }
    health.observations[NodeID(3)] = .init(ready: false, contactAge: .seconds(60))
    return KubernetesView(state, observedHealth: health, now: state.lastTime)
  }

  /// Compares a text with a golden file in Fixtures/kubernetes. UPDATE_GOLDEN=1 rewrites the file.
  static func expect(
    _ text: String, is name: String, sourceLocation: SourceLocation = #_sourceLocation
  ) throws {
    let url = fixtures.appending(path: "kubernetes/" + name)
    if ProcessInfo.processInfo.environment["UPDATE_GOLDEN"] == "1" {
      try FileManager.default.createDirectory(
        at: url.deletingLastPathComponent(), withIntermediateDirectories: true)
      return try Data(text.utf8).write(to: url)
    }
    let recorded = try String(contentsOf: url, encoding: .utf8)
    #expect(text == recorded, "\(name)", sourceLocation: sourceLocation)
  }
}
