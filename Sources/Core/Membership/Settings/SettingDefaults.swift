// The values of settings that nobody has set. In the log, a change without a value removes the
// setting, and the row's `older` value applies. So `muster unset` writes the default out, and nodes
// of every release agree on its result.

extension KubernetesSetup {
  /// The value of a row, with its type: `setup[\.failover]` is a `Bool`.
  package subscript<Value>(path: KeyPath<SettingTable, SettingRow<Value>>) -> Value {
    let row = SettingTable.rows[keyPath: path]
    return row.read(value(of: row.definition))
  }

  /// Returns the value that is in effect; nil if neither the log nor the row has one.
  package func value(of row: SettingDefinition) -> String? {
    if let recorded = self[row.name] { return recorded }
    if let other = row.impliedBy, self[other] != nil { return "on" }
    return row.older
  }

  /// Returns what the log gets for an operator's change. One without a value gets the default that
  /// the cluster began with.
  package func resolved(_ change: Setting) -> Setting {
    guard change.value == nil,
      let row = SettingTable.resettable.first(where: { $0.name == change.key })
    else { return change }
    if let first = firstSettings[row.name] { return Setting(row.name, first) }
    // Only an explicit `off` tells the leader that there are objects to remove.
    let isWrittenOut = self[row.name] != nil && row.impliedBy == nil
    return isWrittenOut ? Setting(row.name, row.older) : change
  }

  /// Returns the events that give a new log the same settings with the same defaults.
  /// - Parameter index: the index of the entry before them.
  package func settingEvents(after index: UInt64) -> [SetupEvent] {
    var first = settings.mapValues(\.value)
    var changes: [Setting] = []
    for key in SettingTable.resettable.map(\.name) where self[key] != firstSettings[key] {
      first[key] = firstSettings[key]
      changes.append(Setting(key, self[key]))
    }
    var events = since == nil ? [] : [SetupEvent.settingsRecorded(Setting.list(first))]
    guard !changes.isEmpty else { return events }
    events.append(.rolloutBegun(RolloutPlan(changing: changes)))
    let begun = index + UInt64(events.count)
    return events + [.rolloutAdvanced(RolloutPosition(after: begun, stage: .finished))]
  }
}

extension SettingTable {
  /// The rows to whose first values `muster unset` returns. The plugins have no value for "off".
  fileprivate static let resettable = recorded.filter {
    $0.setBy == nil && $0.name != SettingKey.cniPlugins
  }

  /// Returns the values that a new cluster records, except those that a member is too old for.
  /// - Parameter hasPrograms: whether muster has fetched the cluster's programs.
  package static func newValues(for cluster: Cluster, hasPrograms: Bool) -> [String: String] {
    var values: [String: String] = [:]
    for row in recorded where hasPrograms || !row.needsPrograms {
      if row.obstacle(in: cluster) == nil { values[row.name] = row.new }
    }
    return values
  }
}
