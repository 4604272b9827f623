import Basics
package import Membership

/// All settings of a cluster: what `muster get -o json` prints.
package struct SettingList: Encodable, Sendable {
  package var schemaVersion: Int = 1
  /// The values that are in effect, with the defaults.
  package var settings: [String: String]
  /// The flags in `args/` by which nodes differ.
  package var differences: [String]
  /// The rollout that is under way.
  package var rollout: String?

  /// Lists the policy, and the settings of Kubernetes once they are recorded.
  package init(_ cluster: Cluster) {
    let setup = cluster.setup
    settings = setup.settings.mapValues(\.value).filter { SettingTable.removed[$0.key] == nil }
    for row in SettingTable.policy { settings[row.definition.name] = row.value(cluster.policy) }
    if setup.since != nil {
      for row in SettingTable.recorded { settings[row.name] = setup.value(of: row) }
    }
    let releases = Set(cluster.nodes.filter(\.isActive).compactMap(\.record.kubernetes))
    if !releases.isEmpty {
      settings[SettingKey.release] = releases.map(\.description).sorted().joined(separator: ",")
    }
    differences = setup.differences(in: cluster)
    rollout = setup.openRollout.map { RolloutView($0, in: cluster, health: nil).sentence }
  }

  private var fileHint: String? {
    let printable = settings.keys.filter { key in
      guard let syntax = SettingTable.definition(of: key)?.syntax else { return false }
      return syntax.isFile && !syntax.isSecret
    }
    return printable.min().map { "to print a file: muster get \(escapedForDisplay($0)) --content" }
  }

  /// The text for people.
  package var pretty: String {
    let rows = Setting.list(settings).map { [$0.key, $0.summary].map { escapedForDisplay($0) } }
    let notes =
      differences.map { "differs by args/: \($0)" } + [rollout, fileHint].compactMap(\.self)
    return TextTable(header: ["SETTING", "VALUE"], rows: rows).render()
      + (notes.isEmpty ? "" : "\n" + notes.joined(separator: "\n") + "\n")
  }
}
