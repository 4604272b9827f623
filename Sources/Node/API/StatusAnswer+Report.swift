// The keys of a `StatusReport`.

import Basics
import Membership
package import Projections

extension StatusAnswer {
  package init(_ report: StatusReport) {
    let availability = report.highAvailability
    highAvailability = availability.isHighlyAvailable
    canLose = availability.canLose
    quorumHeld = availability.quorumHeld
    unknown = availability.doubt
    summary = availability.sentence
    critical = availability.critical
    uncounted = availability.uncounted
    readyAPIServers = availability.readyAPIServers
    failureDomains = availability.domains.map {
      Domain(name: $0.name, voters: $0.voters, healthy: $0.healthy, critical: $0.isCritical)
    }
    recorded = Assessment(availability.recorded)
    observed = availability.observed.map { Assessment($0.verdict, by: $0.by, age: $0.age) }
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
    addons = report.addOns
    troubles = report.problems
    datastore = report.datastoreCondition
    alerts = (report.datastoreCondition?.alerts ?? []) + report.alerts
    timeAheadMilliseconds = report.timeAhead?.wholeMilliseconds
    standstill = report.stalledElection
    next = report.next
    if case .local(let age) = report.basis { sinceLeaderMilliseconds = age?.wholeMilliseconds }
    confirmed = report.basis == .confirmed
    replayed = report.basis == .replayed
    running = NullableBool(replayed ? nil : report.isStopped != true)
    answeredBy = report.answeredBy
    backup = report.backup
    nodes = report.nodes.rows.map(Node.init)
  }
}

extension StatusAnswer.Assessment {
  fileprivate init(_ verdict: HighAvailability.Assessment, by: String? = nil, age: Duration? = nil)
  {
    self.init(
      highAvailability: verdict.isHighlyAvailable, canLose: verdict.canLose,
      quorumHeld: verdict.quorumHeld, healthy: verdict.healthy, by: by,
      ageMilliseconds: age?.wholeMilliseconds)
  }
}

extension StatusAnswer.Node {
  package init(_ row: NodeRow) {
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
