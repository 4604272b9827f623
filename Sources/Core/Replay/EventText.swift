// Formats events for `muster events`, whether an agent answers or a stopped node's log is read.

import Basics
import Membership

/// Formats events as JSON lines, or as a table with fixed column widths, whose first line can be
/// printed before the last one is known.
package struct EventText: Sendable {
  package var isJSON: Bool
  /// The width of the actor column.
  private var actorWidth: Int

  /// - Parameter names: the nodes that may act. The longest name sets the width of the actor
  ///   column.
  package init(isJSON: Bool, names: [String] = []) {
    self.isJSON = isJSON
    actorWidth = min(40, max(16, (names.map(\.count).max() ?? 0) + "root@".count))
  }

  /// Fits the actor column to these events.
  package mutating func fit(_ lines: [EventLine]) {
    actorWidth = min(40, max(16, lines.map(\.actor.count).max() ?? 0))
  }

  private static let typeWidth = EventType.allCases.map(\.name.count).max() ?? 0

  /// The table's header, with a newline; nil for JSON.
  package var header: String? {
    isJSON ? nil : row("INDEX", "TIME", "ACTOR", "EVENT", "EFFECT")
  }

  /// Returns one event as a line, with a newline.
  package func line(_ line: EventLine) -> String {
    if isJSON { return line.document.line }
    let envelope = line.recorded.envelope
    var effect = line.effect ?? Self.unknownEffect
    if !envelope.reason.isEmpty { effect += " (reason: \(envelope.reason))" }
    return row(
      "\(line.recorded.index)", envelope.time.rfc3339, line.actor,
      envelope.event.type.name, effect)
  }

  /// Stands for the effect of an event if the state before it is unknown.
  static let unknownEffect = "unknown: the state before it is not held"

  private func row(
    _ index: String, _ time: String, _ actor: String, _ event: String, _ effect: String
  ) -> String {
    var text =
      String(repeating: " ", count: max(0, 5 - index.count)) + index + "  " + Self.padded(time, 20)
      + "  " + Self.padded(Self.printable(actor), actorWidth) + "  "
      + Self.padded(event, Self.typeWidth)
      + "  " + Self.printable(effect)
    while text.hasSuffix(" ") { text.removeLast() }
    return text + "\n"
  }

  /// Appends spaces up to a width.
  static func padded(_ text: String, _ width: Int) -> String {
    text + String(repeating: " ", count: max(0, width - text.count))
  }

  /// Replaces control characters, so that text from a client cannot control the terminal.
  static func printable(_ text: String) -> String {
    String(
      String.UnicodeScalarView(
        text.unicodeScalars.map { $0.value < 32 || (0x7f...0x9f).contains($0.value) ? "?" : $0 }))
  }
}

/// Joins texts with spaces; `none` if there are none.
func listOrNone(_ values: [String]) -> String {
  values.isEmpty ? "none" : values.joined(separator: " ")
}
