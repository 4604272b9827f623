// Events on a terminal, which is too narrow for the table that a pipe gets.

import Basics
import Membership
import Projections
import Replay

extension Screen {
  private static let indexWidth = 5
  /// The types of events that record a failure.
  private static let failures: Set<String> = [
    "node.suspected", "node.down", "replica.lost", "trouble.began",
  ]
  private static let recoveries: Set<String> = [
    "node.recovered", "node.up", "replica.refetched", "trouble.ended",
  ]

  /// Returns an event with a newline. Its effect follows on the same line, or else below.
  /// - Parameter remark: how the event relates to a question.
  func text(of line: EventLine, remark: String? = nil) -> String {
    let envelope = line.recorded.envelope
    let type = envelope.event.type.name
    let colour: Colour =
      Self.failures.contains(type) ? .red : Self.recoveries.contains(type) ? .green : .cyan
    let index = "\(line.recorded.index)"
    let padding = max(0, Self.indexWidth - index.count)
    let head =
      String(repeating: " ", count: padding) + "\(index)  \(envelope.time.rfc3339)  "
      + painted(type, colour) + " by " + escapedForDisplay(line.actorName ?? envelope.actor)
    var effect = line.effect ?? "its effect is unknown"
    if let remark { effect += " (\(remark))" }
    if !envelope.reason.isEmpty { effect += " (reason: \(envelope.reason))" }
    effect = escapedForDisplay(effect)
    let oneLine = "\(head): \(effect)"
    if wrapped(oneLine) == oneLine { return oneLine + "\n" }
    let margin = Self.indexWidth + 2
    return wrapped(head, indent: margin - padding) + "\n"
      + wrapped(String(repeating: " ", count: margin) + effect, indent: 0) + "\n"
  }

  /// Returns the answer of `muster why`.
  func text(of why: Why) -> String {
    guard isTerminal else { return why.text }
    return why.verdict.map { fitted($0) + "\n" }.joined() + "because\n"
      + why.chain.map { text(of: $0.line, remark: $0.words) }.joined()
  }

  /// Breaks the long lines of a report. One with a command stays whole, so that it can be copied.
  func fitted(_ report: String) -> String {
    guard isTerminal else { return report }
    return report.split(separator: "\n", omittingEmptySubsequences: false)
      .map { $0.contains("muster ") ? String($0) : wrapped(String($0)) }.joined(separator: "\n")
  }
}
