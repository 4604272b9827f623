// The condition of the Kubernetes datastore. Every report reads this one value, so they agree:
// `status`, `health`, `doctor`, the metrics and the page.

/// What is wrong with the datastore, on any control-plane node.
package struct DatastoreCondition: Codable, Hashable, Sendable {
  /// How much a problem matters.
  package enum Level: String, Codable, Sendable {
    /// The datastore takes no writes.
    case outage
    /// One node does not do its part.
    case fault
    /// A start or an election, which ends by itself.
    case pending
    /// Everything still works.
    case warning
  }

  /// The kinds of problems, the worst first. Their names are labels of a metric.
  package enum Kind: String, CaseIterable, Sendable {
    case refusesClients = "refuses-clients"
    case full
    case noLeader = "no-leader"
    case diverged, failed
    case diskFull = "disk-full"
    case lostObjects = "lost-objects"
    case noContact = "no-contact"
    case behind
    case tooSlow = "too-slow"
    case pending, outvoted
    case notBegun = "not-begun"
    case nearlyFull = "nearly-full"
    case slowDisk = "slow-disk"

    fileprivate var level: Level {
      switch self {
      case .refusesClients, .full, .noLeader: .outage
      case .diverged, .failed, .diskFull, .lostObjects, .noContact, .behind, .tooSlow: .fault
      case .pending: .pending
      case .outvoted, .notBegun, .nearlyFull, .slowDisk: .warning
      }
    }
  }

  /// One problem of the datastore, or of one node's part in it.
  package struct Problem: Codable, Hashable, Sendable {
    /// The name of a `Kind`; a newer node may send others.
    package let kind: String
    package let level: Level
    /// The affected node's name; nil if all are affected.
    package let node: String?
    /// What is wrong, in a sentence without a full stop.
    package let text: String
    /// What to do; nil if it ends by itself, or with another problem.
    package let fix: String?

    package init(_ kind: Kind, on node: String? = nil, _ text: String, fix: String? = nil) {
      self.kind = kind.rawValue
      level = kind.level
      self.node = node
      self.text = text
      self.fix = fix
    }

    /// Returns whether the problem is of one of these kinds.
    package func isOne(of kinds: Kind...) -> Bool { kinds.contains { $0.rawValue == kind } }

    /// Returns the problem as the failure of a condition.
    package func alert(
      _ id: ConditionID = ConditionID(kind: Alert.datastore),
      of subject: String = Alert.wholeCluster
    ) -> Alert {
      Alert(id, of: subject, text: text, fix: fix ?? "muster status")
    }
  }

  /// The name of the datastore's leader; nil if it has none, or has not begun.
  package let leader: String?
  /// False if there is an outage, or if faults leave too few voters.
  package let available: Bool
  /// The worst first.
  package let problems: [Problem]

  /// Creates a condition. Without arguments, it is that of a cluster without a datastore.
  /// - Parameter hasMajority: Whether enough voters do their part.
  package init(leader: String? = nil, problems: [Problem] = [], hasMajority: Bool = true) {
    self.leader = leader
    self.problems = Kind.allCases.flatMap { kind in problems.filter { $0.isOne(of: kind) } }
    available = hasMajority && !problems.contains { $0.level == .outage }
  }

  /// The outages and faults. Every report says them first.
  package var failures: [Problem] { problems.filter { $0.level == .outage || $0.level == .fault } }

  /// The other problems.
  package var remarks: [Problem] { Array(problems.dropFirst(failures.count)) }

  /// Why the datastore is not healthy; nil if it is. Warnings do not count.
  package var obstacle: String? { problems.first { $0.level != .warning }?.text }

  /// Whether the datastore is expected to become healthy within seconds.
  package var isPending: Bool { problems.first?.level == .pending }

  /// All problems in one line, or else who leads.
  package var summary: String {
    guard problems.isEmpty else { return problems.map(\.text).joined(separator: "; ") }
    return leader.map { "\($0) leads" } ?? "none yet"
  }

  /// The reasons for which a datastore with a fit majority takes no writes.
  package var refusals: [Alert] {
    problems.filter { $0.isOne(of: .full, .refusesClients) }.map { $0.alert() }
  }

  /// The lasting problems as alerts, which scripts rely on.
  package var alerts: [Alert] { problems.filter { $0.level != .pending }.map { $0.alert() } }
}
