package import Membership

/// All settings of a cluster: what `muster get -o json` prints.
package struct SettingList: Encodable, Sendable {
  package var schemaVersion: Int = 1
  package var settings: [String: String]
  /// The flags in `args/` by which nodes differ.
  package var differences: [String]
  /// The rollout that is under way.
  package var rollout: String?

  package init(_ cluster: Cluster) {
    let (policy, setup) = (cluster.policy, cluster.setup)
    func time(_ milliseconds: UInt32?) -> String {
      milliseconds.map { formattedDuration(milliseconds: $0) } ?? "default"
    }
    settings = setup.settings.mapValues(\.value).merging([
      "voters": "\(policy.voters)", "standbys": "\(policy.standbys)",
      "spread": policy.spread ? "on" : "off", "suspect-after": time(policy.suspectAfter),
      "recover-after": time(policy.recoverAfter),
      "datastore-limit": SizeText.of(mebibytes: policy.datastoreLimit),
    ]) { $1 }
    if setup.since != nil {
      settings[SettingKey.domain] = setup[SettingKey.domain] ?? "cluster.local"
      for key in [SettingKey.hardening] + AddOn.allCases.map(\.rawValue) {
        settings[key] = setup[key] ?? "off"
      }
    }
    let releases = Set(cluster.nodes.filter(\.isActive).compactMap(\.record.kubernetes))
    if !releases.isEmpty {
      settings[SettingKey.release] = releases.map(\.description).sorted().joined(separator: ",")
    }
    differences = setup.differences(in: cluster)
    rollout = setup.openRollout.map { RolloutView($0, in: cluster, health: nil).sentence }
  }

  /// The text for people.
  package var pretty: String {
    let rows = Setting.list(settings).map { [$0.key, $0.summary].map { escapedForDisplay($0) } }
    let notes = differences.map { "differs by args/: \($0)" } + [rollout].compactMap(\.self)
    return TextTable(header: ["SETTING", "VALUE"], rows: rows).render()
      + (notes.isEmpty ? "" : "\n" + notes.joined(separator: "\n") + "\n")
  }
}
