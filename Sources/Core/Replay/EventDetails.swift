// One event with its causes, effects and changes, as `muster show` prints it.

package import Basics
import EventLog
import Membership
import Projections

/// An event with what it changed, and the events that are linked to it.
package struct EventDetails: Sendable {
  package var line: EventLine
  package var changes: [FactChange]
  package var causes: [(line: EventLine, words: String)]
  package var effects: [(line: EventLine, words: String)]
  /// The views that changed.
  package var views: [ViewChange]

  package struct ViewChange: Hashable, Sendable {
    package var name: String
    package var before: String
    package var after: String
  }

  /// Collects the details of the event at an index.
  package init(_ history: EventHistory, index: UInt64) throws {
    let hash = try history.source.hash(at: index)
    guard try index == 0 || history.knowsState(at: index - 1) else {
      line = EventLine(try history.event(at: index), hash: hash)
      changes = []
      causes = []
      effects = []
      views = []
      return
    }
    var shown: (EventLine, [FactChange], [EventCause], [ViewChange])?
    try history.walk(from: index, through: index) { recorded, before, after in
      shown = (
        EventLine(recorded, hash: hash, before: before, after: after),
        FactChange.between(Facts(before), Facts(after)),
        try history.causes(of: recorded, before: before),
        Self.views(before, after)
      )
      return false
    }
    guard let (line, changes, links, views) = shown else {
      throw HistoryQueryError("there is no event at index \(index)")
    }
    self.line = line
    self.changes = changes
    self.views = views
    causes = try links.map { (line: try history.line(at: $0.index), words: $0.words) }
    effects = try history.effects(of: index).map {
      (line: try history.line(at: $0.event.index), words: $0.words)
    }
  }

  private static func views(_ before: Cluster, _ after: Cluster) -> [ViewChange] {
    let now = after.lastTime
    return zip(ReplayedViews.texts(before, now: now), ReplayedViews.texts(after, now: now))
      .compactMap { old, new in
        // The changed facts are listed on their own.
        old.text == new.text || old.name == "facts"
          ? nil : ViewChange(name: old.name, before: old.text, after: new.text)
      }
  }

  package var text: String {
    let envelope = line.recorded.envelope
    var text = "event \(line.recorded.index)  \(envelope.event.type.name)\n"
    func field(_ name: String, _ value: String) {
      text += "  \(EventText.padded(name, 10))\(EventText.printable(value))\n"
    }
    field("effect", line.effect ?? EventText.unknownEffect)
    field("time", envelope.time.rfc3339Milliseconds)
    field("term", "\(line.recorded.term)")
    field("actor", line.actorName.map { "\($0) (\(envelope.actor))" } ?? envelope.actor)
    if !envelope.reason.isEmpty { field("reason", envelope.reason) }
    field("command", envelope.command.description)
    field("hash", line.hash)
    text += "data\n"
    if case .object(let fields) = envelope.event.document {
      for (name, value) in fields {
        let items = value.elements.map { "    - " + $0.line }.joined()
        text += items.isEmpty ? "  \(name): \(value.line)" : "  \(name):\n\(items)"
      }
    }
    func links(_ title: String, _ links: [(line: EventLine, words: String)]) {
      guard !links.isEmpty else { return }
      text += title + "\n"
      for link in links {
        text +=
          "  \(link.line.recorded.index) \(link.line.recorded.envelope.event.type.name): "
          + "\(EventText.printable(link.line.effect ?? "")) (\(link.words))\n"
      }
    }
    links("caused by", causes)
    links("led to", effects.map { (line: $0.line, words: "this \($0.words)") })
    text += "changed\n"
    if line.effect == nil {
      text += "  \(EventText.unknownEffect)\n"
    } else if changes.isEmpty {
      text += "  nothing but the index and the time\n"
    }
    text += changes.map { "  \(EventText.printable($0.text))\n" }.joined()
    for view in views {
      text += "\(view.name) before\n" + Self.indented(view.before)
      text += "\(view.name) after\n" + Self.indented(view.after)
    }
    return text
  }

  private static func indented(_ text: String) -> String {
    text.split(separator: "\n", omittingEmptySubsequences: false).dropLast(
      text.hasSuffix("\n") ? 1 : 0
    ).map { $0.isEmpty ? "\n" : "  \($0)\n" }.joined()
  }

  package var document: JSONValue {
    func links(_ links: [(line: EventLine, words: String)]) -> JSONValue {
      .objects(links) {
        [
          ("index", .number($0.line.recorded.index)),
          ("type", .string($0.line.recorded.envelope.event.type.name)),
          ("effect", .string($0.line.effect)), ("words", .string($0.words)),
        ]
      }
    }
    let views = JSONValue.objects(views) {
      [("name", .string($0.name)), ("before", .string($0.before)), ("after", .string($0.after))]
    }
    return .answer([
      ("event", line.document), ("causedBy", links(causes)), ("ledTo", links(effects)),
      ("changes", .array(changes.map(\.document))), ("views", views),
    ])
  }
}

extension EventHistory {
  /// Returns one event with its effect.
  package func line(at index: UInt64) throws -> EventLine {
    guard let line = try lines(from: index, through: index).first else {
      throw HistoryQueryError("there is no event at index \(index)")
    }
    return line
  }

  /// Returns the events of a range with their effects.
  func lines(from first: UInt64, through last: UInt64, only indexes: Set<UInt64>? = nil) throws
    -> [EventLine]
  {
    var filter = EventFilter(from: first, to: last)
    filter.indexes = indexes
    var lines: [EventLine] = []
    var reader = EventReader()
    try reader.lines(filter, of: self) { lines.append($0) }
    return lines
  }

  /// Returns several events with their effects. Events near each other are read together.
  func lines(at indexes: Set<UInt64>) throws -> [UInt64: EventLine] {
    var found: [UInt64: EventLine] = [:]
    var rest = indexes.sorted()[...]
    while let first = rest.first {
      var last = first
      while let next = rest.first, next - last <= 2048 {
        last = next
        rest.removeFirst()
      }
      for line in try lines(from: first, through: last, only: indexes) {
        found[line.recorded.index] = line
      }
    }
    return found
  }

  /// Returns several events without their effects. This takes only one later state, for the names
  /// of nodes.
  func plainLines(at indexes: Set<UInt64>, names later: Cluster) throws -> [UInt64: EventLine] {
    var found: [UInt64: EventLine] = [:]
    for index in indexes {
      let recorded = try event(at: index)
      found[index] = EventLine(
        recorded, hash: try source.hash(at: index),
        actorName: NodeID(recorded.envelope.actor).map { later.name(of: $0) })
    }
    return found
  }
}
