// Each setting has one default. A switch is off until the log says otherwise, so a default that is
// on has to be written: a new cluster records it, and the leader rolls it out to an older one.

extension KubernetesSetup {
  /// The value of a row, with its type: `setup[\.failover]` is a `Bool`.
  package subscript<Value>(path: KeyPath<SettingTable, SettingRow<Value>>) -> Value {
    let row = SettingTable.rows[keyPath: path]
    return row.read(value(of: row.definition))
  }

  /// Returns the value that the log has for a row, with its type; nil if the log has none.
  package func recorded<Value>(_ path: KeyPath<SettingTable, SettingRow<Value>>) -> Value? {
    let row = SettingTable.rows[keyPath: path]
    guard let text = self[row.name] else { return nil }
    return row.read(text)
  }

  /// Returns the value that is in effect; nil if neither the log nor the row has one.
  package func value(of row: SettingDefinition) -> String? {
    if let recorded = self[row.name] { return recorded }
    // A pool asks for the load balancer.
    if row.name == SettingKey.loadBalancer, self[SettingKey.pool] != nil { return "on" }
    return row.isWrittenOut ? "off" : row.defaultValue
  }

  /// Returns what the log gets for an operator's change. One without a value gets the default.
  package func resolved(_ change: Setting) -> Setting {
    guard change.value == nil else { return change }
    guard let row = SettingTable.recorded.first(where: { $0.name == change.key }) else {
      let isWritten = self[change.key] != nil && !isSetElsewhere(change.key)
      return isWritten ? Setting(change.key, SettingTable.defaults[change.key]) : change
    }
    // Only an explicit `off` tells the leader that there are objects to remove.
    let isWritten = row.isWrittenOut || self[row.name] != nil
    return isWritten ? Setting(row.name, row.defaultValue) : change
  }

  /// The changes that give the cluster today's defaults; none if it has them.
  package var missingDefaults: [Setting] {
    guard since != nil else { return [] }
    var values: [String: String] = [:]
    for row in SettingTable.recorded where row.isWrittenOut && self[row.name] == nil {
      let mayHaveRival = SettingTable.jobsOfOthers.contains(row.name)
      values[row.name] = mayHaveRival ? value(of: row) : row.defaultValue
    }
    // The flags come only with the switches of their time, so that one which an operator has
    // removed stays so.
    guard values.keys.contains(where: { SettingTable.definition(of: $0)?.since == nil }) else {
      return Setting.list(values)
    }
    for flags in SettingTable.defaultFlagGroups where !flags.keys.contains(where: isChosen) {
      values.merge(flags) { own, _ in own }
    }
    return Setting.list(values)
  }

  /// Returns whether an operator has set a flag in any way.
  private func isChosen(_ flag: String) -> Bool { self[flag] != nil || isSetElsewhere(flag) }

  /// Returns whether a node has its own value of a flag, or a file that may set it. muster's
  /// default would override that file.
  private func isSetElsewhere(_ flag: String) -> Bool {
    let component = flag.prefix { $0 != "." }
    let files = ["\(component).config", "\(component).config-dir"]
    let own = ownFlags.values.flatMap(\.value).map(\.key)
    return own.contains(flag) || files.contains { self[$0] != nil || own.contains($0) }
  }

  /// Returns why the newest rollout was aborted, if it had a change of one of these settings. The
  /// leader does not repeat by itself what has failed, or what an operator has stopped.
  package func abortReason(ofChangeTo keys: [String]) -> String? {
    guard let rollout, rollout.position.stage == .aborted,
      rollout.plan.changes.contains(where: { keys.contains($0.key) })
    else { return nil }
    return rollout.position.problem
  }

  /// The event that gives a new log the same settings; nil if there are none.
  package var settingsEvent: SetupEvent? {
    since == nil ? nil : .settingsRecorded(Setting.list(settings.mapValues(\.value)))
  }
}

extension Cluster {
  /// Returns whether an upgrade to these programs has nothing left to do.
  package func runsEverywhere(_ programs: ProgramSet) -> Bool {
    guard setup.programs == programs, setup.openRollout == nil else { return false }
    // After such an upgrade, some nodes may have another runtime than the others.
    if let last = setup.rollout, last.plan.task == .upgrade,
      last.plan.isForced || last.position.stage != .finished
    {
      return false
    }
    return nodes.allSatisfy {
      !$0.isActive || [nil, programs.release].contains($0.record.kubernetes)
    }
  }
}

extension SettingDefinition {
  /// Whether it is a switch whose default is not `off`.
  package var isWrittenOut: Bool {
    defaultValue != nil && defaultValue != "off" && syntax.isSwitch
  }
}

extension SettingTable {
  /// The switches for jobs that another program may be doing. muster turns none of them on by
  /// itself in a cluster that exists.
  package static let jobsOfOthers: [String] = [
    rows.network.name, rows.dns.name, rows.storage.name, rows.loadBalancer.name,
  ]

  /// The flags whose values in Kubernetes make an application wait. Those of a group depend on one
  /// another.
  fileprivate static let defaultFlagGroups: [[String: String]] = [
    // With 30, a controller manager takes five seconds to start its controllers.
    ["kube-controller-manager.kube-api-burst": "200"],
    // A dead machine changes several EndpointSlices, and all but the first would wait a second.
    ["kube-proxy.iptables-min-sync-period": "250ms"],
    // Unused images go long before a volume's copy or the trash has to.
    ["kubelet.image-gc-high-threshold": "75", "kubelet.image-gc-low-threshold": "70"],
  ]

  /// The values that a new cluster records.
  package static let defaults: [String: String] = {
    var values: [String: String] = [:]
    for row in recorded where row.isWrittenOut { values[row.name] = row.defaultValue }
    for flags in defaultFlagGroups { values.merge(flags) { own, _ in own } }
    return values
  }()
}
