import Basics
import Membership

/// The arguments that the operator has given Traefik, as settings `traefik.FLAG`.
struct TraefikFlags {
  /// The flags of the provider for the class `nginx` begin so.
  static let nginx = "providers.kubernetesingressnginx."

  /// By their names in lower case. Of two spellings, the later setting counts.
  private(set) var all: [String: (name: String, value: String)] = [:]

  init(in setup: KubernetesSetup) {
    let settings = setup.settings.filter { $0.key.hasPrefix(SettingKey.traefik) }
    for (key, setting) in settings.sorted(by: {
      ($0.value.index, $0.key) < ($1.value.index, $1.key)
    }) {
      let name = String(key.dropFirst(SettingKey.traefik.count))
      all[name.lowercased()] = (name, setting.value)
    }
  }

  /// Returns nil if the operator has not set that switch.
  func isOn(_ name: String) -> Bool? { all[name].flatMap { TypedValue.truth($0.value) } }

  func hasAny(beginningWith prefix: String) -> Bool { all.keys.contains { $0.hasPrefix(prefix) } }
}
