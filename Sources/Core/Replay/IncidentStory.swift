// Tells one incident: its signs, what was lost, what muster and people did, and how it ended.

package import Basics
import Membership
package import Projections

/// An incident with its steps.
package struct IncidentStory: Sendable {
  /// One thing that happened.
  package struct Step: Sendable {
    package enum Kind: String, Sendable {
      case firstSign = "first sign"
      case sign, lost, muster, person, over
    }

    package var kind: Kind
    /// The true time, which may be before its event.
    package var time: Timestamp
    package var index: UInt64
    package var text: String
  }

  package let incident: Incident
  /// In the order of their times.
  package let steps: [Step]
  /// The events whose actions are left out, because there are too many; nil if none are.
  private let omitted: ClosedRange<UInt64>?
  private let now: Timestamp

  private static let actionLimit = 100
  /// What muster does about a machine: for the whole cluster, and to that machine.
  private static let clusterReactions: Set<EventType> = [
    .leaderElected, .roleAssigned, .rolesSettled, .addressAssigned,
  ]
  private static let machineReactions: Set<EventType> = [
    .nodeSuspected, .nodeRecovered, .nodeDown, .nodeFenced, .nodeUp, .replicaLost,
    .replicaRefetched,
    .maintenanceExited, .rolloutAdvanced,
  ]

  /// - Parameter now: the time up to which the history is known to be complete.
  package init(_ incident: Incident, in history: EventHistory, now: Timestamp) throws {
    self.incident = incident
    self.now = now
    let first = min(incident.id, try history.firstIndex(incident.began))
    let last = incident.endIndex ?? history.head
    var actions: [Step] = []
    var omitted: ClosedRange<UInt64>?
    try history.walk(from: first, through: last) { recorded, before, after in
      guard let kind = Self.kind(of: recorded.envelope, in: incident, after) else { return true }
      guard actions.count < Self.actionLimit else {
        omitted = recorded.index...last
        return false
      }
      let line = EventLine(recorded, hash: "", before: before, after: after)
      actions.append(
        Step(
          kind: kind, time: recorded.envelope.time, index: recorded.index,
          text: Self.text(line, kind)))
      return true
    }
    self.omitted = omitted
    steps = (Self.steps(of: incident) + actions).enumerated()
      .sorted { ($0.element.time, $0.offset) < ($1.element.time, $1.offset) }.map(\.element)
  }

  private static func steps(of incident: Incident) -> [Step] {
    let periods = incident.periods
    let signs = periods.enumerated().map { number, period in
      Step(
        kind: number == 0 ? .firstSign : .sign, time: period.from, index: period.index,
        text: period.text)
    }
    let losses = incident.losses.map { loss in
      let end = loss.to.map { " until \($0.rfc3339)" } ?? ", so far"
      let text = loss.kind.rawValue + end + (loss.isExact ? "" : " (it may have begun later)")
      return Step(kind: .lost, time: loss.from, index: loss.index, text: text)
    }
    let ends = periods.compactMap { period in
      period.end.map { Step(kind: .over, time: $0.time, index: $0.index, text: $0.text) }
    }
    return signs + losses + ends
  }

  /// Returns who acted in an event; nil if it is no part of the story.
  private static func kind(of envelope: Envelope, in incident: Incident, _ state: Cluster)
    -> Step.Kind?
  {
    let type = envelope.event.type
    if envelope.actor.contains("@") || envelope.event.joined != nil { return .person }
    if type == .backupEnded { return incident.isAboutBackups ? .muster : nil }
    let machines = incident.machines
    if case .setup(.volume(.moving(let transfer))) = envelope.event {
      return machines.contains(transfer.from) ? .muster : nil
    }
    if clusterReactions.contains(type) {
      return machines.isEmpty && incident.losses.isEmpty ? nil : .muster
    }
    guard machineReactions.contains(type) else { return nil }
    return envelope.event.nodes.contains { machines.contains(state.name(of: $0)) } ? .muster : nil
  }

  private static func text(_ line: EventLine, _ kind: Step.Kind) -> String {
    let envelope = line.recorded.envelope
    let actor = kind == .person ? " by \(line.actor)" : ""
    return "\(envelope.event.type.name)\(actor): \(line.effect ?? "")"
      + (envelope.reason.isEmpty ? "" : " (reason: \(envelope.reason))")
  }

  /// Returns the story as text.
  /// - Parameter option: the option with which commands find this history.
  package func text(option: String) -> String {
    let mark = incident.isPlanned(at: now) ? " (planned)" : ""
    let doubt = incident.isBeginningExact ? "" : " or later; no server saw it begin"
    var lines = [
      "incident \(incident.id)\(mark): \(incident.cause)",
      "impact: \(incident.impact)",
      "began:  \(incident.began.rfc3339)\(doubt)",
    ]
    if let ended = incident.ended, let how = incident.endedBy {
      lines.append("ended:  \(ended.rfc3339), after \(incident.lasted): \(how)")
    } else {
      let rest = incident.remainingSymptom.map { "; its cause is over, but \($0)" } ?? ""
      lines += ["ended:  not by \(now.rfc3339)\(rest)", "next:   \(incident.fix)"]
    }
    if incident.isSummary {
      lines.append("note:   the log has only a summary of the repeated or many failures")
    }
    let rows = steps.map {
      [$0.time.rfc3339, "\($0.index)", $0.kind.rawValue, EventText.printable($0.text)]
    }
    let rest = omitted.map {
      "Later actions: muster events \($0.lowerBound)..\($0.upperBound)\(option)\n"
    }
    return lines.map { EventText.printable($0) + "\n" }.joined() + "\n"
      + TextTable(header: ["TIME", "EVENT", "STEP", "WHAT"], rows: rows).render() + (rest ?? "")
  }

  package var document: JSONValue {
    let steps = JSONValue.objects(steps) {
      [
        ("time", .string($0.time.rfc3339)), ("index", .number($0.index)),
        ("step", .string($0.kind.rawValue)), ("text", .string($0.text)),
      ]
    }
    return .answer([
      ("asOf", .string(now.rfc3339)), ("incident", incident.document(at: now)), ("steps", steps),
      ("allSteps", .bool(omitted == nil)),
    ])
  }
}
