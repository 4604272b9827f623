import Basics
import Kubernetes
import Logging
import Membership
import NodeKit
import Platform
import Rules

/// Reads from Kubernetes what a drain, or the death of a machine, would do to its pods.
struct DrainPreview: NodeOperation {
  private static let limit = Duration.seconds(3)

  let agent: RunningNode

  init(_ agent: RunningNode) { self.agent = agent }

  /// Returns the warnings of the members' `DrainPlan`s, and their losses; nil if those are unknown.
  func effects(on members: [Member], for purpose: DrainController.Purpose) async
    -> (warnings: [String], losses: Losses?)
  {
    let names = members.filter { $0.runs(.kubelet) }.map(\.name)
    guard !names.isEmpty else { return ([], Losses()) }
    guard let (plans, budgets) = await plans(of: names, for: purpose) else {
      return (["no API server says what becomes of the pods on \(shortList(names))"], nil)
    }
    var losses = Losses()
    losses.pods = plans.flatMap(\.lostPods).map(\.fullName)
    losses.hostPaths = plans.flatMap(\.uprooted).map(\.fullName)
    if purpose == .pause { losses.emptyDirs = plans.flatMap(\.lostEmptyDirs).map(\.fullName) }
    return (plans.flatMap { $0.warnings(under: budgets) }, losses)
  }

  /// Returns a sentence for each reason for which pods would stay on a member that died.
  func stayingPods(on member: Member) async -> [String] {
    guard member.runs(.kubelet) else { return [] }
    let sentences = await read { client in
      let pods = try await client.list(Pod.on(node: member.name))
      return StayingPods(pods, on: member.name, try await client.placement()).forecast
    }
    return sentences ?? ["no API server says what becomes of the pods on \(member.name)"]
  }

  /// Returns what the removal of a dead member loses, as far as that is known.
  func losses(ofDead member: Member) async -> Losses {
    var losses = Losses()
    guard member.runs(.kubelet) else { return losses }
    losses.hostPaths = await read { try await $0.podsWithData(on: member.name) }
    return losses
  }

  /// Returns the budgets that hold up a node's turn in a rollout; none if that is not known.
  func obstacles(toTurnOf member: Member) async -> [String] {
    guard let (plans, budgets) = await plans(of: [member.name], for: .turn) else { return [] }
    return plans.flatMap { $0.obstacles(among: budgets) }
  }

  /// Returns the budgets that forbid the end of a node's last pods; nil if that is not known.
  func budgets(againstDepartureOf name: String) async -> [String]? {
    guard let (plans, budgets) = await plans(of: [name], for: .departure) else { return nil }
    return plans.flatMap { $0.forbidding(among: budgets) }.map(\.fullName)
  }

  private func plans(of names: [String], for purpose: DrainController.Purpose) async
    -> ([DrainPlan], [PodDisruptionBudget])?
  {
    await read { client in
      let placement = try await client.placement()
      let budgets = try await client.list(PodDisruptionBudget.all)
      let pods = try await client.list(names.count == 1 ? Pod.on(node: names[0]) : Pod.all)
      let byNode = Dictionary(grouping: pods, by: \.spec.nodeName)
      let plans = names.map { DrainPlan(of: $0, for: purpose, pods: byNode[$0] ?? [], placement) }
      return (plans, budgets)
    }
  }

  /// Says why pods have not left a node yet.
  func obstacle(of pods: [String], on node: String) async -> String {
    let holding = await read { client in
      let left = try await client.list(Pod.on(node: node)).filter {
        pods.contains($0.fullName) && !$0.metadata.isEnding
      }
      let budgets = try await client.list(PodDisruptionBudget.all)
      return budgets.filter { left.contains(where: $0.holds) }.map(\.fullName)
    }
    let reason =
      switch holding {
      case nil: "still ending or held by a budget"
      case []?: "still ending, or waiting for a Node or for kube-controller-manager"
      case let budgets?: "held by the disruption budget \(shortList(budgets))"
      }
    return escapedForDisplay("\(counted(pods.count, "pod")) left (\(shortList(pods))), \(reason)")
  }

  /// Returns nil if Kubernetes does not answer soon.
  private func read<Value: Sendable>(
    _ lists: @escaping @Sendable (KubernetesClient) async throws -> Value
  ) async -> Value? {
    let answer = await TimeLimit.run(Self.limit) { () -> Value? in
      do {
        return try await lists(agent.kubernetes)
      } catch {
        logger.debug("the plan of a drain is not known: \(error)")
        return nil
      }
    }
    return answer ?? nil
  }
}

extension KubernetesClient {
  fileprivate func placement() async throws -> PodPlacement {
    PodPlacement(
      nodes: ObjectList(try await list(Node.all)),
      claims: ObjectList(try await list(PersistentVolumeClaim.all)),
      volumes: ObjectList(try await list(PersistentVolume.all)))
  }

  /// Returns the full names of a node's pods whose successors would start without their data.
  func podsWithData(on node: String) async throws -> [String] {
    try await list(Pod.on(node: node)).filter(placement().leavesDataBehind).map(\.fullName)
  }
}
