// A machine is missing once a single survey has found no sign of it. That may be wrong, so nothing
// follows from it but what is cheap to undo, and it is in no log.

package import Membership

/// The machines that a leader takes for missing.
package struct MissingNodes: Sendable {
  /// The silence that it takes. Each false alarm doubles it.
  private static let patience = Duration.seconds(2)
  /// For how long a false alarm counts.
  private static let memory = Duration.seconds(600)
  /// For how long a verdict holds if no survey repeats it.
  package static let validity: Duration = .seconds(6)

  /// When the first survey without a sign began, and when the last one ended.
  private var verdicts: [NodeID: (since: Duration, renewed: Duration)] = [:]
  private var falseAlarms: [NodeID: (count: Int, last: Duration)] = [:]

  package init() {}

  package func all(at now: Duration) -> Set<NodeID> {
    Set(verdicts.filter { now - $1.renewed < Self.validity }.keys)
  }

  /// Takes in that the surveys from `since` until now have found no sign of a machine.
  package mutating func miss(_ node: NodeID, since: Duration, silence: Duration, at now: Duration) {
    guard silence >= Self.patience * (1 << falseAlarms(of: node, at: now)) else { return }
    verdicts[node] = (since, now)
  }

  mutating func noteSign(of node: NodeID, at time: Duration) {
    guard let verdict = verdicts[node], time > verdict.since else { return }
    verdicts[node] = nil
    guard time - verdict.since < OutageWatch.downAfter else { return }
    falseAlarms[node] = (min(3, falseAlarms(of: node, at: time) + 1), time)
  }

  private func falseAlarms(of node: NodeID, at now: Duration) -> Int {
    falseAlarms[node].map { now - $0.last < Self.memory ? $0.count : 0 } ?? 0
  }
}
