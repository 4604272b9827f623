// A rollout takes one component after another, and for each the nodes in the order of joining. Or
// it takes whole machines, in the order of its plan. The log has only the step that is under way.
// What each node has to run follows from it, also for nodes that join or leave meanwhile.

import Basics

/// A change that goes from node to node.
package struct Rollout: Hashable, Sendable {
  package var plan: RolloutPlan
  /// The index of `rollout.begun`.
  package var index: UInt64
  package var position: RolloutPosition
  /// The index of its newest event.
  package var positionIndex: UInt64

  package init(_ plan: RolloutPlan, at index: UInt64) {
    self.plan = plan
    self.index = index
    positionIndex = index
    position = RolloutPosition(after: 0, stage: .running)
  }

  package var hasEnded: Bool { position.stage == .finished || position.stage == .aborted }
  /// Whether the leader has to take steps.
  package var isMoving: Bool { position.stage == .running || isReverting }
  package var isReverting: Bool { position.stage == .reverting }
  package var title: String { plan.title }

  private func rank(_ step: RolloutStep) -> (Int, UInt64) {
    let place =
      plan.machines?.firstIndex { $0.id == step.node.rawValue }
      ?? step.component.flatMap { plan.components.firstIndex(of: $0) }
    return (place ?? 0, step.joinIndex)
  }

  /// Returns whether the component of a step has to run with the new settings.
  package func hasReached(_ step: RolloutStep) -> Bool {
    guard let current = position.step else { return false }
    return isReverting ? rank(step) < rank(current) : rank(step) <= rank(current)
  }

  /// Returns all steps, in their order.
  package func steps(in cluster: Cluster) -> [RolloutStep] {
    guard !plan.task.takesMachines else {
      let named = plan.machines?.compactMap { cluster.node(NodeID($0.id)) }.filter(\.isActive)
      return (named ?? cluster.agents).map { RolloutStep($0, nil) }
    }
    let members = cluster.nodes
    return plan.components.filter { cluster.setup.needsSteps($0, in: plan) }.flatMap { component in
      members.filter { $0.runs(component) }.map { RolloutStep($0, component) }
    }
  }

  // MARK: The next position

  func moved(to stage: RolloutPosition.Stage, _ step: RolloutStep?, because problem: String)
    -> RolloutPosition
  {
    let text = escapedForDisplay(problem, upTo: 700)
    return RolloutPosition(after: positionIndex, stage: stage, step: step, problem: text)
  }

  /// Returns the position after the current step has succeeded.
  package func advanced(in cluster: Cluster) -> RolloutPosition {
    let all = steps(in: cluster)
    let current = position.step.map(rank)
    guard isReverting else {
      let next = all.first { step in current.map { rank(step) > $0 } ?? true }
      return moved(to: next == nil ? .finished : .running, next, because: "")
    }
    let next = all.last { step in current.map { rank(step) < $0 } ?? false }
    return moved(to: next == nil ? .aborted : .reverting, next, because: position.problem)
  }

  /// Returns the position after the current step has failed. A change of settings is reverted on
  /// all nodes. Any other rollout pauses for the operator, since the node has undone its own step.
  package func failed(_ problem: String, in cluster: Cluster) -> RolloutPosition {
    if isReverting { return advanced(in: cluster) }
    return plan.task == .set && position.step != nil ? aborted(problem) : paused(problem)
  }

  package func paused(_ why: String) -> RolloutPosition {
    moved(to: .paused, position.step, because: why)
  }

  package var resumed: RolloutPosition { moved(to: .running, position.step, because: "") }

  /// Returns the position after an abort. A second abort ends the reverting, too.
  package func aborted(_ why: String) -> RolloutPosition {
    let goesBack = plan.task == .set && position.step != nil && !isReverting
    return moved(to: goesBack ? .reverting : .aborted, goesBack ? position.step : nil, because: why)
  }
}

extension RolloutStep {
  package init(_ member: Member, _ component: Component?) {
    self.init(node: member.id, joinIndex: member.joinIndex, component: component)
  }

  /// Like `kubelet on n2`.
  package func title(in cluster: Cluster) -> String {
    (component.map { "\($0.rawValue) on " } ?? "") + cluster.name(of: node)
  }
}

extension RolloutPlan {
  /// Like `the change of kubelet.max-pods`.
  package var title: String {
    switch task {
    case .set:
      changes.allSatisfy { $0.key.hasPrefix("secrets.") }
        ? "the change of the key for Secrets"
        : "the change of \(joinedList(changes.map { escapedForDisplay($0.key) }, "and"))"
    case .upgrade where components.isEmpty: "the check of the pinned binaries"
    case .upgrade: "the upgrade to \(escapedForDisplay(directory))"
    case .restart:
      components == Component.rolloutOrder
        ? "the restart of all components"
        : "the restart of \(joinedList(components.map(\.rawValue), "and"))"
    case .reboot:
      "the reboot of \(escapedForDisplay(shortList(machines?.map(\.name) ?? ["all nodes"])))"
    case .install: "the upgrade to muster \(escapedForDisplay(release?.version ?? ""))"
    }
  }
}

// A node that is left out of a rollout fetches the settings by itself when it is back.
extension RolloutPlan {
  /// Whether it changes only images, add-ons, and settings that restart nothing.
  package var needsOnlyQuorum: Bool {
    task == .set && changes.allSatisfy { Self.needsOnlyQuorum($0.key) }
  }

  private static func needsOnlyQuorum(_ key: String) -> Bool {
    // The agents follow the last two without a restart of the kubelet.
    if AddOn(rawValue: key) != nil || [SettingKey.probes, SettingKey.podMTU].contains(key) {
      return true
    }
    return SettingKey.flag(key) == nil
      && Set(SettingKey.components(of: key)).isSubset(of: [.containerd, .dns])
  }

  /// Whether no server may miss it. A reboot could cost the quorum. An API server that has missed
  /// an upgrade or a key for Secrets could not read what the others write.
  private var needsAllServers: Bool {
    let keys = [SettingKey.hardening, SettingKey.ownEncryption]
    return task.takesMachines || task == .upgrade
      || changes.contains { $0.key.hasPrefix("secrets.") || keys.contains($0.key) }
  }

  /// Returns whether it goes on without a member that is away.
  package func mayLeaveOut(_ member: Member) -> Bool {
    needsOnlyQuorum || isForced && !(member.isControlPlane && needsAllServers)
  }
}
