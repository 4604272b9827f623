package import Basics

/// A cluster whose history this one continues.
package struct Ancestor: Hashable, Sendable {
  package var id: ClusterID
  /// The last of its events in this log.
  package var lastIndex: UInt64
  /// When its successor began.
  package var succeeded: Timestamp
  /// Whether its successor is only a rehearsal.
  package var goesOn: Bool

  package init(_ id: ClusterID, upTo lastIndex: UInt64, at time: Timestamp, goesOn: Bool) {
    self.id = id
    self.lastIndex = lastIndex
    succeeded = time
    self.goesOn = goesOn
  }
}

extension KubernetesSetup {
  /// Makes the setup that of a cluster which begins with another one's history.
  mutating func succeed(_ imported: ClusterImported, at index: UInt64, _ time: Timestamp) {
    abandonRollout(at: index)
    ancestors.append(
      Ancestor(imported.source, upTo: imported.sourceIndex, at: time, goesOn: imported.isRehearsal))
    guard imported.isRehearsal else { return }
    // The old cluster still holds these addresses.
    settings[SettingKey.apiAddress] = nil
    settings[SettingKey.pool] = nil
    // A copy must not alarm the owner, and its pings would hide the death of the old cluster.
    settings = settings.filter { !SettingKey.isReceiver($0.key) }
  }
}
