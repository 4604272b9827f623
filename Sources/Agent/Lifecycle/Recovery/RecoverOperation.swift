import Membership
package import NodeKit
import Platform
package import Projections

/// The steps of `muster recover`, on the node that is to decide alone.
///
/// First, every control-plane node that answers agrees durably to the new incarnation, and to no
/// other of that number. So two recoveries that share a node differ in their numbers, and the nodes
/// of the lower one follow the higher one. Then this node writes a new log beside its own: the same
/// events, `cluster.recovered`, and a copy of its datastore. A crash leaves either the old or the
/// new log in effect.
package struct RecoverOperation: Sendable {
  /// A node tries its disk before it answers, which can take six seconds.
  private static let surveyTimeout = Duration.seconds(15)

  private let node: any RecoveryAccess
  private let report: ProgressHandler

  package init(_ node: any RecoveryAccess, report: @escaping ProgressHandler = { _ in }) {
    self.node = node
    self.report = report
  }

  /// Recovers the cluster, if it still is as the operator saw it.
  package func recover(_ request: LocalRecovery, actor: String) async throws {
    try RecoveryRules.requirePrintable(reason: request.reason)
    try await addingAdvice {
      let event = try await switchToRecoveredLog(request, actor: actor)
      let replica = try node.replica(to: "recover the cluster")
      let followers = event.followers.map(replica.memberDirectory.name)
      if !followers.isEmpty { report(RecoveryMessages.waiting(for: followers)) }
      let late = try await waitUntilLeading(replica, after: event)
      report(RecoveryMessages.recovered(event, await replica.cluster(), late: late))
    }
  }

  /// Asks the members, and returns what a recovery here would do.
  package func plan() async throws -> RecoveryPlan { try await survey().plan }

  /// Agrees to a recovery into that incarnation, and to no other one up to it.
  package func promise(_ incarnation: UInt64) async throws {
    guard let replica = node.runningReplica else { throw APIError.busyRecovering }
    let change = NodeChange.promise(incarnation, current: replica.memberDirectory.incarnation)
    try await node.apply(change) { _ in }
  }

  // MARK: The survey

  private func survey() async throws -> (plan: RecoveryPlan, tail: Cluster) {
    let applied = try await node.replica(to: "recover the cluster").cluster()
    let tail = try await node.tail()
    let responses = try await withThrowingTaskGroup(of: (NodeID, RecoveryPlan.Response).self) {
      group in
      for member in RecoveryRules.surveyed(in: tail) {
        group.addTask { (member.id, try await ask(member)) }
      }
      return try await group.reduce(into: [:]) { $0[$1.0] = $1.1 }
    }
    guard let id = node.file.nodeID,
      let plan = RecoveryPlan(on: id, applied: applied, tail: tail, responses: responses)
    else { throw RecoveryMessages.notInLog(node.name) }
    return (plan, tail)
  }

  private func ask(_ member: Member) async throws -> RecoveryPlan.Response {
    var inventory: NodeInventory
    do {
      inventory = try await node.call(API.holdings, at: member, timeout: Self.surveyTimeout) {
        try await node.inventory()
      }
    } catch  where member.id != node.file.nodeID {
      return RecoveryRules.response(of: member, failingWith: error)
    }
    guard member.isControlPlane else { return RecoveryRules.response(ofWorker: inventory) }
    inventory.events = try inventory.events.filter { try !node.hasEvent($0) }
    return .holds(inventory)
  }

  // MARK: The new incarnation

  private func switchToRecoveredLog(_ request: LocalRecovery, actor: String) async throws
    -> ClusterRecovered
  {
    try node.changes.begin(.recovery)
    defer { node.changes.end() }
    let (plan, tail) = try await survey()
    if case .refused(let reason) = plan.finding { throw RecoveryMessages.ruledOut(reason) }
    try RecoveryAnswer(plan).requireAllowed(acceptsLoss: request.acceptsLoss)
    guard plan.rows == request.nodes else { throw RecoveredLog.changedMeanwhile }
    let event = plan.event
    // In the same order on every node, so that one of two simultaneous recoveries gets them all.
    for member in ([event.voter] + event.followers).sorted().compactMap(tail.node) {
      try await requestPromise(of: member, event.incarnation)
    }

    report(RecoveryMessages.writingLog(of: event))
    let envelope = Envelope(
      time: max(node.clock.wall, tail.lastTime), command: .generate(), fingerprint: 0, actor: actor,
      reason: request.reason, event: .clusterRecovered(event))
    let hasObjects = plan.rows.contains { $0.name == node.name && $0.revision != nil }
    let log = RecoveredLog(endingWith: envelope, after: tail, hasObjects: hasObjects)
    do { try await node.apply(.recovery(log)) { _ in } } catch  where !node.hasEnded {
      guard let spaceProblem = node.spaceProblem() else { throw error }
      throw RecoveryMessages.notRecovered(error, spaceProblem: spaceProblem)
    }
    return event
  }

  private func requestPromise(of member: Member, _ incarnation: UInt64) async throws {
    do {
      let route = API.promise.with(.incarnation, incarnation)
      try await node.call(route, at: member, timeout: .seconds(10)) {
        try await promise(incarnation)
        return Nothing()
      }
    } catch {
      throw RecoveryMessages.noPromise(from: member, error)
    }
  }

  /// Waits until this node leads, and for a while until its followers count again.
  /// - Returns: the names of the followers that do not yet.
  private func waitUntilLeading(_ replica: any ReplicaAccess, after event: ClusterRecovered)
    async throws -> [String]
  {
    let time = node.countdown(.seconds(45))
    while true {
      let isLed = await replica.confirm(within: .seconds(1))
      let late = RecoveryRules.lateFollowers(of: event, in: await replica.cluster())
      let isOver = time.hasEnded || !replica.isRunning
      if isLed, late.isEmpty || isOver { return late }
      if isOver { throw RecoveryMessages.notLeading(node.name) }
      try await node.pause(.milliseconds(100))
    }
  }
}
