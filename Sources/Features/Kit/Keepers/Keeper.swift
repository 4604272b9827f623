import Basics
import Membership
package import Platform
package import Projections

/// Keeps one condition of a node true. It has no loop, no retries and no way to `health` of its
/// own: `KeeperLoop` has those.
package protocol Keeper: Sendable {
  /// No two keepers of a node have the same one.
  var condition: ConditionID { get }
  /// Completes "muster cannot ...", like `empty the trash`.
  var duty: String { get }
  /// A pass follows whenever one of these grows.
  var signals: [VersionSignal] { get }
  /// The least time between two passes, which collects a burst of signals.
  var spacing: Duration { get }
  /// The most time between a pass that throws and the next one.
  var longestPause: Duration { get }
  /// The condition fails while a pass takes longer.
  var longestPass: Duration { get }

  /// Does all that is due. The condition holds unless it throws, or reports a problem.
  mutating func pass(_ pass: inout KeeperPass) async throws
  /// Returns the alert for an error of `pass` that lasts.
  func alert(about reason: String, on node: String) -> Alert
  /// Releases what the keeper holds, after its last pass.
  func stop() async
}

extension Keeper {
  package var signals: [VersionSignal] { [] }
  package var spacing: Duration { .zero }
  package var longestPause: Duration { .seconds(10) }
  package var longestPass: Duration { .seconds(600) }
  package func stop() async {}

  package func alert(about reason: String, on node: String) -> Alert {
    Alert(
      condition, of: node, text: "on \(node), muster cannot \(duty): \(reason)",
      fix: "remove that cause on \(node); muster tries again by itself")
  }
}

extension Failure {
  /// Returns an error as one that a restart of something else explains, for half a minute.
  package static func unanswered(_ error: any Error) -> Failure {
    Failure("\(error)", .unreachable)
  }
}
