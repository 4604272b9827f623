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
    var awaited: [ConditionID: Condition] = [:]
    var reports: [NodeID: (alerts: [Alert], at: Duration)] = [:]
  }

  package let clock: any ServiceClock
  private let state = Shared(State())
  private let observer = Shared<@Sendable () -> [Alert]>({ [] })

  package init(clock: any ServiceClock) { self.clock = clock }

  // MARK: Writing

  /// Replaces all that one source has posted.
  package func post(_ conditions: [Condition], from source: ConditionID) {
    state.withLock {
      $0.posted[source] = conditions.isEmpty ? nil : conditions
      $0.awaited[source] = nil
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
    state.withLock { $0.reports[node] = shown.isEmpty ? nil : (shown, clock.time) }
  }

  /// Forgets the other nodes, when this one changes its cluster or its role.
  package func forgetReports() { state.withLock { $0.reports = [:] } }

  // MARK: Reading

  /// Returns what one source has posted.
  package func conditions(from source: ConditionID) -> [Condition] {
    state.value.posted[source] ?? []
  }

  private var own: [Condition] {
    let state = state.value
    let overdue = state.awaited.filter { $0.value.failure(at: clock.time) != nil }.mapValues {
      [$0]
    }
    var all = state.posted.merging(overdue, uniquingKeysWith: +)
    // That source also has the failures of controllers, which a node's own problems may cause.
    let last = all.removeValue(forKey: .components) ?? []
    return all.sorted { $0.key.name < $1.key.name }.flatMap(\.value) + last
  }

  /// All conditions. Several may have one id and subject.
  package var conditions: [Condition] {
    let now = clock.time
    let reported = state.withLock { state in
      state.reports = state.reports.filter { now < $0.value.at + Self.reportInterval * 3 }
      return state.reports.sorted { $0.key < $1.key }.flatMap(\.value.alerts)
    }
    return own + (reported + observer.value()).map(Condition.init(failing:))
  }

  /// The failures that this node has posted.
  package var ownAlerts: [Alert] { alerts(of: own) }

  /// All failures.
  package var alerts: [Alert] { alerts(of: conditions) }

  /// Causes come before what may follow from them, since `status` prints the first one's fix.
  private func alerts(of conditions: [Condition]) -> [Alert] {
    func rank(_ alert: Alert) -> Int {
      !alert.isAboutKubernetes ? 0 : alert.isOne(of: .components, .podNetwork) ? 1 : 2
    }
    let certainFirst =
      conditions.filter { $0.unknownSince == nil } + conditions.filter { $0.unknownSince != nil }
    return certainFirst.compactMap { $0.failure(at: clock.time)?.printable }.distinct.sorted {
      rank($0) < rank($1)
    }
  }
}

extension Alert {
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
