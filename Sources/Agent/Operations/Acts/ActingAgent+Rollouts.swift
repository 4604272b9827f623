import Basics
import FeatureKit
import Kubernetes
import Lifecycle
import Membership
import NodeKit
import NotificationsFeature
import Platform
import Rules
import VolumesFeature

extension ActingAgent: RolloutAccess {
  func programDirectory() async -> String? { await agent.supervisor.value?.answer.folder }

  func append(_ event: SetupEvent, actor: String, reason: String) async throws {
    try await SettingsInstaller(agent).append(event, actor: actor, reason: reason)
  }

  func outdated(_ request: Request) async throws -> Refusal? {
    try await agent.controlPlane("change all nodes").driver.outdated(request)
  }

  func storeNewSecretsKey() throws -> String {
    try SettingsInstaller(agent).files.storeNewSecretsKey()
  }

  func checkOwnTurn(in plan: RolloutPlan, withFiles: Bool) async throws -> String {
    try await RolloutStepRunner(agent).check(plan, withFiles: withFiles)
  }

  func isRebootRequired() async throws -> Bool {
    try await RolloutStepRunner(agent).isRebootRequired()
  }

  func isInstalling() async throws -> Bool { try await RolloutStepRunner(agent).isInstalling() }

  func checkFeatures(for plan: RolloutPlan, in cluster: Cluster) async throws -> [String] {
    try await FloatingAddresses(agent).requireFree(plan.changes, in: cluster)
    return try await AddOnEnabler(agent).check(plan, in: cluster)
  }

  func prepareFeatures(for plan: RolloutPlan, in cluster: Cluster) async throws -> [String] {
    var notes = try await TargetCheck(access).check(plan, in: cluster)
    notes += try await ReceiverCheck(access).check(plan, in: cluster)
    return notes + (try await AddOnEnabler(agent).prepare(plan, in: cluster))
  }

  func drainWarnings(on members: [Member]) async -> [String] {
    await DrainPreview(agent).effects(on: members, for: .turn).warnings
  }

  func drainObstacles(of member: Member) async -> [String] {
    guard case .controlPlane(let node) = mode,
      node.kubernetes.value?.isCordoned(member.name) == true
    else { return [] }
    return await DrainPreview(agent).obstacles(toTurnOf: member)
  }

  func awaitPods(of plan: RolloutPlan, report: ProgressHandler) async throws -> String? {
    guard case .controlPlane(let node) = mode else { return nil }
    return try await AddOnEnabler(agent).awaitPods(of: plan, on: node, report)
  }

  func changesToPods(in plan: RolloutPlan) -> [Setting] {
    [.ingress, .metricsServer].flatMap(plan.changes(toPodsOf:))
  }

  func awaitAPI(at address: Address) async { await FloatingAddresses(agent).awaitAPI(at: address) }
}
