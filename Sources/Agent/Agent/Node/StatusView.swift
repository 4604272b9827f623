// The state of the cluster as a control-plane node sees it, and its output formats.

import AgentAPI
import FoundationEssentials
import Membership
import Platform
package import Projections
import Replication
import YAML

/// The recorded state and the observed health at one moment.
struct ClusterView: Sendable {
  var state: Cluster
  var observedHealth: ObservedHealth
  var basis: StatusReport.Basis
  /// Who reported each suspected node.
  var suspicions: [NodeID: Suspicion]

  /// Returns this node's current view, confirmed by the leader if that takes no longer than
  /// `timeout`.
  static func current(on node: ControlPlane, timeout: Duration) async -> ClusterView {
    let confirmed = await node.driver.confirm(timeout: timeout)
    // After a join, a start or an election, wait for the leader's first report.
    for _ in 0..<150 {
      guard await node.driver.withReplica({ $0.awaitsLeaderReport }) else { break }
      try? await Task.sleep(for: .milliseconds(10))
    }
    let timeSinceLeader = node.appliedState.sinceLeader
    let (cluster, observedHealth) = await node.observed()
    return ClusterView(
      state: cluster, observedHealth: observedHealth,
      basis: confirmed
        ? .confirmed
        : .local(sinceLeader: timeSinceLeader.map { Int64(clamping: $0.nanoseconds / 1_000_000) }),
      suspicions: Suspicion.all(cluster, in: node.log))
  }

  func report(realAPIServers: Bool) -> StatusReport {
    StatusReport(
      state, now: .now, observedHealth: observedHealth, basis: basis, suspicions: suspicions,
      realAPIServers: realAPIServers)
  }
}

/// The output of `muster status --format json`. Keys are stable.
struct StatusJSON: Encodable {
  struct Verdict: Encodable {
    var highAvailability: Bool
    var canLose: Int
    var quorumHeld: Bool
    var healthy: [String]
    var by: String?
    var ageMilliseconds: Int64?
  }
  struct DomainJSON: Encodable {
    var name: String
    var voters: Int
    var healthy: Int
    /// Whether losing the whole domain would stop the cluster.
    var critical: Bool
  }
  struct ProblemJSON: Encodable {
    var node: String
    var recorded: String?
    var observed: String?
  }
  /// A Boolean that is encoded as null if it is unknown.
  struct NullableBool: Encodable {
    var value: Bool?

    func encode(to encoder: any Encoder) throws {
      var container = encoder.singleValueContainer()
      if let value { try container.encode(value) } else { try container.encodeNil() }
    }
  }
  var schemaVersion = 1
  /// Null for a past state.
  var running: NullableBool
  var highAvailability: Bool
  var canLose: Int
  var quorumHeld: Bool
  var summary: String
  var critical: [String]
  var uncounted: [String]
  var failureDomains: [DomainJSON]
  var recorded: Verdict
  var observed: Verdict?
  var leader: String?
  /// The time since the answering node was last in contact with a leader, if no leader confirmed
  /// the answer.
  var sinceLeaderMilliseconds: Int64?
  var term: UInt64
  var masters: [String]
  var standbys: [String]
  var index: UInt64
  var time: String
  var cluster: String
  var incarnation: UInt64
  var pending: String?
  var troubles: [ProblemJSON]
  var alerts: [Alert]
  /// Left out for a past state.
  var datastore: DatastoreCondition?
  var timeAheadMilliseconds: Int64?
  /// Why nodes that are in contact elect no leader; null if that is not the case.
  var standstill: String?
  var next: String?
  var confirmed: Bool
  /// Whether the state was replayed from the log for a chosen index. Values that only live
  /// observation gives are null then.
  var replayed: Bool
  var answeredBy: String?
  var backup: BackupReport?
  var nodes: [NodeJSON]

  init(_ report: StatusReport) {
    let availability = report.highAvailability
    highAvailability = availability.isHighlyAvailable
    canLose = availability.canLose
    quorumHeld = availability.quorumHeld
    summary = availability.sentence
    critical = availability.critical
    uncounted = availability.uncounted
    failureDomains = availability.domains.map {
      DomainJSON(name: $0.name, voters: $0.voters, healthy: $0.healthy, critical: $0.isCritical)
    }
    recorded = Verdict(availability.recorded)
    observed = availability.observed.map {
      var verdict = Verdict($0.verdict)
      verdict.by = $0.by
      verdict.ageMilliseconds = $0.age
      return verdict
    }
    leader = report.leader
    term = report.term
    masters = report.datastore.masters.map(\.description)
    standbys = report.datastore.standbys.map(\.description)
    index = report.index
    time = report.time.rfc3339Milliseconds
    cluster = report.cluster.description
    incarnation = report.incarnation
    pending = report.pending
    troubles = report.problems.map {
      ProblemJSON(node: $0.name, recorded: $0.recorded, observed: $0.observed)
    }
    datastore = report.datastoreCondition
    alerts = (report.datastoreCondition?.alerts ?? []) + report.alerts
    timeAheadMilliseconds = report.timeAhead
    standstill = report.stalledElection
    next = report.next
    if case .local(let age) = report.basis { sinceLeaderMilliseconds = age }
    confirmed = report.basis == .confirmed
    replayed = report.basis == .replayed
    running = NullableBool(value: replayed ? nil : true)
    answeredBy = report.answeredBy
    backup = report.backup
    nodes = report.nodes.rows.map(NodeJSON.init)
  }
}

extension StatusJSON.Verdict {
  init(_ verdict: HighAvailability.Assessment) {
    self.init(
      highAvailability: verdict.isHighlyAvailable, canLose: verdict.canLose,
      quorumHeld: verdict.quorumHeld, healthy: verdict.healthy)
  }
}

struct NodeJSON: Encodable {
  var id: String
  var name: String
  var role: String
  var status: String
  var state: String
  /// Why its Node is not Ready; else left out.
  var reason: String?
  var datastoreRole: String?
  var leader: Bool
  var address: String
  var datastoreAddress: String?
  var apiserverAddress: String?
  var failureDomain: String
  var version: String
  var ageSeconds: Int64
  var contactMilliseconds: Int64?
  var index: UInt64?
  var lag: UInt64?
  var joinIndex: UInt64
  /// True for an arbiter; else left out.
  var arbiter: Bool?
  var kubernetesVersion: String?

  init(_ row: NodeRow) {
    id = row.id.description
    name = row.name
    role = row.role.name
    status = row.status.rawValue
    state = row.state.rawValue
    reason = row.reason
    datastoreRole = row.datastoreRole?.name
    leader = row.isLeader
    address = row.endpoints.cluster.description
    datastoreAddress = row.endpoints.datastore?.description
    apiserverAddress = row.endpoints.apiserver?.description
    failureDomain = row.failureDomain
    version = row.version
    ageSeconds = row.age / 1000
    contactMilliseconds = row.contactAge
    index = row.index
    lag = row.lag
    joinIndex = row.joinIndex
    arbiter = row.isArbiter ? true : nil
    kubernetesVersion = row.kubernetes?.description
  }
}

struct NodeListJSON: Encodable {
  var schemaVersion = 1
  var nodes: [NodeJSON]
}

struct TokenListJSON: Encodable {
  struct Row: Encodable {
    var id: String
    var roles: [String]
    var usesLeft: Int?
    var expires: String?
    var state: String
    var admitted: [String]
    var issuer: String
  }
  var schemaVersion = 1
  var tokens: [Row]

  init(_ list: TokenList) {
    tokens = list.rows.map {
      Row(
        id: $0.id.description, roles: $0.roles.map(\.name), usesLeft: $0.usesLeft,
        expires: $0.expires?.rfc3339, state: $0.state.name, admitted: $0.admitted,
        issuer: $0.issuer)
    }
  }
}

/// Renders answers in the requested format.
package enum Rendering {
  package static func status(_ report: StatusReport, format: String, on screen: Screen = .pipe)
    throws -> String
  {
    switch format {
    case "pretty": report.text(on: screen)
    case "short": report.short
    case "yaml": report.yaml
    case "json": try json(StatusJSON(report))
    default: throw unknown(format, "pretty, short, yaml or json")
    }
  }

  package static func nodes(_ report: StatusReport, format: String, on screen: Screen = .pipe)
    throws -> String
  {
    let list = NodeListJSON(nodes: report.nodes.rows.map(NodeJSON.init))
    return switch format {
    case "table", "pretty": report.nodes.text(wide: false, on: screen)
    case "wide": report.nodes.text(wide: true, on: screen)
    case "json": try json(list)
    case "yaml": try YAMLEncoder().encode(list)
    default: throw unknown(format, "pretty, wide, json or yaml")
    }
  }

  package static func tokens(_ list: TokenList, format: String) throws -> String {
    switch format {
    case "table", "pretty", "wide": list.table().render()
    case "json": try json(TokenListJSON(list))
    case "yaml": try YAMLEncoder().encode(TokenListJSON(list))
    default: throw unknown(format, "pretty, json or yaml")
    }
  }

  /// Returns an answer as JSON or YAML, or its text for people.
  package static func text(_ answer: some Encodable, pretty: String, format: String) throws
    -> String
  {
    switch format {
    case "pretty": pretty
    case "json": try json(answer)
    case "yaml": try YAMLEncoder().encode(answer)
    default: throw unknown(format, "pretty, json or yaml")
    }
  }

  static func policy(_ settings: PolicySettings, format: String) throws -> String {
    func row(_ name: String, _ value: String, _ about: String) -> [String] { [name, value, about] }
    func seconds(_ milliseconds: UInt32?) -> String {
      Age(milliseconds: Int64(milliseconds ?? 0)).precise
    }
    switch format {
    case "pretty":
      return TextTable(
        header: ["SETTING", "VALUE", "WHAT"],
        rows: [
          row("voters", "\(settings.voters ?? 0)", "how many nodes vote, if there are enough"),
          row("standbys", "\(settings.standbys ?? 0)", "how many more nodes hold a copy"),
          row(
            "suspect-after", seconds(settings.suspectAfterMilliseconds),
            "a voter without contact for this long is replaced"),
          row(
            "recover-after", seconds(settings.recoverAfterMilliseconds),
            "after this much contact it is trusted again"),
          row(
            "spread", settings.spread == false ? "off" : "on",
            "whether failure domains without a voter get one"),
          row(
            "datastore-limit", SizeText.of(mebibytes: settings.datastoreLimitMebibytes ?? 0),
            "above this size the Kubernetes datastore takes no writes"),
        ]
      ).render()
    case "json": return try json(settings)
    case "yaml": return try YAMLEncoder().encode(settings)
    default: throw unknown(format, "pretty, json or yaml")
    }
  }

  private static func json(_ value: some Encodable) throws -> String {
    String(decoding: try JSON.encode(value, pretty: true), as: UTF8.self) + "\n"
  }

  private static func unknown(_ format: String, _ known: String) -> Failure {
    Failure("unknown format \"\(format)\": it is one of \(known)", .usage)
  }
}
