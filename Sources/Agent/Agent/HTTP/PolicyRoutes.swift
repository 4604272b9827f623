// Routes for the policy and for the maintenance of nodes.

import AgentAPI
import Hummingbird
import Membership
import NodeFiles
import Projections
import Replication

extension Routes {
  func policyAndMaintenance(_ router: AgentRouter) {
    route(router, .get, "/v1/policy") { request, context in
      try await requireMember(request, context)
      let node = try daemon.controlPlane("read the policy")
      let (policy, damping) = await node.driver.withReplica {
        ($0.cluster.policy, $0.options.damping)
      }
      let settings = PolicySettings(policy, damping: damping)
      let format = Query(request).text("format") ?? "json"
      return AgentResponse.text(try Rendering.policy(settings, format: format))
    }
    route(router, .post, "/v1/policy") { request, context in
      let actor = try await requireControlPlane(request, context)
      let body = try await decode(PolicySettings.self, request, context)
      guard let id = body.command.flatMap({ CommandID($0) }) else { throw Query.missingCommandID }
      let asked = Membership.Request(
        id: id, command: .changePolicy(body.change), actor: actor, origin: daemon.file.nodeID)
      if let refusal = try await daemon.controlPlane("change the cluster").driver.outdated(asked) {
        throw APIError(refusal.message, code: refusal.code, refusal.exitCode)
      }
      return try await append(
        .changePolicy(body.change), id: id, actor: actor, reason: body.reason ?? "",
        timeout: Query(request).timeout)
    }
    route(router, .post, "/v1/nodes/maintenance") { request, context in
      let actor = try await requireControlPlane(request, context)
      let body = try await decode(MaintenanceRequest.self, request, context)
      guard let id = CommandID(body.command) else { throw Query.missingCommandID }
      let command: Command =
        body.enter
        ? .enterMaintenance(.init(target: body.target, seconds: body.seconds))
        : .exitMaintenance(body.target)
      var appended = try await daemon.append(
        command, id: id, actor: actor, reason: body.reason, timeout: Query(request).timeout)
      appended.notes = try await waitForHandover(after: appended.last, of: body.target, body.enter)
      return try AgentResponse.json(appended)
    }
  }

  /// Waits up to 5 s until leadership and vote have moved as maintenance requires. Returns their
  /// state.
  private func waitForHandover(
    after index: UInt64, of target: String, _ enters: Bool
  ) async throws -> [String] {
    let node = try daemon.controlPlane("keep roles")
    let clock = ContinuousClock()
    let end = clock.now.advanced(by: .seconds(5))
    while true {
      let (cluster, leader) = await node.driver.withReplica { ($0.cluster, $0.leader) }
      guard let member = cluster.node(matching: target) else { return [] }
      let handover = VoteHandover(member, cluster, leader: leader)
      let now = clock.now
      if cluster.lastIndex >= index, handover.isDone || now >= end { return [handover.sentence] }
      _ = await node.appliedState.applied.wait(
        above: cluster.lastIndex, timeout: min(now.duration(to: end), .milliseconds(200)))
    }
  }
}

extension PolicySettings {
  /// Creates the settings that are in force.
  /// - Parameter damping: the default for both delays, in nanoseconds.
  init(_ policy: Policy, damping: UInt64) {
    self.init()
    let defaultDelay = UInt32(clamping: damping / 1_000_000)
    voters = UInt32(policy.voters)
    standbys = UInt32(policy.standbys)
    suspectAfterMilliseconds = policy.suspectAfter ?? defaultDelay
    recoverAfterMilliseconds = policy.recoverAfter ?? defaultDelay
    spread = policy.spread
    datastoreLimitMebibytes = policy.datastoreLimit
  }

  fileprivate var change: PolicyChanged {
    PolicyChanged(
      voters: voters, standbys: standbys, suspectAfter: suspectAfterMilliseconds,
      recoverAfter: recoverAfterMilliseconds, spread: spread,
      datastoreLimit: datastoreLimitMebibytes)
  }
}
