import Fakes
import Membership
import NodeKit
import Platform
import Replication
import Testing

/// The log of one cluster, with the real rules and without Raft.
final class FakeLog: Sendable {
  private let state: Shared<Cluster>
  private let clock: any ServiceClock
  /// The machines that are switched off.
  let absent = Shared<Set<NodeID>>([])

  /// Forms a cluster of one node, which leads.
  init(id: ClusterID, first: NodeRecord, clock: any ServiceClock) {
    state = Shared(Cluster())
    self.clock = clock
    append(.clusterFormed(ClusterFormed(cluster: id, first: first)))
    elect(first.id)
  }

  /// Continues from a state.
  init(_ cluster: Cluster, clock: any ServiceClock) {
    state = Shared(cluster)
    self.clock = clock
  }

  var cluster: Cluster { state.value }

  var hasQuorum: Bool {
    let voters = cluster.voters
    return voters.count { !absent.value.contains($0) } > voters.count / 2
  }

  var observation: Observation {
    let present = Set(cluster.nodes.map(\.id)).subtracting(absent.value)
    let servers = present.intersection(cluster.controlPlane.map(\.id))
    let formats = cluster.controlPlane.map { ($0.id, UInt32(EventType.newestFormat)) }
    return Observation(
      fitness: Observation(fit: servers).fitness, alive: present,
      formats: Dictionary(uniqueKeysWithValues: formats))
  }

  func decide(_ request: Request) throws(Refusal) -> Decision {
    try cluster.decide(
      request, fingerprint: request.command.fingerprint, at: max(clock.wall, cluster.lastTime),
      observation: observation)
  }

  /// Handles a request as a leader does, up to the roles that follow from it.
  func submit(_ request: Request) -> RequestOutcome {
    guard hasQuorum else { return .notLeader(leader: nil) }
    do {
      switch try decide(request) {
      case .already(let prior): return .committed(first: prior.first, last: prior.latest)
      case .append(let envelope, _):
        append(envelope)
        let index = cluster.lastIndex
        if request.command.canMoveRoles { settleRoles() }
        return .committed(first: index, last: index)
      }
    } catch {
      return .refused(code: error.code, exitCode: error.exitCode, message: error.message)
    }
  }

  /// Submits a command that the rules must accept.
  func require(_ command: Command) {
    let outcome = submit(Request(id: .generate(), command: command, actor: "test"))
    if case .committed = outcome { return }
    Issue.record("\(command) has the outcome \(outcome)")
  }

  func elect(_ node: NodeID) {
    append(.leaderElected(LeaderElected(node: node)), term: cluster.term + 1)
  }

  func append(_ envelope: Envelope, term: UInt64? = nil) {
    let inconsistency = state.withLock { cluster in
      cluster.evolve(
        RecordedEvent(
          index: cluster.lastIndex + 1, term: term ?? max(1, cluster.term), envelope: envelope))
    }
    if let inconsistency { Issue.record("\(inconsistency)") }
  }

  private func append(_ event: Event, term: UInt64? = nil) {
    let time = max(clock.wall, cluster.lastTime)
    append(
      Envelope(time: time, command: .generate(), fingerprint: 0, actor: "core", event: event),
      term: term)
  }

  private func settleRoles() {
    while let command = nextRoleCommand,
      case .append(let envelope, _)? = try? decide(
        Request(id: .generate(), command: command, actor: "core"))
    {
      append(envelope)
    }
  }

  private var nextRoleCommand: Command? {
    if cluster.joint != nil || cluster.departure != nil { return .settle }
    return cluster.leader.flatMap { RolePolicy.next(cluster, leader: $0, observation: observation) }
      .map(Command.assignRoles)
  }
}

extension Command {
  fileprivate var canMoveRoles: Bool {
    switch self {
    case .join, .leave, .removeNode, .changeRole: true
    default: false
    }
  }
}
