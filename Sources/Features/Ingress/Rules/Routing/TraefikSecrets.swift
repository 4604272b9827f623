import Basics
import Membership

/// Gives Traefik the values that may be passwords from a Secret, since viewers read its DaemonSet.
struct TraefikSecrets {
  private static let objectName = IngressController.objectName + "-flags"
  private static let keysAnnotation = "muster/keys"

  /// The variable that has the value of a flag, by the flag's name.
  private var variables: [String: String] = [:]
  private var values: [String: JSONValue] = [:]

  init(in setup: KubernetesSetup) {
    for (key, setting) in setup.settings
    where key.hasPrefix(SettingKey.traefik) && Setting(key, setting.value).mayBeSecret {
      // The index makes a new value replace the pods. A hash of it would let viewers test guesses.
      let variable = "MUSTER_\(JSONValue.string(key).fingerprint)_\(setting.index)"
      variables[String(key.dropFirst(SettingKey.traefik.count))] = variable
      values[variable] = .string(setting.value)
    }
  }

  var isEmpty: Bool { values.isEmpty }

  /// Returns what stands for the value of a flag in the arguments; nil if that is no secret.
  func reference(to flag: String) -> String? { variables[flag].map { "$(\($0))" } }

  /// The container's `env`.
  var environment: JSONValue {
    .array(
      values.keys.sorted().map { variable -> JSONValue in
        let source: JSONValue = ["name": .string(Self.objectName), "key": .string(variable)]
        return ["name": .string(variable), "valueFrom": ["secretKeyRef": source]]
      })
  }

  func keepSecret(_ objects: AddOnObjects, _ pass: inout ControllerPass) {
    let keys = values.keys.sorted().joined(separator: " ")
    pass.keep(
      Manifest<Kinds.Secret>.self, named: Self.objectName, in: AddOnObjects.namespace,
      if: objects.isWanted && !isEmpty
    ) { secret in
      guard secret.metadata.annotations[Self.keysAnnotation] != keys else { return }
      secret.metadata.annotations[Self.keysAnnotation] = keys
      secret.body["data"] = [:]
      secret.body["stringData"] = JSONValue(fields: values)
    }
  }
}
