// Events in a terminal, beside a lane for each node that shows its role.
//
// In a file or a pipe, a line has everything that `muster events` prints. On a screen, lines are
// cut to its width. A narrow screen shows dates on lines of their own, and no actors.

import Basics
import Membership
package import Projections

/// Events with lanes, as `muster events --graph` prints them.
package struct EventGraph: Sendable {
  package let text: String

  /// - Parameter lines: the events to draw, in order.
  package init(_ history: EventHistory, _ lines: [EventLine], style: Screen = .pipe) throws {
    guard let first = lines.first?.recorded.index, let last = lines.last?.recorded.index else {
      text = ""
      return
    }
    let wanted = Dictionary(lines.map { ($0.recorded.index, $0) }) { a, _ in a }
    var lanes: [NodeID] = []
    var sheet = GraphSheet(style: style)
    try history.walk(from: first, through: last) { recorded, before, after in
      for member in before.nodes + after.nodes
      where member.isControlPlane && !lanes.contains(member.id) {
        lanes.append(member.id)
        sheet.names.append(member.name)
      }
      guard let line = wanted[recorded.index] else { return true }
      let touched = recorded.envelope.event.nodes
      let marks = lanes.map { id in
        ScreenMark(before.node(id), after.node(id), leads: after.leader == id, touched.contains(id))
      }
      sheet.rows.append((marks, line, Facts.canLose(after)))
      return true
    }
    text = sheet.text
  }
}

extension ScreenMark {
  /// Creates the mark in a node's lane beside an event.
  fileprivate init(_ before: Member?, _ after: Member?, leads: Bool, _ isTouched: Bool) {
    let wasActive = before?.isActive == true
    guard let after, after.isActive else {
      self = wasActive ? .leaves : .nothing
      return
    }
    switch after.datastoreRole {
    case nil where !wasActive: self = .joins
    case _ where !wasActive: self = .leader
    case _ where after.isSuspected: self = isTouched ? .failed : .staysSuspected
    case _ where leads: self = isTouched ? .leader : .leads
    case .voter: self = isTouched ? .voter : .votes
    case .standby: self = isTouched ? .standby : .follows
    case .spare, nil: self = isTouched ? .other : .follows
    }
  }
}

/// The rows of the graph, which become text once the names of all lanes are known.
private struct GraphSheet {
  var style: Screen
  var names: [String] = []
  var rows: [(marks: [ScreenMark], line: EventLine, canLose: Int)] = []

  private var isNarrow: Bool { (style.width ?? .max) < 120 }
  /// Whether lanes are labelled with letters, explained at the end, because names would take more
  /// than a third of the screen.
  private var hasLetters: Bool {
    names.reduce(0) { $0 + $1.count + 1 } > (style.width ?? 240) / 3
  }
  private var headings: [String] {
    guard hasLetters else { return names }
    let letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ".map(String.init)
    return names.indices.map { letters[$0 % letters.count] }
  }

  var text: String {
    let headings = headings
    let lanes = headings.map { $0.count }
    let words = EventText(isJSON: false)
    var out = line(
      "LOSE  ", nil, headings.joined(separator: " "), nil,
      isNarrow ? "INDEX  TIME      EVENT" : words.header?.trimmed ?? "")
    var day = ""
    for row in rows {
      let time = row.line.recorded.envelope.time.rfc3339
      if isNarrow, time.prefix(10) != day {
        day = String(time.prefix(10))
        out += "── \(day) ──\n"
      }
      let cells = zip(row.marks, lanes).map { mark, width in
        style.painted(mark.rawValue, mark.colour) + String(repeating: " ", count: width - 1)
      }
      let missing = lanes.dropFirst(row.marks.count).map { String(repeating: " ", count: $0) }
      let band = String(repeating: "█", count: min(row.canLose, 3))
      out += line(
        "\(row.canLose) \(band)" + String(repeating: " ", count: 4 - band.count),
        row.canLose > 0 ? .green : .yellow, (cells + missing).joined(separator: " "), lanes,
        isNarrow ? narrow(row.line) : words.line(row.line).trimmed)
    }
    return out + legend
  }

  /// - Parameter lanes: the widths of the lanes if `cells` contains colour codes; nil if it is
  ///   plain text.
  private func line(
    _ band: String, _ colour: Screen.Colour?, _ cells: String, _ lanes: [Int]?, _ words: String
  ) -> String {
    let width = lanes.map { $0.reduce(0, +) + max(0, $0.count - 1) } ?? cells.count
    let room = (style.width ?? .max) - 6 - width - 2
    var words = words
    if words.count > room { words = String(words.prefix(max(0, room - 1))) + "…" }
    return style.painted(band, colour) + cells + "  " + words + "\n"
  }

  private func narrow(_ line: EventLine) -> String {
    let envelope = line.recorded.envelope
    let index = "\(line.recorded.index)"
    var effect = line.effect ?? EventText.unknownEffect
    if !envelope.reason.isEmpty { effect += " (reason: \(envelope.reason))" }
    return String(repeating: " ", count: max(0, 5 - index.count)) + index + "  "
      + envelope.time.rfc3339.dropFirst(11).prefix(8) + "  "
      + EventText.printable("\(envelope.event.type.name)  \(effect)")
  }

  private var legend: String {
    var text = "\n"
    if hasLetters {
      text += wrapped(zip(headings, names).map { "\($0) \($1)" }) + "\n"
    }
    let marks: [(ScreenMark, String)] = [
      (.leader, "leader"), (.voter, "voter"), (.standby, "standby"), (.other, "spare or none"),
      (.failed, "suspected"), (.joins, "joins"), (.leaves, "goes"), (.leads, "leads on"),
      (.votes, "votes on"), (.follows, "follows on"), (.staysSuspected, "still suspected"),
    ]
    return text
      + wrapped(["LOSE: voters that may be lost"] + marks.map { "\($0.rawValue) \($1)" }) + "\n"
  }

  /// Joins parts with line breaks where the screen's width requires them.
  private func wrapped(_ parts: [String]) -> String {
    var lines: [String] = []
    for part in parts {
      if let last = lines.last, last.count + 2 + part.count <= style.width ?? 120 {
        lines[lines.count - 1] = last + "  " + part
      } else {
        lines.append(part)
      }
    }
    return lines.joined(separator: "\n")
  }
}

extension String {
  /// The string without its final newline.
  fileprivate var trimmed: String { hasSuffix("\n") ? String(dropLast()) : self }
}

extension Facts {
  /// Returns how many more voters may fail, as recorded.
  static func canLose(_ cluster: Cluster) -> Int {
    Verdict(cluster, Observation(recorded: cluster)).canLose
  }
}
