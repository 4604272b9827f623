// A machine is missing once a single survey has found no sign of it. That may be wrong, so nothing
// follows from it but what is cheap to undo, and it is in no log.

package import Basics
package import Membership

/// The machines that a leader takes for missing.
package struct MissingNodes: Sendable {
  /// The silence after which a machine is missing. Each false alarm doubles it.
  private static let silenceThreshold = Duration.seconds(2)
  /// For how long a false alarm counts.
  private static let memory = Duration.seconds(600)
  /// For how long a verdict holds if no survey repeats it.
  package static let validity: Duration = .seconds(6)

  /// When the first survey without a sign began, and when the last one ended.
  private var verdicts: [NodeID: (since: Instant, renewed: Instant)] = [:]
  private var falseAlarms: [NodeID: (count: Int, last: Instant)] = [:]

  package init() {}

  package func all(at now: Instant) -> Set<NodeID> {
    Set(verdicts.filter { now - $1.renewed < Self.validity }.keys)
  }

  /// Takes in that the surveys from `since` until now have found no sign of a machine.
  package mutating func miss(_ node: NodeID, since: Instant, silence: Duration, at now: Instant) {
    guard silence >= Self.silenceThreshold * (1 << falseAlarms(of: node, at: now)) else { return }
    verdicts[node] = (since, now)
  }

  mutating func noteSign(of node: NodeID, at time: Instant) {
    guard let verdict = verdicts[node], time > verdict.since else { return }
    verdicts[node] = nil
    guard time - verdict.since < OutageJudge.downAfter else { return }
    falseAlarms[node] = (min(3, falseAlarms(of: node, at: time) + 1), time)
  }

  private func falseAlarms(of node: NodeID, at now: Instant) -> Int {
    falseAlarms[node].map { now - $0.last < Self.memory ? $0.count : 0 } ?? 0
  }
}
