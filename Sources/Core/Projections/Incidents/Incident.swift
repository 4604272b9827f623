package import Basics
package import Membership

/// One cause of trouble with all its symptoms, from the first sign to the end of the last one.
package struct Incident: Hashable, Sendable, Identifiable {
  /// A time in which the cluster lacked something.
  package struct Loss: Hashable, Sendable {
    /// What was lost; the worst comes first.
    package enum Kind: String, Sendable {
      case writes = "no writes"
      case highAvailability = "no high availability"
    }

    package var kind: Kind
    package var from: Timestamp
    /// Nil while it lasts.
    package var to: Timestamp?
    /// The event that shows it.
    package var index: UInt64
    /// False if it may have begun later.
    package var isExact = true
  }

  /// For this long after its last event, late signs may still join an incident.
  package static let settleTime: Duration = .seconds(20)

  /// The index of its first event.
  package let id: UInt64
  /// In the order of the log; never empty.
  var signs: [Sign]
  /// The times without high availability.
  var availabilityLosses: [Loss] = []
  /// The voters that an earlier incident had taken away when this one's outage began, with its id.
  var absentVoters: [String: UInt64] = [:]
  /// The newest event that added or ended a sign.
  var lastIndex: UInt64
  package var lastTime: Timestamp

  init(_ sign: Sign) {
    id = sign.index
    signs = [sign]
    lastIndex = sign.index
    lastTime = sign.recorded
  }

  /// The signs that explain the others; never empty.
  var causes: [Sign] {
    if let standstill { return [standstill] }
    let first = signs.min { $0.kind < $1.kind } ?? signs[0]
    return signs.filter {
      $0.kind == .alert
        ? first.kind == .alert && $0.condition == first.condition : $0.kind == first.kind
    }
  }

  /// The note that servers stood still or slept, if it coincides only with planned absences. These
  /// explain a jump of the clock only if the server that saw it was shut down, too: a clock without
  /// a battery misses that time.
  private var standstill: Sign? {
    let machines = signs.filter { $0.kind == .machine }
    guard !machines.isEmpty, machines.allSatisfy(\.isPlanned) else { return nil }
    let shutDown = signs.filter { [Trouble.stopped, Trouble.stoppedLast].contains($0.condition) }
      .map(\.trouble.key.subject)
    return signs.first {
      $0.trouble.isNote && $0.trouble.node == nil
        && ($0.condition == Trouble.noLeader || !shutDown.contains($0.recorder))
    }
  }

  /// The condition of its cause.
  package var condition: String { causes[0].condition }

  package var began: Timestamp { earliest(of: signs).since }

  /// False if no node saw it begin, as after a power cut of all. `began` is then the earliest
  /// possible time.
  package var isBeginningExact: Bool { !earliest(of: signs).hasUnknownBeginning }

  /// Nil while it is open.
  package var ended: Timestamp? { Self.end(of: signs) }

  /// The index of the event that ended it; nil while it is open.
  package var endIndex: UInt64? { ended == nil ? nil : lastIndex }

  package func duration(at now: Timestamp) -> Duration { max(.zero, (ended ?? now) - began) }

  /// Returns whether it has ended, and no later event can change it.
  package func isFinal(at now: Timestamp) -> Bool {
    ended != nil && now > lastTime + Self.settleTime
  }

  /// Returns whether an operator's work explains it. That ends if a symptom outlasts the work.
  package func isPlanned(at now: Timestamp) -> Bool {
    guard causes.allSatisfy(\.isPlanned) else { return false }
    guard let end = Self.end(of: causes) else { return true }
    return signs.allSatisfy { $0.isPlanned || $0.end?.time ?? now <= end + Trouble.startTime }
  }

  /// Its troubles, by the indexes of their first events, and of the last that made each worse.
  package var troubles: [UInt64: Trouble] {
    let pairs = signs.flatMap { [($0.index, $0.trouble), ($0.worsening ?? $0.index, $0.trouble)] }
    return Dictionary(pairs) { first, _ in first }
  }

  /// What the cluster lacked, the worst first.
  package var losses: [Loss] {
    let outages = signs.filter { $0.kind == .outage || $0.isNote }
    // A change of voters passes through states that last for no time to speak of.
    let availabilityLosses = availabilityLosses.filter { loss in
      loss.to.map { $0 - loss.from >= .seconds(1) } ?? true
    }
    guard !outages.isEmpty else { return availabilityLosses }
    // The majority may have outlived a machine that stopped. A witness knows when it was lost.
    let first = earliest(of: hasWitness ? outages.filter { $0.kind == .outage } : outages)
    let outage = Loss(
      kind: .writes, from: first.since, to: Self.end(of: outages), index: first.index,
      isExact: !first.hasUnknownBeginning)
    return [outage] + availabilityLosses
  }

  /// Returns whether an event began or ended one of its signs.
  package func hasSign(at index: UInt64) -> Bool {
    signs.contains { $0.index == index || $0.end?.index == index }
  }

  /// Whether a server saw an outage begin.
  private var hasWitness: Bool { !witnesses.isEmpty }

  /// The notes of the servers that saw an outage begin.
  private var witnesses: [Sign] {
    let restarted = signs.filter { $0.kind == .machine && $0.isNote }.map(\.trouble.node)
    return signs.filter {
      $0.kind == .outage && $0.trouble.isNote && !$0.hasUnknownBeginning
        && !restarted.contains($0.trouble.node)
    }
  }

  private func earliest(of some: [Sign]) -> Sign {
    let exact = hasWitness ? some.filter { !$0.hasUnknownBeginning } : some
    return exact.min { $0.since < $1.since } ?? some[0]
  }

  /// Returns the end of the last sign; nil if one is open.
  static func end(of signs: [Sign]) -> Timestamp? {
    signs.contains { $0.end == nil } ? nil : signs.compactMap(\.end?.time).max()
  }

  /// Returns the first open sign of one of these machines.
  func openSign(among nodes: [NodeID]) -> Sign? {
    signs.first { sign in
      sign.kind == .machine && sign.end == nil && nodes.contains { $0 == sign.trouble.node }
    }
  }

  /// Returns the place of the open sign of a note's machine, if that was silent before.
  func silence(before note: Sign) -> Int? {
    guard note.kind == .machine, let end = note.end?.time else { return nil }
    return signs.firstIndex {
      $0.end == nil && $0.isSilence && $0.trouble.node == note.trouble.node && $0.recorded < end
    }
  }

  /// Returns whether a new sign belongs here. A symptom attracts no further signs.
  func accepts(_ sign: Sign) -> Bool {
    (causes + signs.filter { $0.kind == .outage }).contains { $0.isRelated(to: sign) }
  }
}
