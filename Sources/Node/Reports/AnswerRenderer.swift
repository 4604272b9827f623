// The output formats of a cluster's state.

package import AgentAPI
import Basics
import Membership
import Platform
package import Projections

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

    func encode(to encoder: any Encoder) throws { try value.encode(to: encoder) }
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
  var rollout: String?
  /// Left out if no node differs.
  var differences: [String]?
  /// The add-ons that are enabled. Left out if the cluster has no settings.
  var addons: [String]?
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
    observed = availability.observed.map { Verdict($0.verdict, by: $0.by, age: $0.age) }
    leader = report.leader
    term = report.term
    masters = report.datastore.masters.map(\.description)
    standbys = report.datastore.standbys.map(\.description)
    index = report.index
    time = report.time.rfc3339Milliseconds
    cluster = report.cluster.description
    incarnation = report.incarnation
    pending = report.pending
    rollout = report.rollout
    differences = report.differences.isEmpty ? nil : report.differences
    addons = report.addOns?.map(\.rawValue)
    troubles = report.problems.map {
      ProblemJSON(node: $0.name, recorded: $0.recorded, observed: $0.observed)
    }
    datastore = report.datastoreCondition
    alerts = (report.datastoreCondition?.alerts ?? []) + report.alerts
    timeAheadMilliseconds = report.timeAhead?.wholeMilliseconds
    standstill = report.stalledElection
    next = report.next
    if case .local(let age) = report.basis { sinceLeaderMilliseconds = age?.wholeMilliseconds }
    confirmed = report.basis == .confirmed
    replayed = report.basis == .replayed
    running = NullableBool(value: replayed ? nil : true)
    answeredBy = report.answeredBy
    backup = report.backup
    nodes = report.nodes.rows.map(NodeJSON.init)
  }
}

extension StatusJSON.Verdict {
  init(_ verdict: HighAvailability.Assessment, by: String? = nil, age: Duration? = nil) {
    self.init(
      highAvailability: verdict.isHighlyAvailable, canLose: verdict.canLose,
      quorumHeld: verdict.quorumHeld, healthy: verdict.healthy, by: by,
      ageMilliseconds: age?.wholeMilliseconds)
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
  /// True while its Node is within the time for a start; else left out.
  var starting: Bool?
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
    starting = row.isStarting ? true : nil
    datastoreRole = row.datastoreRole?.name
    leader = row.isLeader
    address = row.endpoints.cluster.description
    datastoreAddress = row.endpoints.datastore?.description
    apiserverAddress = row.endpoints.apiserver?.description
    failureDomain = row.failureDomain
    version = row.version
    ageSeconds = row.age.wholeSeconds
    contactMilliseconds = row.contactAge?.wholeMilliseconds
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
package enum AnswerRenderer {
  package static func status(_ report: StatusReport, format: String, on screen: Screen = .pipe)
    throws -> String
  {
    switch format {
    case "pretty": report.text(on: screen)
    case "short": report.short
    case "yaml": report.yaml
    case "json": try StatusJSON(report).rendered(yaml: false)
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
    case "json", "yaml": try list.rendered(yaml: format == "yaml")
    default: throw unknown(format, "pretty, wide, json or yaml")
    }
  }

  package static func tokens(_ list: TokenList, format: String) throws -> String {
    switch format {
    case "table", "pretty", "wide": list.table().render()
    case "json", "yaml": try TokenListJSON(list).rendered(yaml: format == "yaml")
    default: throw unknown(format, "pretty, json or yaml")
    }
  }

  /// Returns an answer as JSON or YAML, or its text for people.
  package static func text(_ answer: some Encodable, pretty: String, format: String) throws
    -> String
  {
    switch format {
    case "pretty": pretty
    case "json", "yaml": try answer.rendered(yaml: format == "yaml")
    default: throw unknown(format, "pretty, json or yaml")
    }
  }

  package static func policy(_ settings: PolicySettings, format: String) throws -> String {
    let suspectAfter = Age(.milliseconds(settings.suspectAfterMilliseconds ?? 0)).precise
    let recoverAfter = Age(.milliseconds(settings.recoverAfterMilliseconds ?? 0)).precise
    let spread = settings.spread == false ? "off" : "on"
    let limit = SizeText.of(mebibytes: settings.datastoreLimitMebibytes ?? 0)
    let table = TextTable(
      header: ["SETTING", "VALUE", "WHAT"],
      rows: [
        ["voters", "\(settings.voters ?? 0)", "how many nodes vote, if there are enough"],
        ["standbys", "\(settings.standbys ?? 0)", "how many more nodes hold a copy"],
        ["suspect-after", suspectAfter, "a voter without contact for this long is replaced"],
        ["recover-after", recoverAfter, "after this much contact it is trusted again"],
        ["spread", spread, "whether failure domains without a voter get one"],
        ["datastore-limit", limit, "above this size the Kubernetes datastore takes no writes"],
      ])
    return try text(settings, pretty: table.render(), format: format)
  }

  private static func unknown(_ format: String, _ known: String) -> Failure {
    Failure("unknown format \"\(format)\": it is one of \(known)", .usage)
  }
}
