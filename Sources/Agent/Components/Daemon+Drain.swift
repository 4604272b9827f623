// Moves the pods off a node before it leaves or is removed. Afterwards its kubelet cannot end them.

import Components
import LocalNode
import Logging
import Membership
import Projections
import Replication
import Schema

extension Daemon {
  /// Submits a request. If it takes out a node on which muster runs a kubelet, that node is drained
  /// first, for half of the time at most.
  /// - Parameter report: gets what became of the pods.
  func submitAfterDrain(
    _ request: Membership.Request, on node: ControlPlane, timeout: Duration,
    report: (String) -> Void = { _ in }
  ) async -> RequestOutcome {
    let start = MonotonicClock.now()
    guard let target = request.command.departingNode,
      await node.driver.withReplica({ $0.cluster.runsKubernetes }),
      await expectedRefusal(of: request, on: node) == nil,
      let drain = await drain(target, on: node, within: timeout / 2)
    else { return await node.driver.submit(request, timeout: timeout) }
    report(drain.summary)
    let left = max(timeout - .nanoseconds(MonotonicClock.now() - start), timeout / 4)
    let outcome =
      Task.isCancelled
      ? .unknown(reason: "it was cancelled") : await node.driver.submit(request, timeout: left)
    if case .committed = outcome {} else { await drain.undo() }
    return outcome
  }

  /// Drains a member for half of the time at most, and then makes a change that ends its kubelet.
  func draining<Value>(
    _ member: Member?, on node: ControlPlane, until deadline: UInt64, _ report: ProgressHandler,
    _ change: () async throws -> Value
  ) async throws -> Value {
    let half = Duration.nanoseconds((deadline - min(deadline, MonotonicClock.now())) / 2)
    guard let member, let drain = await drain(member.id.description, on: node, within: half) else {
      return try await change()
    }
    report(ProgressLine(progress: drain.summary))
    do {
      let value = try await change()
      report(ProgressLine(progress: "note: reboot \(member.name) to end the containers left there"))
      return value
    } catch {
      await drain.undo()
      throw error
    }
  }

  /// Drains a node; returns nil if it has no kubelet of muster's, or is out of contact.
  /// - Returns: a sentence, and a function that lets pods come to the node again.
  private func drain(
    _ target: String, on node: ControlPlane, within limit: Duration
  ) async -> (summary: String, undo: @Sendable () async -> Void)? {
    let (cluster, health) = await node.driver.withReplica { ($0.cluster, $0.observedHealth) }
    let servers = cluster.servingAPIServers
    guard let member = cluster.node(matching: target), member.isActive,
      member.record.kubernetes != nil,
      member.id == file.nodeID || health.observations[member.id]?.ready == true,
      let server = (servers.first { $0.id == file.nodeID } ?? servers.first)?.record.endpoints
        .apiserver?.description
    else { return nil }
    let (name, deadline) = (member.name, MonotonicClock.now() + limit.nanoseconds)
    var isCordoned = false
    let summary: String
    do {
      let left = try await AdminClient.with(server, directory, group: httpGroup) { client in
        isCordoned = try await client.cordon(name, true)
        return try await client.evictPods(of: name, until: deadline)
      }
      summary =
        left == 0
        ? "\(name) was drained."
        : "\(name) was drained but for \(counted(left, "pod")), which did not end in time."
    } catch {
      summary = "\(name) was not drained: \(error)."
    }
    logger.notice("\(summary)")
    return (
      summary,
      { [self, isCordoned] in
        guard isCordoned else { return }
        // A task of its own, since the caller's may be cancelled.
        _ = await Task {
          try? await AdminClient.with(server, directory, group: httpGroup) {
            try await $0.cordon(name, false)
          }
        }.value
      }
    )
  }
}

extension Command {
  /// The name, id or address of the node that the command takes out; nil if there is none.
  var departingNode: String? {
    switch self {
    case .leave(let id): id.description
    case .removeNode(let removal): removal.target
    default: nil
    }
  }
}
