import Basics
import FeatureKit
import Logging
import Membership
import NodeKit
import Platform
import Projections

/// Finishes the undo that the log has. That is the leader's job, unless it has no archive that
/// reaches back far enough: an arbiter has none. So another node takes over after a while.
struct UndoKeeper: Keeper {
  private static let takeover = Duration.seconds(15)
  /// How long a node tries before it gives up.
  private static let timeout = Duration.seconds(120)

  let condition: ConditionID = "undo"
  let duty = "finish the undo"
  let spacing = Duration.milliseconds(100)
  let log: any ControlPlaneAccess
  let undoing: UndoOperation
  /// The index of the open undo, and since when this node knows it.
  var seen = (index: 0 as UInt64, since: Instant.zero)

  var signals: [VersionSignal] { [log.applied] }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    guard let undo = await log.cluster().setup.archive.undo else { return }
    if seen.index != undo.index { seen = (undo.index, pass.clock.now) }
    let age = pass.clock.now - seen.since
    pass.again(after: spacing)
    guard await log.isLeading() || age > Self.takeover else { return }

    var problem = ""
    do {
      try await undoing.carryOut(undo.value, begunAt: undo.index)
    } catch  where !Task.isCancelled && (age > Self.timeout || error.exitStatus == .refused) {
      problem = VolumeEvent.recordable("\(error)")
    }
    try await undoing.agent.append(
      .archive(.undoEnded(after: undo.index, problem: problem)), actor: pass.node)
  }
}
