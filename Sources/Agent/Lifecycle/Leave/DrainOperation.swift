import Logging
package import Membership
import NodeKit
import Platform
import Projections
package import Replication

/// Moves the pods and the clients of its API server off a node before it leaves, is removed, or
/// changes its role. Afterwards its kubelet cannot end pods, and its API server has no datastore.
/// If the change fails, the node gets both back. A disruption budget makes it fail.
package struct DrainOperation: Sendable {
  private let node: any DepartureAccess
  private let replica: any ReplicaAccess
  private let ignoresBudgets: Bool

  package init(
    _ node: any DepartureAccess, _ replica: any ReplicaAccess, ignoresBudgets: Bool = false
  ) {
    self.ignoresBudgets = ignoresBudgets
    self.node = node
    self.replica = replica
  }

  /// Submits a request. If it takes out a node on which muster runs a kubelet, that node is drained
  /// first, for half of the time at most.
  /// - Parameter report: gets what became of the pods.
  package func submit(_ request: Request, timeout: Duration, report: (String) -> Void = { _ in })
    async -> RequestOutcome
  {
    let time = node.countdown(timeout)
    guard let target = request.command.departingNode,
      let member = await reachableKubernetesMember(target),
      await replica.expectedRefusal(of: request) == nil
    else { return await replica.submit(request, timeout: timeout) }

    let drain = await node.drain(member.name, within: timeout / 2, ignoresBudgets: ignoresBudgets)
    if let drain {
      guard !drain.isBlocked else {
        await drain.undo()
        let error = LeaveMessages.blocked(drain)
        return .refused(code: error.code.rawValue, exitCode: error.exitCode, message: error.error)
      }
      report(drain.summary)
      guard !node.isInterrupted else {
        await drain.undo()
        return .unknown(reason: "the drain was interrupted")
      }
    }
    await withdrawAPIServer(of: member, within: timeout / 4 + .seconds(3))
    let left = max(time.remaining, timeout / 4)
    let outcome =
      Task.isCancelled
      ? .unknown(reason: "it was cancelled")
      : await uncancelled { await replica.submit(request, timeout: left) }
    if case .committed = outcome { return outcome }
    await resumeAPIServer(of: member)
    await drain?.undo()
    return outcome
  }

  /// Drains a member for half of the time at most, and then makes a change that ends its kubelet.
  func drain<Value>(
    _ member: Member, within time: Countdown, report: ProgressHandler,
    before change: () async throws -> Value
  ) async throws -> Value {
    guard await reachableKubernetesMember(member.id.description) != nil,
      let drain = await node.drain(
        member.name, within: time.remaining / 2, ignoresBudgets: ignoresBudgets)
    else { return try await change() }
    do {
      if drain.isBlocked { throw LeaveMessages.blocked(drain) }
      report(ProgressLine(progress: drain.summary))
      if node.isInterrupted { throw LeaveMessages.drainInterrupted }
      let value = try await change()
      if await node.runningReplica?.cluster().setup.programs == nil {
        report(LeaveMessages.containersStay(on: member.name))
      }
      return value
    } catch {
      await drain.undo()
      throw error
    }
  }

  /// Has a member's API server withdraw, and then makes a change that ends that server.
  func withdraw<Value>(_ member: Member, before change: () async throws -> Value) async throws
    -> Value
  {
    guard await reachableKubernetesMember(member.id.description) != nil else {
      return try await change()
    }
    await withdrawAPIServer(of: member, within: .seconds(15))
    do { return try await change() } catch {
      await resumeAPIServer(of: member)
      throw error
    }
  }

  private func withdrawAPIServer(of member: Member, within limit: Duration) async {
    await TimeLimit.run(limit) { await setAPIServer(of: member, isWithdrawn: true) }
  }

  private func resumeAPIServer(of member: Member) async {
    await uncancelled { await setAPIServer(of: member, isWithdrawn: false) }
  }

  private func setAPIServer(of member: Member, isWithdrawn: Bool) async {
    guard member.isControlPlane else { return }
    do {
      try await node.call(API.withdraw.with(.on, isWithdrawn), at: member, timeout: .seconds(12)) {
        await node.setAPIServer(isWithdrawn: isWithdrawn)
        return Nothing()
      }
    } catch {
      // The command goes on: a server that has withdrawn starts again by itself after a while.
      let verb = isWithdrawn ? "withdraw" : "resume"
      node.logger.warning("cannot \(verb) the API server of \(member.name): \(error)")
    }
  }

  /// Returns a member if muster runs Kubernetes on it, and it is in contact.
  private func reachableKubernetesMember(_ target: String) async -> Member? {
    let (cluster, health) = await replica.observed()
    guard let member = cluster.node(matching: target), member.isActive,
      member.record.kubernetes != nil, health.isInContact(with: member)
    else { return nil }
    return member
  }
}

extension Command {
  /// The name, id or address of the node that the command takes out; nil if there is none.
  fileprivate var departingNode: String? {
    switch self {
    case .leave(let id): id.description
    case .removeNode(let removal): removal.target
    default: nil
    }
  }
}
