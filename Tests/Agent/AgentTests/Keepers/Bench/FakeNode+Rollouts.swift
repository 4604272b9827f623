import Basics
import Fakes
import NodeKit
import Platform
import Projections

@testable import Agent
@testable import Membership

// A rollout on n1 alone. It reports a failed step in the log, and then waits for its operator.

extension FakeNode {
  /// Has the log say that n1 runs Kubernetes.
  func reportAPIServer() {
    var endpoints = TestLog.record(1).endpoints
    endpoints.apiserver = Address("10.0.0.1:6443")
    log.append(
      .endpointRefreshed(
        .init(
          node: NodeID(1), endpoints: endpoints, apiserverReady: true,
          version: "0.7.0+kubernetes.1.34.3")))
  }

  /// Begins a rollout, and returns its driver.
  func beginRollout(_ plan: RolloutPlan, settings: [String: String] = [:]) -> RolloutKeeper {
    reportAPIServer()
    log.append(.setup(.settingsRecorded(Setting.list(settings))))
    log.append(.setup(.rolloutBegun(plan)))
    let health = ObservedHealth(
      observer: NodeID(1), observation: Observation(fit: [NodeID(1)]), observations: [:])
    return RolloutKeeper(
      log: log, leading: { [log] in (await log.cluster(), health) },
      ask: { [machine] _, request in
        try machine.request("ask", isChange: true)
        return plan.task == .upgrade && !request.isDrained ? .needsDrain : .done
      },
      drain: { [machine] _ in
        do { try machine.work("drain") } catch { return "\(error)" }
        return nil
      },
      rewriteSecrets: { [machine] _ in
        try machine.work("rewrite Secrets")
        return nil
      },
      beginWithSecrets: { [machine, log] in
        guard let next = await log.cluster().setup.nextSecretsStage else { return }
        try machine.work("begin with Secrets")
        log.append(.setup(.rolloutBegun(next)))
      }, append: { try await self.advanceRollout(to: $0) }, clock: clock)
  }

  private func advanceRollout(to position: RolloutPosition) async throws {
    try machine.request("append", isChange: true)
    log.append(.setup(.rolloutAdvanced(position)))
    guard position.stage == .finished, let rollout = await log.cluster().setup.rollout else {
      return
    }
    machine.facts.withLock { $0[rollout.title] = "finished" }
  }

  /// The rollout if it waits for its operator.
  var pausedRollout: Rollout? {
    get async {
      let rollout = await log.cluster().setup.rollout
      return rollout?.position.stage == .paused ? rollout : nil
    }
  }

  /// Does what `status` advises for a paused rollout.
  func resumeRollout() async {
    if let rollout = await pausedRollout { log.append(.setup(.rolloutAdvanced(rollout.resumed))) }
  }
}
