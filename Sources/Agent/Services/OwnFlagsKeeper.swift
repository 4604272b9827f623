import FeatureKit
import Membership
import Platform
import Projections

/// Has the log record which flags this node has of its own, so that every node can show them.
struct OwnFlagsKeeper: Keeper {
  let condition: ConditionID = "own-flags"
  let duty = "record the flags in args/"
  /// Components come up one after another, and one event is enough for all.
  let spacing = Duration.seconds(3)
  let changes: VersionSignal
  /// Returns nil while the cluster has no settings.
  let flags: @Sendable () async -> [Setting]?
  let report: @Sendable ([Setting]) async throws -> Void
  /// The flags in the last pass, and those in the log.
  var seen: [Setting]?
  var reported: [Setting]?

  var signals: [VersionSignal] { [changes] }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    guard let current = await flags(), current != reported else { return }
    guard exchange(&seen, with: current) == current else { return pass.again(after: spacing) }
    try await report(current)
    reported = current
  }
}
