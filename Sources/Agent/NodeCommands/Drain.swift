import AgentAPI
import Components
import ControllerLoop
import Controllers
import KubernetesClient
import KubernetesObjects
import Logging
package import Membership
import NodeFiles
import NodeKit
import NodeOptions
package import NodeRuntime
import Platform
import Projections
import Replication
package import Schema

/// Moves the pods and the clients of its API server off a node before it leaves or is removed.
/// Afterwards its kubelet cannot end pods, and its API server has no datastore.
package struct Drain: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Submits a request. If it takes out a node on which muster runs a kubelet, that node is drained
  /// first, for half of the time at most.
  /// - Parameter report: gets what became of the pods.
  package func submitAfterDrain(
    _ request: Membership.Request, on node: ControlPlane, timeout: Duration,
    report: (String) -> Void = { _ in }
  ) async -> RequestOutcome {
    let start = MonotonicClock.now()
    guard let target = request.command.departingNode,
      await node.driver.withReplica({ $0.cluster.runsKubernetes }),
      await Submitting(agent).expectedRefusal(of: request, on: node) == nil
    else { return await node.driver.submit(request, timeout: timeout) }
    let drain = await drain(target, on: node, within: timeout / 2)
    if let drain {
      report(drain.summary)
      guard !isInterrupted else {
        await drain.undo()
        return .unknown(reason: "the drain was interrupted")
      }
    }
    let withdrawn = await withdrawAPIServer(of: target, on: node, within: timeout / 4 + .seconds(3))
    let left = max(timeout - .nanoseconds(MonotonicClock.now() - start), timeout / 4)
    let outcome =
      Task.isCancelled
      ? .unknown(reason: "it was cancelled")
      : await uncancelled { await node.driver.submit(request, timeout: left) }
    if case .committed = outcome { return outcome }
    await resumeAPIServer(of: withdrawn)
    await drain?.undo()
    return outcome
  }

  /// Has a node's API server withdraw, if muster runs one there and the node is in contact.
  /// - Returns: the node, if it was asked.
  func withdrawAPIServer(
    of target: String, on node: ControlPlane, within limit: Duration = .seconds(15)
  ) async -> Member? {
    guard let member = await reachableKubernetesMember(target, on: node), member.isControlPlane
    else { return nil }
    await TimeLimit.run(limit) { await self.setWithdrawn(true, on: member) }
    return member
  }

  /// Undoes `withdrawAPIServer`, also if the caller's task is cancelled.
  func resumeAPIServer(of member: Member?) async {
    guard let member else { return }
    await uncancelled { await setWithdrawn(false, on: member) }
  }

  /// Withdraws this node's API server, or lets it start again.
  package func setWithdrawn(_ isWithdrawn: Bool) async {
    await isWithdrawn
      ? agent.supervisor.value?.withdrawAPIServer() : agent.supervisor.value?.resumeAPIServer()
  }

  private func setWithdrawn(_ isWithdrawn: Bool, on member: Member) async {
    do {
      let route = API.withdraw.with(.on, isWithdrawn)
      _ = try await access.call(route, at: member, timeout: .seconds(12)) {
        await setWithdrawn(isWithdrawn)
        return Nothing()
      }
    } catch {
      // The command goes on, since release 0.2.0 does not know this request.
      let verb = isWithdrawn ? "withdraw" : "resume"
      logger.warning("cannot \(verb) the API server of \(member.name): \(error)")
    }
  }

  /// Returns a member if muster runs Kubernetes on it, and it is in contact.
  private func reachableKubernetesMember(_ target: String, on node: ControlPlane) async -> Member? {
    let (cluster, health) = await node.driver.withReplica { ($0.cluster, $0.observedHealth) }
    guard let member = cluster.node(matching: target), member.isActive,
      member.record.kubernetes != nil,
      member.id == file.nodeID || health.observations[member.id]?.ready == true
    else { return nil }
    return member
  }

  /// Drains a member for half of the time at most, and then makes a change that ends its kubelet.
  func draining<Value>(
    _ member: Member?, on node: ControlPlane, until deadline: Deadline, _ report: ProgressHandler,
    _ change: () async throws -> Value
  ) async throws -> Value {
    let half = deadline.remaining / 2
    guard let member, let drain = await drain(member.id.description, on: node, within: half) else {
      return try await change()
    }
    report(ProgressLine(progress: drain.summary))
    do {
      if isInterrupted { throw Failure("the drain was interrupted; try again", .timedOut) }
      let value = try await change()
      if case .controlPlane(let node) = mode, await node.cluster().setup.programs == nil {
        report(
          ProgressLine(progress: "note: reboot \(member.name) to end the containers left there"))
      }
      return value
    } catch {
      await drain.undo()
      throw error
    }
  }

  /// Whether the command was cancelled, or the agent stops. A drain then ends before its time.
  private var isInterrupted: Bool { Task.isCancelled || isStopping }

  /// Drains a node; returns nil if it has no kubelet of muster's, or is out of contact.
  /// - Returns: a sentence, and a function that lets pods come to the node again.
  private func drain(
    _ target: String, on node: ControlPlane, within limit: Duration
  ) async -> (summary: String, undo: @Sendable () async -> Void)? {
    guard let name = await reachableKubernetesMember(target, on: node)?.name,
      let controllers = node.kubernetes.value?.controllers
    else { return nil }
    var drain = DrainController(node: name, for: .departure)
    let summary =
      switch await controllers.run(&drain, for: limit, mustStop: { isStopping }) {
      case .podsLeft([]): "\(name) was drained."
      case .podsLeft(let pods):
        "\(name) was drained but for \(counted(pods.count, "pod")), which did not end in time: "
          + escapedForDisplay("\(shortList(pods)).")
      case .failed(let failure): "\(name) was not drained: \(failure)."
      case .interrupted: "The drain of \(name) was interrupted."
      }
    logger.notice("\(summary)")
    return (summary, { [drain] in await uncancelled { await undo(drain, of: name) } })
  }

  private func undo(_ drain: DrainController, of name: String) async {
    guard drain.hasBegun else { return }
    do {
      try await agent.kubernetes.update(Node.self, named: name) { drain.undo(on: &$0) }
    } catch {
      logger.warning(
        "\(name) takes no pods: \(ChangeFailure(error)). Run: muster kubectl uncordon \(name)")
    }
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
