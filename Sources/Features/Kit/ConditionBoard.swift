import Basics
package import Membership
package import Platform
package import Projections

/// All conditions that a node knows of: its own, and those that other nodes report. `status`,
/// `health`, the doctor and the metrics take their alerts from here.
package final class ConditionBoard: Sendable {
  /// The time between two reports of a node. A report counts for three times as long.
  package static let reportInterval: Duration = .seconds(5)
  /// The most alerts in one report.
  package static let reportLimit: Int = 12

  private struct State {
    var posted: [ConditionID: [Condition]] = [:]
    /// The posted conditions, with printable texts.
    var shown: [ConditionID: [Condition]] = [:]
    var awaited: [ConditionID: Condition] = [:]
    var reports: [NodeID: (alerts: [Alert], at: Instant)] = [:]
    /// By name, so that a machine that takes the place of a node withdraws its stop.
    var stops: [String: Instant] = [:]
  }

  package let clock: any ServiceClock
  private let state = Shared(State())
  private let observer = Shared<@Sendable () -> [Alert]>({ [] })

  package init(clock: any ServiceClock) { self.clock = clock }

  // MARK: Writing

  /// Replaces all that one source has posted.
  package func post(_ conditions: [Condition], from source: ConditionID) {
    state.withLock { state in
      state.awaited[source] = nil
      let earlier = state.posted[source] ?? []
      guard conditions != earlier else { return }
      // Only texts that have changed are escaped again.
      let known = Dictionary(zip(earlier, state.shown[source] ?? [])) { first, _ in first }
      let shown = conditions.map { known[$0] ?? $0.printable }
      state.posted[source] = conditions.isEmpty ? nil : conditions
      state.shown[source] = conditions.isEmpty ? nil : shown
    }
  }

  /// Adds a condition until the next post of a source, which may never come.
  func awaitPost(from source: ConditionID, else condition: Condition) {
    state.withLock { $0.awaited[source] = condition }
  }

  /// Takes the failures that each control-plane node derives from its own view, at every reading.
  package func observe(_ failures: @escaping @Sendable () -> [Alert]) {
    observer.replace(by: failures)
  }

  /// Replaces the report of another node.
  package func note(_ alerts: [Alert], from node: NodeID) {
    let shown = alerts.prefix(Self.reportLimit).map { sent in
      var alert = sent.printable
      alert.kind = Alert.kubernetes
      return alert
    }
    state.withLock { $0.reports[node] = shown.isEmpty ? nil : (shown, clock.now) }
  }

  /// Notes that another node stops in order, or runs again.
  package func note(stops: Bool, from name: String) {
    state.withLock { $0.stops[name] = stops ? clock.now : nil }
  }

  /// Forgets the other nodes, when this one changes its cluster or its role.
  package func forgetReports() { state.withLock { ($0.reports, $0.stops) = ([:], [:]) } }

  // MARK: Reading

  /// Returns what one source has posted.
  package func conditions(from source: ConditionID) -> [Condition] {
    state.value.posted[source] ?? []
  }

  /// Returns the nodes that have reported a failure themselves, whatever its subject is.
  package func nodes(reporting id: ConditionID, ownID: NodeID) -> Set<NodeID> {
    let now = clock.now
    let others = state.value.reports.filter { _, report in
      now < report.at + Self.reportInterval * 3 && report.alerts.contains { $0.isOne(of: id) }
    }
    return Set(others.keys).union(ownAlerts.contains { $0.isOne(of: id) } ? [ownID] : [])
  }

  /// The names of the nodes whose agents have stopped in order, however long ago.
  package var stoppedAgents: Set<String> { Set(state.value.stops.keys) }

  private var own: [Condition] {
    let state = state.value
    let overdue = state.awaited.filter { $0.value.failure(at: clock.now) != nil }.mapValues {
      [$0.printable]
    }
    var all = state.shown.merging(overdue, uniquingKeysWith: +)
    // That source also has the failures of controllers, which a node's own problems may cause.
    let last = all.removeValue(forKey: .components) ?? []
    return all.sorted { $0.key.name < $1.key.name }.flatMap(\.value) + last
  }

  /// All conditions. Several may have one id and subject.
  package var conditions: [Condition] {
    let now = clock.now
    let reported = state.withLock { state in
      state.reports = state.reports.filter { now < $0.value.at + Self.reportInterval * 3 }
      return state.reports.sorted { $0.key < $1.key }.flatMap(\.value.alerts)
    }
    return own + (reported + observer.value().map(\.printable)).map(Condition.init(failing:))
  }

  /// The failures that this node has posted.
  package var ownAlerts: [Alert] { ranked(own).distinct }

  /// The first of those, which this node tells the control plane.
  package var report: [Alert] {
    var report: [Alert] = []
    for alert in ranked(own) where alert.kind == Alert.kubernetes && !report.contains(alert) {
      report.append(alert)
      if report.count == Self.reportLimit { break }
    }
    return report
  }

  /// All failures.
  package var alerts: [Alert] { ranked(conditions).distinct }

  /// The nodes that have announced a stop, of their agents or of Kubernetes. These are no failures.
  package var absences: [Alert] {
    let stops = state.value.stops.filter { clock.now < $0.value + Trouble.absenceLimit }
    let resting = alerts.compactMap { alert in
      alert.subject.flatMap { alert.saysStopped($0) ? $0 : nil }
    }
    return Set(stops.keys + resting).sorted().map {
      Alert(ConditionID(kind: Trouble.away), of: $0, text: "\($0) was stopped in order", fix: "")
    }
  }

  /// Causes come before what may follow from them, since `status` prints the first one's fix.
  private func ranked(_ conditions: [Condition]) -> [Alert] {
    let now = clock.now
    let certainFirst =
      conditions.filter { $0.unknownSince == nil } + conditions.filter { $0.unknownSince != nil }
    let byRank = Dictionary(grouping: certainFirst.compactMap { $0.failure(at: now) }, by: \.rank)
    return byRank.sorted { $0.key < $1.key }.flatMap(\.value)
  }
}

extension Condition {
  fileprivate var printable: Condition {
    var condition = self
    switch state {
    case .holds: break
    case .unknown(let alert, let since, let gracePeriod):
      condition.state = .unknown(alert.printable, since: since, gracePeriod: gracePeriod)
    case .fails(let alert): condition.state = .fails(alert.printable)
    }
    return condition
  }
}

extension Alert {
  /// Alerts of a lower rank cause those of a higher one.
  fileprivate var rank: Int {
    if !isAboutKubernetes { return 0 }
    if isOne(of: "all-programs", .components, .podNetwork) { return 1 }
    if isOne(of: .fence, .volumeReach, .volumeData) { return 2 }
    // Its advice is a fence, after which the alerts above have the next step.
    return isOne(of: .deadDisk, .stayingPods) ? 3 : 4
  }

  /// Its texts come from other programs and nodes, and go to terminals and into metrics.
  fileprivate var printable: Alert {
    var alert = self
    alert.condition = condition.map { escapedForDisplay($0, upTo: 63) }
    alert.subject = subject.map { escapedForDisplay($0, upTo: 320) }
    alert.node = node.flatMap { NodeID($0) }?.description
    alert.text = escapedForDisplay(text, upTo: 2000, keeping: "\n")
    alert.fix = escapedForDisplay(fix, upTo: 2000, keeping: "\n")
    if probe?.isWellFormed == false { alert.probe = nil }
    return alert
  }
}
