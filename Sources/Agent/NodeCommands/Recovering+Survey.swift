// Before a recovery, a node asks the other members what they have.

import AgentAPI
import EventHistory
import EventLog
import Hooks
package import Membership
import NIOPosix
import NodeFiles
import NodeOptions
import NodeRuntime
import Platform
package import Projections
import Raft
import Replication
import Synchronization
import WorkerProxy

extension Recovering {
  /// How many workers are asked. Any one of them shows that the cluster works elsewhere.
  private static let surveyedWorkers = 32

  /// Asks the members, and returns what a recovery here would do.
  func planRecovery() async throws -> (plan: RecoveryPlan, tail: Cluster) {
    let node = try agent.controlPlane("recover the cluster")
    let applied = await node.cluster()
    let history = EventHistory(LogSource(node.log, applied: .max))
    let tail = try await NIOThreadPool.singleton.runIfActive { try history.state(at: history.head) }
    let workers = tail.nodes.filter { $0.isActive && !$0.isControlPlane && !$0.record.isKeyless }
    let asked = tail.controlPlane + Random.shuffled(workers).prefix(Self.surveyedWorkers)
    let responses = try await withThrowingTaskGroup(of: (NodeID, RecoveryPlan.Response).self) {
      group in
      for member in asked { group.addTask { (member.id, try await self.ask(member, node)) } }
      return try await group.reduce(into: [:]) { $0[$1.0] = $1.1 }
    }
    guard let ownID = file.nodeID,
      let plan = RecoveryPlan(on: ownID, applied: applied, tail: tail, responses: responses)
    else {
      throw Failure(
        "cannot recover here: the log of \(settings.name) does not have it as a control-plane "
          + "node. Run the command on another one, or restore a backup", .dangerous)
    }
    return (plan, tail)
  }

  private func ask(_ member: Member, _ node: ControlPlane) async throws -> RecoveryPlan.Response {
    var holdings: Holdings
    if member.id == file.nodeID {
      holdings = try await self.holdings()
    } else {
      do {
        holdings = try await call(API.holdings, at: member, timeout: .seconds(10))
      } catch {
        return member.isControlPlane ? Self.response(for: error) : .silent
      }
    }
    if !member.isControlPlane {
      // A worker has no log, and the next incarnation must not overflow.
      guard holdings.incarnation < 1 << 32 else { return .silent }
      holdings.events = []
    }
    holdings.events = try holdings.events.filter {
      try node.log.chainHash(at: $0.index).map { hex($0.bytes) } != $0.hash
    }
    return .holds(holdings)
  }

  private static func response(for error: any Error) -> RecoveryPlan.Response {
    switch error {
    case let refusal as APIError where refusal.code == .notAllowed: .silent
    case let refusal as APIError: .refuses("says: \(refusal.error)")
    case let failure as Failure
    where failure.exitCode.mayPass || failure.exitCode == .identity: .silent
    default: .refuses("runs a version of muster before 0.2.0. Upgrade it, or stop its agent")
    }
  }

  /// Returns what this node has, for the owner of a key.
  /// - Throws: `APIError` unless that is a control-plane node, or was one before a recovery.
  package func holdings(for key: Digest) async throws -> Holdings {
    switch mode {
    case .departed: throw APIError.forbidden
    case .starting: throw APIError.busyRecovering
    case .worker(let worker):
      guard worker.knows(key) else { throw APIError.forbidden }
    case .controlPlane:
      try agent.requirePeer(key)
    }
    return try await holdings()
  }

  private func holdings() async throws -> Holdings {
    if case .worker(let worker) = mode {
      var holdings = Holdings(incarnation: worker.endpoints.incarnation)
      holdings.knownIndex = worker.endpoints.index
      holdings.hasLeader = await worker.reachesLeader()
      return holdings
    }
    let node = try agent.controlPlane("tell what it has")
    // The highest incarnation that this node is in, or has agreed to.
    var holdings = Holdings(
      incarnation: max(node.memberDirectory.incarnation, file.promisedIncarnation ?? 0))
    holdings.hasLeader = await node.driver.confirm(timeout: .seconds(2))
    (holdings.isStalled, holdings.knownIndex) = await node.driver.withReplica { replica in
      (replica.stalledElection.map { !$0.hasDuplicateAgent } ?? false, replica.highestKnownIndex)
    }
    let log = node.log
    holdings.log = .init(term: log.lastTerm, index: log.lastIndex)
    let isDiskHanging = await node.driver.withReplica { $0.isDiskHanging }
    holdings.datastore = isDiskHanging ? .broken : await node.datastore.part()
    // The rest is dear, and counts only in a recovery.
    let awaitsLeader = holdings.datastore.map { !$0.hasLeader && !$0.isBroken } ?? false
    guard !holdings.hasLeader || awaitsLeader else { return holdings }
    holdings.events = try await NIOThreadPool.singleton.runIfActive { try Self.newestEvents(log) }
    if let objects = await node.datastore.storedEnd() {
      (holdings.objects, holdings.revision) = (objects.log, objects.revision)
    }
    return holdings
  }

  private static func newestEvents(_ log: EventLog) throws -> [Holdings.HeldEvent] {
    let history = EventHistory(LogSource(log, applied: .max))
    let before = history.head - min(history.head, Holdings.eventLimit)
    var state = before == 0 ? Cluster() : try history.state(at: before)
    var events: [Holdings.HeldEvent] = []
    try history.source.forEach(from: before + 1, through: history.head) { entry, hash in
      let (recorded, earlier) = (try EventHistory.event(entry), state)
      try EventHistory.apply(recorded, to: &state)
      let effect = recorded.effect(from: earlier, to: state)
      events.append(
        .init(
          index: entry.index, hash: hex(hash.bytes),
          text: "\(recorded.envelope.event.type.name), \(effect)"))
      return true
    }
    return events
  }
}
