/// What `muster enable` turns on for the whole cluster. Each is the setting of its name.
package enum AddOn: String, CaseIterable, Sendable {
  case network, dns
  case storage = "hostpath-storage"
  case networkPolicy = "network-policy"
  case ingress
  case metricsServer = "metrics-server"

  /// The value of `network` with which no route is direct.
  package static let alwaysTunnel: String = "tunnel"

  /// Returns whether it is on in the settings of a component.
  package func isOn(in settings: [String: String]) -> Bool {
    SettingTable.rows[keyPath: row].read(settings[rawValue])
  }

  fileprivate var row: KeyPath<SettingTable, SettingRow<Bool>> {
    switch self {
    case .network: \.network
    case .dns: \.dns
    case .storage: \.storage
    case .networkPolicy: \.networkPolicy
    case .ingress: \.ingress
    case .metricsServer: \.metricsServer
    }
  }
}

extension KubernetesSetup {
  /// Returns whether an add-on is on.
  package func has(_ addOn: AddOn) -> Bool { self[addOn.row] }

  /// The programs that nodes get from the cluster; nil if each brings its own.
  package var programs: ProgramSet? { self[\.programs] }

  /// Returns whether a component restarts in a rollout, and so needs a step on each node.
  func needsSteps(_ component: Component, in plan: RolloutPlan) -> Bool {
    switch component {
    case .containerd: plan.task == .set || programs?.digests[component.rawValue] != nil
    case .dns: has(.dns) || plan.changes.contains { $0.key == AddOn.dns.rawValue }
    default: true
    }
  }

  /// Returns whether an add-on is on, or an open rollout turns it on; nil if it has no value.
  package func expected(_ addOn: AddOn) -> Bool? {
    let change = openRollout?.plan.changes.first { $0.key == addOn.rawValue }
    return change == Setting(addOn.rawValue, isOn: true) ? true : recorded(addOn.row)
  }
}

extension KubernetesSetup {
  /// Whether Kubernetes may have objects of add-ons. Other clusters need no watches for them.
  package var hasHadAddOns: Bool { AddOn.allCases.contains { expected($0) != nil } }
}
