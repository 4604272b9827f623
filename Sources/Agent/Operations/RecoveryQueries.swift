package import Basics
import FeatureKit
import Kubernetes
import Lifecycle
import Membership
package import NodeKit
import Platform
package import Projections
import Replication
import Synchronization

/// What a node answers around a recovery: to its operator, to a node that recovers, and to one that
/// was lost.
package struct RecoveryQueries: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Accepts the loss of events where no leader can be elected otherwise.
  package func acceptLoss() async throws -> String {
    let node = try agent.controlPlane("go on without what is missing")
    let (stalledElection, state) = await node.driver.withReplica {
      ($0.stalledElection, $0.cluster)
    }
    guard let stalledElection, !stalledElection.hasDuplicateAgent else {
      throw Failure(
        "nothing was given up: the nodes can elect a leader without that. See: muster status")
    }
    node.driver.post(.acceptLoss)
    let hasLeader = await node.appliedState.waitForLeadership(timeout: .seconds(20)) { $0 != nil }
    guard hasLeader, let leader = node.appliedState.leader else {
      throw Failure(
        "there is no leader yet: \(state.voters.count / 2 + 1) of"
          + " \(counted(state.voters.count, "voter")) must be running. If fewer are left:"
          + " muster recover", .timedOut)
    }
    let outcome = "\(state.name(of: leader)) leads; events that its log lacks are lost\n"
    let datastore = await DatastoreQueries(agent).settledDatastoreCondition(node)
    guard state.datastore != nil, datastore.leader == nil else { return outcome }
    return outcome
      + "The datastore has no leader yet. If that lasts half a minute: muster recover\n"
  }

  /// Asks the members, and returns what a recovery here would do and what the operator should do.
  package func recoveryAnswer() async throws -> RecoveryAnswer {
    let plan = try await RecoverOperation(agent.acting).plan()
    var facts = RecoveryFacts(named: settings.name, in: directory)
    facts.agent = .running
    facts.survey = plan.survey
    facts.rival = agent.board.ownAlerts.first { $0.kind == Alert.rival }?.text
    if plan.finding == .works {
      let node = try agent.controlPlane("recover the cluster")
      facts.problem = await DatastoreQueries(agent).settledDatastoreCondition(node).problems.first {
        $0.level == .outage || $0.level == .fault || $0.isOne(of: .outvoted)
      }
      let own = try await DatastoreQueries(agent).datastoreAnswer(node, asksLeader: false)
      facts.objects = own.objectState(hasFiles: directory.hasContent(directory.datastore))
      facts.outvotedObjects = own.outvotedObjects.map { shellQuoted($0) }
    }
    var answer = RecoveryAnswer(plan)
    if facts.objects != .intact || facts.problem != nil {
      answer.obstacle = "the members have a quorum, and a recovery does not repair the datastore"
    }
    answer.guide = RecoveryGuide(facts)
    if let spaceProblem = agent.acting.spaceProblem() {
      answer.text += "Warning: \(spaceProblem).\n"
    }
    return answer
  }

  /// Returns what this node has, for the owner of a key.
  /// - Throws: `APIError` unless that is a control-plane node, or was one before a recovery.
  package func inventory(for key: Digest) async throws -> NodeInventory {
    switch mode {
    case .departed: throw APIError.forbidden
    case .starting: throw APIError.busyRecovering
    case .worker(let worker):
      guard worker.knows(key) else { throw APIError.forbidden }
    case .controlPlane:
      try agent.requirePeer(key)
    }
    return try await agent.acting.inventory()
  }

  /// Returns a connection string for the lost node with this key; an empty one for a check.
  package func inviteLostNode(_ key: Digest, isCheck: Bool) async throws -> String {
    guard case .controlPlane(let node) = mode else {
      throw APIError("it runs no control plane", code: .notAllowed, .refused)
    }
    guard node.appliedState.directory.departed(key) != nil else {
      throw APIError("it has no record of that loss", code: .notAllowed, .refused)
    }
    // The node may have been removed a moment ago.
    guard await node.driver.confirm(timeout: .seconds(5)) else {
      throw APIError("it has no leader", code: .noLeader, .timedOut)
    }
    let lost = await node.driver.withReplica { $0.cluster.lostNodes }
    guard let member = lost.first(where: { $0.record.key == key }) else {
      throw APIError("this node was removed or replaced", code: .notAllowed, .refused)
    }
    guard !isCheck else { return "" }
    return try await InvitationOperation(agent.acting).connectionString(
      for: .controlPlane, lifetime: .seconds(300), actor: member.name)
  }
}

extension DatastoreAnswer {
  fileprivate func objectState(hasFiles: Bool) -> RecoveryFacts.ObjectState {
    if let misplacedFile { return .misplaced(misplacedFile) }
    if let differsFrom { return .diverged(from: differsFrom) }
    if disk == .damaged { return hasFiles ? .damaged : .missing }
    if disk == .full { return .diskFull }
    if disk == .lostObjects { return leader == nil ? .lostWithoutLeader : .fetching }
    if state == .empty || state == .loading { return .awaited }
    if state == .failed { return .ended(failure ?? "see the agent's log") }
    return state == .absent || leader != nil ? .intact : .failed("it has no leader")
  }
}
