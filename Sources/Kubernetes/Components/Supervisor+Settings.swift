// The cluster's settings on this node, and its turns in a rollout.

import Basics
package import Membership
package import NodeKit
import Platform
import PodNetwork

extension Supervisor {
  /// Whether the components have never run in this cluster, and wait for its settings.
  package var awaitsSettings: Bool { records.awaitsSettings == true }

  /// What the settings ask of the pods' network on this node.
  package var networkRequirements: NetworkRequirements {
    NetworkRequirements(
      records: records, programDirectory: programPath, isManaged: node.hasManagedPrograms,
      isSuspended: !lingering.isEmpty)
  }

  /// Notes why the settings are not known yet.
  package func noteSettingsProblem(_ text: String?) { settingsProblem = text }

  /// Stores settings, whose files are here, and has the components that they change restarted.
  package func adopt(_ settings: NodeSettings) throws {
    try requireRecords()
    guard !settings.version.lexicographicallyPrecedes(settingsVersion) else { return }
    for (component, state) in states {
      let new = settings.components[component] ?? [:]
      guard new != records.settings(of: component) else { continue }
      state.wasBlocked = !startableComponents.contains(component)
      state.retryNow()
    }
    records.settings = settings.isRecorded ? settings.components : nil
    records.awaitsSettings = nil
    settingsProblem = nil
    settingsVersion = settings.version
    wake()
    try saveRecords()
  }

  // MARK: Before a rollout

  /// Throws why this node could not take its turns.
  /// - Returns: the release that it would run after an upgrade.
  package func check(_ plan: RolloutPlan) async throws -> KubernetesRelease? {
    try requireRecords()
    if !plan.isForced, !plan.needsOnlyQuorum, plan.task != .reboot { try requireStarted() }
    if plan.task == .upgrade {
      let new = try await readPrograms(in: plan.directory)
      try requireCompanions(in: new)
      for component in new.components where runs(component) {
        guard let running = states[component]?.plan else { continue }
        try await new.requireKnown(running.shared.overridden(by: running.overrides), by: component)
      }
      return new.release
    }
    var values: [String: String] = [:]
    for change in plan.changes { values[change.key] = change.value }
    try rules.apiServer.requirePossible(plan.changes, on: self)
    if AddOn.network.isOn(in: values) {
      try await networkRequirements.requirePossible(in: node.directory)
    }
    if SettingTable.rows.encryption.value(in: values) == .on,
      let why = try await WireGuardDevice.obstacle()
    {
      throw Failure(why, .refused)
    }
    try rules.coreDNS.requirePossible(values, on: self)
    try rules.containerd.requirePossible(values, on: self)
    for component in plan.components where runs(component) {
      let flags = ComponentFlags(of: component, in: values) { _ in "/dev/null" }
      try await programs[component]?.requireKnown(flags, by: component)
    }
    return nil
  }

  // MARK: A turn

  /// Waits until all components that should run are ready, and throws why one is not. It keeps
  /// no other command waiting.
  package func awaitComponents() async throws {
    guard !records.isStopped else { return }
    try requireProcesses()
    try requireRecords()
    try await nextRound()
    try await settle(startableComponents)
  }

  /// Takes a turn, after `adopt`, and waits until its component is ready.
  /// - Throws: why it is not; with `timedOut` if that is no fault of the step.
  package func take(_ turn: NodeSettings.RolloutStep, isDrained: Bool) async throws -> StepOutcome {
    guard !records.isStopped else { return isStoppedForShutdown ? .pending : .done }
    guard let component = turn.component else {
      try await alone { try await awaitComponents() }
      return .done
    }
    return try await alone {
      guard programs.main == nil || runs(component), let state = states[component] else {
        return .done
      }
      // One that could not be started before says nothing about the change.
      let canStart = startableComponents.contains(component)
      switch turn.task {
      case .upgrade:
        return try await upgrade(
          component, to: turn.folder, canStart: canStart, isDrained: isDrained)
      case .restart where canStart: _ = try await restart([component.rawValue]) { _ in }
      case .set:
        try await nextRound()
        let staysBlocked = state.wasBlocked && !startableComponents.contains(component)
        if staysBlocked { break }
        try await settle([component])
        try await rules[component].confirmSettings(on: self)
      case .restart, .reboot, .install: break
      }
      return .done
    }
  }
}
