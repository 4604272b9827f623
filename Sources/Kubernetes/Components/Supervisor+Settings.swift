// The cluster's settings on this node, and its turns in a rollout.

package import AgentAPI
package import Membership
import Platform

extension Supervisor {
  /// Whether the components have never run in this cluster, and wait for its settings.
  package var awaitsSettings: Bool { records.awaitsSettings == true }

  /// Notes why the settings are not known yet.
  package func noteSettingsProblem(_ text: String?) { settingsProblem = text }

  /// Stores settings, whose files are here, and has the components that they change restarted.
  package func adopt(_ settings: NodeSettings) throws {
    guard !settings.version.lexicographicallyPrecedes(settingsVersion) else { return }
    for (component, state) in states
    where settings.components[component] ?? [:] != records.settings?[component] ?? [:] {
      state.wasBlocked = !startableComponents.contains(component)
      state.retryNow()
    }
    records.settings = settings.isRecorded ? settings.components : nil
    (records.awaitsSettings, settingsProblem, settingsVersion) = (nil, nil, settings.version)
    wake()
    try saveRecords()
  }

  /// The flags from `args/` that differ from the settings, as `flags.reported` has them; nil if
  /// the cluster has no settings.
  package var ownFlags: [Setting]? {
    guard let settings = records.settings else { return nil }
    var digests: [String: String] = [:]
    for component in Component.all(for: node.role) {
      for flag in records.provenFlags[component]?.all ?? []
      where !SettingKey.ofOneNode.contains(flag.name) && flag.name.utf8.count <= 100 {
        let key = "\(component.rawValue).\(escapedForDisplay(flag.name))"
        var value = flag.value ?? "true"
        if SettingKey.namesFile(key), let bytes = try? SettingFiles.content(of: value) {
          value = SettingKey.value(ofFile: SettingFiles.digest(of: bytes))
        }
        guard value != settings[component]?[SettingKey.behind(flag.name, of: component)] else {
          continue
        }
        digests[key] = String(Digest(secret: (digests[key] ?? "") + value).description.prefix(8))
      }
    }
    return Array(Setting.list(digests).prefix(200))
  }

  /// Returns the flags with which a component runs, and where each comes from.
  package func flags(of component: Component) throws -> FlagList {
    guard let plan = states[component]?.plan else {
      throw Failure("\(node.name) runs no \(component.rawValue); see: muster kubernetes status")
    }
    return FlagList(
      zip(plan.flags.arguments, plan.flags.all).map {
        FlagList.Row(flag: $0, origin: plan.origin(of: $1.name))
      })
  }

  package var hasReadyAPIServer: Bool { states[.apiserver]?.isReady == true }

  /// Whether this node's API server has been ready for a while.
  package var hasSettledAPIServer: Bool { states[.apiserver]?.isSettled == true }

  // MARK: Before a rollout

  /// Throws why this node could not take its turns.
  /// - Returns: the release that it would run after an upgrade.
  package func check(_ plan: RolloutPlan) async throws -> KubernetesRelease? {
    if !plan.isForced, plan.task != .reboot { try requireStarted() }
    if plan.task == .upgrade {
      let new = try await ProgramFolder(plan.folder, for: node.role)
      try requireCompanions(in: new)
      for component in new.components where runs(component) {
        guard let running = states[component]?.plan else { continue }
        try await new.requireKnown(running.shared.overridden(by: running.overrides), by: component)
      }
      return new.release
    }
    let needsKey = plan.changes.contains {
      $0.key.hasPrefix("secrets.") || $0 == Setting(SettingKey.hardening, "on")
    }
    if node.role == .controlPlane, needsKey,
      records.settings?[.apiserver]?[SettingKey.ownEncryption] == nil,
      let own = node.directory.ownFlag(Self.encryption, of: .apiserver) ?? provenEncryption
    {
      throw Failure(
        "its args/ encrypt Secrets with a key of yours. Give that to the cluster first: muster set "
          + "\(SettingKey.ownEncryption)=\(escapedForDisplay(shellQuoted(own)))", .refused)
    }
    let values = Dictionary(plan.changes.map { ($0.key, $0.value) }) { $1 }.compactMapValues(\.self)
    try await requirePossible(values)
    for component in plan.components where runs(component) {
      let flags = ComponentFlags(of: component, in: values) { _ in "/dev/null" }
      try await programs(of: component)?.requireKnown(flags, by: component)
    }
    return nil
  }

  static let encryption = "encryption-provider-config"
  private var provenEncryption: String? { records.provenFlags[.apiserver]?[Self.encryption] }

  // MARK: A turn

  /// Takes a turn, after `adopt`, and waits until its component is ready.
  /// - Throws: why it is not; with `timedOut` if that is no fault of the step.
  package func take(_ turn: NodeSettings.Turn, isDrained: Bool) async throws -> StepOutcome {
    guard !records.isStopped else { return .done }
    return try await alone {
      guard let component = turn.component else {
        try await nextRound()
        try await settle(startableComponents) { _ in }
        return .done
      }
      guard programs == nil || runs(component), let state = states[component] else {
        return .done
      }
      // One that could not be started before says nothing about the change.
      let canStart = startableComponents.contains(component)
      switch turn.task {
      case .upgrade: return try await upgrade(component, to: turn.folder, canStart, isDrained)
      case .restart where canStart: _ = try await restart([component.rawValue]) { _ in }
      case .set:
        try await nextRound()
        guard !state.wasBlocked || startableComponents.contains(component) else { break }
        try await settle([component]) { _ in }
        if component == .kubelet { try await settleNetwork() }
      case .restart, .reboot: break
      }
      return .done
    }
  }

  /// Runs one component from another folder. That is remembered only once it works, so after a
  /// crash the old program runs.
  private func upgrade(_ component: Component, to path: String, _ canStart: Bool, _ isDrained: Bool)
    async throws -> StepOutcome
  {
    guard let old = programs(of: component) else {
      throw Failure(folderProblem?.text ?? "Kubernetes is starting", .timedOut)
    }
    let judges = canStart ? [component] : []
    if old.path != path {
      let new = try await component == lead ? checked(path) : ProgramFolder(path, for: node.role)
      if component == .kubelet, canStart, new.release.minor != old.release.minor, !isDrained {
        return .needsDrain
      }
      try await use(new, for: component)
      do {
        try await settle(judges) { _ in }
      } catch {
        try await use(old, for: component)
        try? await settle(judges) { _ in }
        throw Failure("it runs \(old.release) again. \(error)", error.exitStatus)
      }
    }
    guard let programs else { return .pending }
    (records.folder, records.pinned) = (
      programs.path, pinned.isEmpty ? nil : pinned.mapValues(\.path)
    )
    await accept(programs.release)
    try saveRecords()
    return .done
  }

  /// The component whose release the log has for this node.
  private var lead: Component { node.role == .worker ? .kubelet : .apiserver }

  private func use(_ folder: ProgramFolder, for component: Component) async throws {
    try await wait { !isInRound }
    var all: [Component: ProgramFolder] = [:]
    for each in Component.allCases where each == lead || runs(each) {
      all[each] = programs(of: each)
    }
    all[component] = folder
    programs = all[lead]
    pinned = all.filter { $0.value.path != programs?.path }
    states[component]?.retryNow()
    states[component]?.inputs = nil
  }
}
