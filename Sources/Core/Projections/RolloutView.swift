// What a rollout waits for, and where nodes run with flags of their own.

import Basics
package import Membership

/// A rollout beside what a node observes.
package struct RolloutView: Sendable {
  private let rollout: Rollout
  private let cluster: Cluster
  private let health: ObservedHealth?

  /// - Parameter health: nil for a replayed state.
  package init(_ rollout: Rollout, in cluster: Cluster, health: ObservedHealth?) {
    self.rollout = rollout
    self.cluster = cluster
    self.health = health
  }

  /// Returns whether the observer hears from a member.
  package func isInContact(_ member: Member) -> Bool {
    guard let health else { return !member.isSuspected }
    return member.id == health.observer || health.observations[member.id]?.ready == true
  }

  /// Returns whether a step is left out. Its node, if it returns, gets the settings by itself.
  package func skips(_ step: RolloutStep) -> Bool {
    guard let member = cluster.node(step.node), member.isActive else { return true }
    // Such a plan has only machines that were there at its start, and a turn may take one away.
    guard rollout.plan.machines == nil else { return false }
    let mayBeDown = rollout.isReverting || rollout.plan.mayLeaveOut(member)
    return mayBeDown && !isInContact(member) && health?.unobserved.contains(member.id) != true
  }

  /// Returns why a step must not begin now; nil if the cluster can spare what it takes away.
  package func obstacle(to step: RolloutStep) -> String? {
    guard !skips(step), let member = cluster.node(step.node) else { return nil }
    guard isInContact(member) else { return "\(member.name) is out of contact" }
    guard member.isControlPlane else { return nil }
    let observation = health?.observation ?? Observation(recorded: cluster)
    let uncounted = Verdict(cluster, observation).uncounted
    if step.component == nil, let voter = uncounted.first(where: { $0 != member.id }) {
      return "the voter \(cluster.name(of: voter)) is not healthy"
    }
    guard !rollout.plan.isForced, [nil, .apiserver].contains(step.component),
      member.runs(.apiserver),
      observation.isAPIReady(on: member)
    else { return nil }
    let others = cluster.apiServers.filter { $0.id != member.id }
    // The last one to have had its turn may count for the proxies only some seconds later.
    let last = others.first { $0.id == rollout.position.step?.node && isInContact($0) }
    if let last, !observation.isAPIReady(on: last), !rollout.isReverting {
      return "the API server on \(last.name) does not serve yet"
    }
    return others.isEmpty || Verdict(cluster, observation.without([member.id])).servesAPI
      ? nil : "only the API server on \(member.name) serves"
  }

  /// Why a paused server must not repeat its turn now. The cluster may have lost another one since.
  package var obstacleToResuming: String? {
    guard !rollout.isMoving, let step = rollout.position.step, step.component == nil,
      let member = cluster.node(step.node), member.isControlPlane, isInContact(member)
    else { return nil }
    return obstacle(to: step)
  }

  /// What holds it up, as far as any node can tell; nil if nothing does.
  package var wait: String? {
    guard rollout.isMoving else { return nil }
    if let step = rollout.position.step, !skips(step), let member = cluster.node(step.node),
      !isInContact(member)
    {
      return "\(member.name) is out of contact"
    }
    return rollout.advanced(in: cluster).step.flatMap(obstacle)
  }

  /// Like `step 2 of 14: kubelet on n2`; nil if no step is under way.
  package var progress: String? {
    guard let step = rollout.position.step else {
      return rollout.isMoving && rollout.plan.rewritesSecrets ? "write every Secret again" : nil
    }
    if rollout.isReverting { return "take back: \(step.title(in: cluster))" }
    let steps = rollout.steps(in: cluster)
    return "step \(steps.count(where: rollout.hasReached)) of \(steps.count): "
      + step.title(in: cluster)
  }

  static let unfinishedKey =
    "Not all Secrets have the new key; to finish: muster kubernetes rotate-secrets-key"

  /// The whole state in a sentence without a full stop.
  package var sentence: String {
    let stage =
      switch rollout.position.stage {
      case .running: "is under way"
      case .paused: "is paused"
      case .reverting: "is being taken back"
      case .finished: "has finished"
      case .aborted: rollout.plan.task == .set ? "was taken back" : "was aborted"
      }
    let why = rollout.position.problem.isEmpty ? wait : rollout.position.problem
    return "\(rollout.title) \(stage)" + (progress.map { " (\($0))" } ?? "")
      + (why.map { ": \($0)" } ?? "")
      + (cluster.setup.hasUnfinishedKey ? ". \(Self.unfinishedKey)" : "")
  }
}

extension KubernetesSetup {
  /// Whether a change of the key for Secrets has stopped between two of its rollouts.
  var hasUnfinishedKey: Bool {
    openRollout == nil && !continuesWithSecrets && (nextSecretsStage != nil || lacksSecretsKey)
  }

  /// Returns a phrase for each flag in `args/` that overrides a setting, or that is not the same on
  /// all nodes with its component.
  package func differences(in cluster: Cluster) -> [String] {
    var owners: [String: [(name: String, digest: String?)]] = [:]
    let members = ownFlags.isEmpty ? [] : cluster.nodes
    for member in members {
      for flag in ownFlags[member.id]?.value ?? [] {
        owners[flag.key, default: []].append((member.name, flag.value))
      }
    }
    return owners.sorted { $0.key < $1.key }.compactMap { key, nodes in
      guard let (component, name) = SettingKey.flag(key) else { return nil }
      let isEverywhere = nodes.count >= members.count { $0.runs(component) }
      if isEverywhere, Set(nodes.map(\.digest)).count == 1,
        self[SettingKey.behind(name, of: component)] == nil
      {
        return nil
      }
      let names = nodes.prefix(5).map(\.name) + (nodes.count > 5 ? ["others"] : [])
      return "\(escapedForDisplay(key)) on \(joinedList(names, "and"))"
    }
  }
}
