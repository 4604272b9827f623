// Which of a node's own flags muster cannot follow.

import Basics
import Membership

extension ComponentPlan {
  /// Returns why the node's own flags would break it; nil if they would not.
  /// - Parameter proven: those with which it last came up. A flag of muster's may stay as it is
  ///   there, since the node's containers or objects depend on it.
  func refusal(after proven: ComponentFlags = [:]) -> String? {
    let usual = ComponentPlan(component, on: node, settings: settings, overrides: [:]).flags
    for flag in overrides.all {
      let value = flag.value ?? "true"
      let isNew = !proven.all.contains(flag) && !usual.all.contains(flag)
      let why =
        (isNew ? SettingKey.reservation(ofFlag: flag.name, of: component) : nil)
        ?? SettingKey.problem(ofFlag: flag.name, value, of: component) ?? refusal(flag.name, value)
      if let why { return "--\(escapedForDisplay(flag.name)) cannot be followed: \(why)" }
    }
    guard component == .containerd else { return nil }
    return RuntimePlaces.refusal(toDrop: proven, for: overrides)
  }

  private func refusal(_ name: String, _ value: String) -> String? {
    let host = try? Host(parsing: value)
    let bound = flags["bind-address"].flatMap { try? Host(parsing: $0) }
    let moved = "give the agent that address with --address, or 0.0.0.0 with --listen"
    switch (component, name) {
    case (.apiserver, "bind-address"):
      return host?.isUnspecified == true || [node.listen, node.endpoint].contains(host)
        ? nil : moved
    case (.apiserver, "advertise-address"):
      return bound?.isUnspecified == true || [node.address, bound].contains(host) ? nil : moved
    case (.apiserver, "encryption-provider-config"):
      return files.contains(.encryption)
        ? "muster encrypts the Secrets with the cluster's key" : nil
    case (.kubelet, "hostname-override"), (.proxy, "hostname-override"):
      return value.lowercased() == node.name
        ? nil : "a Node has its member's name; to change that, join again with --name"
    default: return nil
    }
  }
}
