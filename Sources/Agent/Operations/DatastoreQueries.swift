import Basics
import DatastoreServer
import Kubernetes
import Membership
package import NodeKit
import Platform
package import Projections
import Replication

/// What commands ask about the datastore, on this node and on the others.
package struct DatastoreQueries: NodeOperation {
  /// How long a survey of all nodes waits for one of them.
  private static let surveyLimit = Duration.milliseconds(500)
  /// How long a command waits for what only the leader knows. A busy machine needs seconds.
  private static let leaderLimit = Duration.seconds(10)

  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Describes the datastore, and does not found it.
  /// - Parameter asksLeader: Whether the leader is asked how far the members lag.
  package func datastoreAnswer(_ node: ControlPlane, asksLeader: Bool) async throws
    -> DatastoreAnswer
  {
    if let standstill = node.datastore.standstill {
      var answer = DatastoreAnswer(state: .running, socket: directory.datastoreSocket)
      answer.hangingWriteMilliseconds = standstill.wholeMilliseconds
      return answer
    }
    let condition = try await node.datastore.condition()
    var answer = DatastoreAnswer(state: condition.state, socket: directory.datastoreSocket)
    answer.urls = node.datastore.urls
    answer.failure = condition.failure
    answer.disk = await node.datastore.diskProblem
    answer.misplacedFile = await node.datastore.misplacedFile
    answer.outvotedObjects = node.datastore.outvotedObjects
    let syncs = [await node.driver.meter.syncs, condition.report?.syncs]
    let sync = syncs.compactMap { $0?.sustained(at: MonotonicClock.now()) }.max() ?? .zero
    answer.slowSyncMilliseconds = sync < .seconds(1) ? nil : sync.wholeMilliseconds
    let cluster = await node.cluster()
    answer.limitBytes = cluster.policy.datastoreLimitBytes
    guard let report = condition.report else { return answer }
    answer.hangingWriteMilliseconds = report.hangingTime?.wholeMilliseconds
    answer.isDiskTooSlow = report.isDiskTooSlow ? true : nil
    answer.leadershipMilliseconds = report.leadershipAge.wholeMilliseconds
    answer.revision = report.revision
    answer.compactedRevision = report.compacted
    answer.keys = report.keys
    answer.usedBytes = report.size
    if !report.differing.isEmpty {
      answer.differsFrom = report.differing.map { cluster.name(of: NodeID($0)) }
    }
    answer.localConnections = report.localConnections
    let leader = report.leader.map { NodeID($0) }
    answer.leader = leader.map { cluster.name(of: $0) }
    answer.members = cluster.controlPlane.map { member in
      let seen = report.members?[member.id.rawValue]
      return DatastoreAnswer.Member(
        name: member.name, role: member.datastoreRole?.name, lag: seen?.lag,
        inContact: seen?.isInContact, sameObjects: seen?.hasSameObjects)
    }
    // Only the leader knows how far the members lag.
    if report.members == nil, asksLeader, let leader,
      let members = await datastoreAnswer(of: leader, node, within: Self.leaderLimit)?.members,
      !members.isEmpty
    {
      answer.members = members
    }
    return answer
  }

  /// Asks another control-plane node about its datastore; nil if it does not answer in time.
  func datastoreAnswer(
    of id: NodeID, _ node: ControlPlane, within limit: Duration = surveyLimit
  ) async -> DatastoreAnswer? {
    guard let peer = node.appliedState.directory.controlPlane.first(where: { $0.id == id })
    else { return nil }
    return await TimeLimit.run(limit) {
      // The caller gets nil for a failure, as for a late answer.
      try? await client.call(
        API.datastore.with(.own), at: NodeAddress(peer), timeout: max(limit, .seconds(1)))
    } ?? nil
  }

  /// Returns the datastore's condition, within about a second.
  /// - Parameter asksPeers: Whether the other control-plane nodes are asked, once the cluster has a
  ///   datastore. Those without a link are not, so machines that are off do not delay the answer.
  package func datastoreCondition(_ node: ControlPlane, asksPeers: Bool = true) async
    -> DatastoreCondition
  {
    await survey(node, asksPeers: asksPeers).condition
  }

  /// Returns what the log should record about the datastore. The other nodes are asked only while
  /// one of them is in contact, but unfit.
  package func datastoreTroubles(_ node: ControlPlane) async -> [Alert] {
    let hasUnfitNode = await node.driver.withReplica { replica in
      replica.observation.fitness.values.contains { $0 != .fit && $0.isReachable }
    }
    return await survey(node, asksPeers: hasUnfitNode).troubles
  }

  private func survey(_ node: ControlPlane, asksPeers: Bool) async -> DatastoreSurvey {
    let peers =
      asksPeers && node.datastore.isFounded
      ? node.appliedState.links.peers(respondingOnly: false) : []
    async let own = TimeLimit.run(.seconds(1)) {
      // After a failure, the survey lacks this node's answer, as it lacks a silent peer's.
      try? await self.datastoreAnswer(node, asksLeader: false)
    }
    var answers = await withTaskGroup(of: (NodeID, DatastoreAnswer?).self) { group in
      for peer in peers { group.addTask { (peer, await self.datastoreAnswer(of: peer, node)) } }
      return await group.reduce(into: [NodeID: DatastoreAnswer]()) { $0[$1.0] = $1.1 }
    }
    let ownAnswer = await own ?? nil
    let (cluster, health) = await node.driver.withReplica { ($0.cluster, $0.observedHealth) }
    answers[health.observer] = ownAnswer
    return DatastoreSurvey(cluster: cluster, health: health, answers: answers)
  }

  /// Returns the datastore's condition after a start or an election, or after three seconds.
  package func settledDatastoreCondition(_ node: ControlPlane) async -> DatastoreCondition {
    let deadline = Deadline(after: .seconds(3))
    while true {
      let condition = await datastoreCondition(node)
      guard condition.isPending, !deadline.hasPassed,
        (try? await Task.sleep(for: .milliseconds(100))) != nil
      else { return condition }
    }
  }

  /// Refuses a join after which clients would no longer find this node's objects.
  func requireEmptyDatastore() async throws {
    guard case .controlPlane(let node) = mode else { return }
    let state: String
    do {
      guard try await node.datastore.hasKeys() else { return }
      if settings.kubernetes == nil {
        state = "has objects"
      } else {
        let limit = 20_000
        let keys = try await node.datastore.keys(limit: limit)
        let own = keys.first { !InitialObjects.contains($0) }
        guard own != nil || keys.count == limit else { return }
        state = "has objects" + (own.map { " like \(quoted($0))" } ?? "")
      }
    } catch {
      state = "may have objects, but cannot be read (\(error))"
    }
    throw APIError(
      "cannot join: the datastore of this node \(state), and clients would find those of the other "
        + "cluster instead. To keep them in a file: muster datastore export FILE. Then join with "
        + "--force", code: .datastoreNotEmpty, .dangerous)
  }

  /// Refuses a change of cluster while a client would find another datastore at its address.
  ///
  /// An API server keeps in memory what it has read, so it must not go on with the datastore of
  /// another cluster.
  ///
  /// Only clients without TLS can do that: they know no other node. The others use several nodes,
  /// and a node that leaves gets another CA, which refuses their certificates. An API server
  /// that muster runs needs no protection: muster stops it first.
  func requireNoDatastoreClients(to change: String) async throws {
    guard agent.supervisor.value == nil, case .controlPlane(let node) = mode,
      await node.datastore.localConnections > 0
    else {
      return
    }
    throw APIError(
      "cannot \(change): an API server or another client on this machine uses the datastore here, "
        + "and would find other objects or none. Stop it first, or add --force",
      code: .datastoreInUse, .dangerous)
  }

  /// Returns whether clients on the machine of a control-plane node know no other datastore than
  /// the one there; false if the node does not answer soon.
  func hasDatastoreClients(_ member: Member, _ node: ControlPlane) async -> Bool {
    guard member.record.kubernetes == nil else { return false }
    if member.id == file.nodeID { return await node.datastore.localConnections > 0 }
    // Asking takes time, and a node that is about to change its role may not be there for long.
    guard node.datastore.isFounded, member.isActive, member.isControlPlane else { return false }
    return await datastoreAnswer(of: member.id, node)?.localConnections ?? 0 > 0
  }
}
