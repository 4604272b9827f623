import FeatureKit
import Logging
import Membership
import Platform
import Projections

/// Keeps this node's settings of Kubernetes and their files current. In a rollout the leader says
/// when a node's turn has come; this is for nodes that join, return or were left out.
struct SettingsKeeper: Keeper {
  let condition: ConditionID = "settings"
  let duty = "follow the settings of Kubernetes"
  let spacing = Duration.milliseconds(200)
  /// Grows when the settings may have changed.
  let changes: VersionSignal
  /// Returns a number that changes with them; nil if only `refresh` can tell.
  let index: @Sendable () async -> UInt64?
  /// Fetches and stores them. Returns false if it has to be called again soon.
  let refresh: @Sendable () async throws -> Bool
  var known: UInt64?

  var signals: [VersionSignal] { [changes] }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let current = await index()
    if current == nil || current != known, try await !refresh() {
      return pass.again(after: .seconds(5))
    }
    known = current
    pass.again(after: .seconds(60))
  }
}
