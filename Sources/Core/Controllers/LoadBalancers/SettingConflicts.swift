package import Membership

extension KubernetesSetup {
  private static let proxyMode = "\(Component.proxy.rawValue).proxy-mode"

  /// Returns why changes would cut the nodes apart; nil if they would not. A cluster that has such
  /// settings already can still change all others.
  package func conflict(after changes: [Setting]) -> String? {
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
