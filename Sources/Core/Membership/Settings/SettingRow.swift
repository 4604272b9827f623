// What a row of the `SettingTable` consists of, and how rows are found.

import Basics

/// A row without the type of its value. `SettingRow.init` explains the properties.
package struct SettingDefinition: Sendable {
  package var name: String
  package var syntax: SettingSyntax
  package var defaultValue: String?
  package var setBy: String?
  package var restarts: [Component] = []
  package var since: String?
  package var help: String
  package var page: String?

  /// Returns why the cluster cannot have the setting yet; nil if it can.
  ///
  /// A node of an earlier release would refuse the key as the leader, and never act on it.
  package func obstacle(in cluster: Cluster) -> String? {
    guard let since else { return nil }
    let outdated = cluster.nodes.filter { member in
      let readsIt = member.isControlPlane || restarts.contains(where: member.runs)
      return member.isActive && readsIt && member.record.reported.precedes(since)
    }
    guard !outdated.isEmpty else { return nil }
    return "\(name) needs muster \(since) or later on \(joinedList(outdated.map(\.name), "and")). "
      + "See: muster nodes -o wide"
  }
}

/// A setting of Kubernetes whose value is read as a `Value`.
package struct SettingRow<Value>: Sendable, UntypedRow {
  /// All that the row says, except the type of its value.
  package let definition: SettingDefinition
  let read: @Sendable (String?) -> Value

  /// Creates a row.
  /// - Parameters:
  ///   - defaultValue: the value that every cluster has unless its operator sets another.
  ///   - setBy: the command that sets it, if that is not `muster set`.
  ///   - restarts: the components that run with it. A change restarts them node by node.
  ///   - since: the first release of muster that has the row; nil if every peer has it.
  ///   - help: what the value says, as a phrase in lower case.
  ///   - page: the page of the manual that explains it.
  package init(
    _ name: String, _ type: SettingType<Value>, default defaultValue: String? = nil,
    setBy: String? = nil, restarts: [Component] = [], since: String? = nil, help: String,
    page: String? = nil
  ) {
    definition = SettingDefinition(
      name: name, syntax: type.syntax, defaultValue: defaultValue, setBy: setBy,
      restarts: restarts, since: since, help: help, page: page)
    read = type.read
  }

  /// The key in commands and in the log.
  package var name: String { definition.name }

  /// Returns its value among the settings of a component.
  package func value(in settings: [String: String]) -> Value { read(settings[name]) }
}

private protocol UntypedRow {
  var definition: SettingDefinition { get }
}

/// A setting that is a property of the `Policy`.
package struct PolicyRow: Sendable {
  /// Its default is that of `Policy.init`.
  package let definition: SettingDefinition
  /// Returns the value as `muster get` prints it.
  package let value: @Sendable (Policy) -> String
  private let makeChange: @Sendable (String) -> PolicyChanged

  init<Value>(
    _ name: String, _ type: SettingType<Value>, help: String,
    value: @escaping @Sendable (Policy) -> String,
    change: @escaping @Sendable (Value) -> PolicyChanged
  ) {
    definition = SettingDefinition(
      name: name, syntax: type.syntax, defaultValue: value(Policy()), help: help,
      page: "Concepts/HighAvailability.md")
    self.value = value
    makeChange = { change(type.read($0)) }
  }

  /// Finds the row with that name.
  package init?(named name: String) {
    guard let row = SettingTable.policy.first(where: { $0.definition.name == name }) else {
      return nil
    }
    self = row
  }

  /// Returns the change to a value as people type it; nil if the value is malformed.
  package func change(to typed: String) -> PolicyChanged? {
    let text = definition.syntax.normalized(typed)
    return definition.syntax.problem(definition.name, text) == nil ? makeChange(text) : nil
  }

  /// Returns why a typed value is malformed or out of bounds; nil if a policy can have it.
  package func problem(with typed: String) -> String? {
    guard let change = change(to: typed) else {
      return definition.syntax.problem(definition.name, typed)
    }
    return Policy().changed(by: change).invalidReason
  }
}

extension SettingTable {
  /// The table, for a row by its property: `SettingTable.rows.failover.name`.
  package static let rows = SettingTable()

  /// The rows that are properties, in their order. Reflection spares a second list of them.
  package static let recorded: [SettingDefinition] = Mirror(reflecting: rows).children.compactMap {
    ($0.value as? any UntypedRow)?.definition
  }
  /// The rows that stand for one key each.
  package static let named: [SettingDefinition] = recorded + [release] + policy.map(\.definition)
  /// All rows, in the order of the help and the manual.
  package static let all: [SettingDefinition] =
    [flags, mirrors, registryCAs, logins, images, traefikFlags, versions] + named

  private static let byName = Dictionary(named.map { ($0.name, $0) }) { first, _ in first }

  /// Returns the row for a key; nil if there is no such setting.
  package static func definition(of key: String) -> SettingDefinition? {
    if let row = byName[key] { return row }
    if key.hasPrefix(SettingKey.registry) { return mirrors }
    if key.hasPrefix(SettingKey.registryCA) { return registryCAs }
    if key.hasPrefix(SettingKey.registryLogin) { return logins }
    if key.hasPrefix(SettingKey.image) { return images }
    if key.hasPrefix(SettingKey.traefik) { return traefikFlags }
    if key.hasPrefix(SettingKey.version) { return versions }
    guard let (component, name) = SettingKey.flag(key) else { return nil }
    var row = flags
    row.restarts = [component]
    row.syntax.isFile = SettingKey.flagNamesFile(name)
    row.syntax.isSecret = key == SettingKey.ownEncryption
    return row
  }
}
