package import Membership
import Projections

extension KubernetesSetup {
  private static let proxyMode = "\(Component.proxy.rawValue).proxy-mode"
  /// A new log gets all settings in one event, which has 32 KiB at most.
  private static let textLimit = 28 << 10

  /// Returns why the settings would do harm after some changes; nil if they would not. A cluster
  /// that has such settings already can still change all others.
  package func conflict(after changes: [Setting]) -> String? {
    partition(after: changes) ?? excess(after: changes)
      ?? changes.compactMap { Pin.problem($0) ?? TraefikPod.problem($0) }.first
  }

  private func excess(after changes: [Setting]) -> String? {
    guard changes.contains(where: { Tarball($0) != nil && self[$0.key] == nil }) else {
      return nil
    }
    var next = settings.mapValues(\.value)
    for change in changes { next[change.key] = change.value }
    let bytes = next.reduce(0) { $0 + $1.key.utf8.count + $1.value.utf8.count + 2 }
    guard bytes > Self.textLimit else { return nil }
    return "the settings have no room for further images. To see which can go: muster images list"
  }

  private func partition(after changes: [Setting]) -> String? {
    let keys = [Self.proxyMode, SettingKey.loadBalancer, SettingKey.pool]
    guard changes.contains(where: { keys.contains($0.key) }) else { return nil }
    var next = self
    for change in changes { next.settings[change.key] = change.value.map { .init($0, at: 0) } }
    guard next[Self.proxyMode]?.lowercased() == "ipvs", next.balancesLoad, next.pool == nil else {
      return nil
    }
    return "without a pool, Services of the type LoadBalancer have the nodes' own addresses. With "
      + "IPVS, every node would bind them all, and the nodes would lose contact. First run one of:"
      + "\n  muster set \(SettingKey.pool)=FIRST-LAST\n  muster set \(SettingKey.loadBalancer)=off"
  }
}
