import KubernetesObjects
import Membership
import Projections

/// The objects of an add-on that runs as pods in `kube-system`.
///
/// muster creates those that are missing. It writes an existing one only if its own fields for that
/// have changed, as with a new release. So an operator's edits last until then.
struct AddOnObjects {
  static let namespace = "kube-system"
  private static let versionAnnotation = "muster/version"
  private static let rbac = "rbac.authorization.k8s.io"

  /// Like `muster-ingress`.
  let name: String
  let isWanted: Bool

  /// The labels of its pods.
  var selector: JSONValue { ["app.kubernetes.io/name": .string(name)] }

  /// Keeps one object.
  /// - Parameter version: what its fields depend on, if they differ each time that they are made.
  func keep<Kind: ManifestKind>(
    _: Kind.Type, named name: String, in namespace: String = "", labels: [String: String] = [:],
    annotations: [String: String] = [:], version: JSONValue? = nil, _ fields: JSONValue,
    _ pass: inout ControllerPass
  ) {
    let mark = (version ?? fields).fingerprint
    pass.keep(Manifest<Kind>.self, named: name, in: namespace, if: isWanted) { object in
      guard object.metadata.annotations[Self.versionAnnotation] != mark else { return }
      object.metadata.labels.merge(labels) { _, own in own }
      object.metadata.annotations.merge(annotations) { _, own in own }
      object.metadata.annotations[Self.versionAnnotation] = mark
      object.body = object.body.merged(with: fields)
    }
  }

  static func rule(_ verbs: JSONValue, on resources: JSONValue, in group: JSONValue = "")
    -> JSONValue
  {
    ["apiGroups": [group], "resources": resources, "verbs": verbs]
  }

  /// Keeps the account of its pods, with their rights.
  func keepAccount(rules: JSONValue, _ pass: inout ControllerPass) {
    keep(Kinds.ServiceAccount.self, named: name, in: Self.namespace, [:], &pass)
    keep(Kinds.ClusterRole.self, named: name, ["rules": rules], &pass)
    keep(Kinds.ClusterRoleBinding.self, named: name, binding(to: "ClusterRole", name), &pass)
  }

  /// Returns the fields of a binding that gives its pods a role.
  func binding(to kind: JSONValue, _ role: String) -> JSONValue {
    let account: JSONValue = [
      "kind": "ServiceAccount", "name": .string(name), "namespace": .string(Self.namespace),
    ]
    return [
      "roleRef": ["apiGroup": .string(Self.rbac), "kind": kind, "name": .string(role)],
      "subjects": [account],
    ]
  }

  /// Keeps its DaemonSet, whose one container has no privileges.
  /// - Parameter pod: further fields of the pods' template.
  /// - Returns: whether a pod is ready; nil while that is not known.
  func keepPods(container: JSONValue, pod: JSONValue, _ pass: inout ControllerPass) -> Bool? {
    let security: JSONValue = [
      "runAsNonRoot": true, "runAsUser": 65532, "runAsGroup": 65532,
      "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true,
      "capabilities": ["drop": ["ALL"]], "seccompProfile": ["type": "RuntimeDefault"],
    ]
    let spec: JSONValue = [
      "serviceAccountName": .string(name), "priorityClassName": "system-cluster-critical",
      "containers": [container.merged(with: ["securityContext": security])],
    ]
    let template: JSONValue = ["metadata": ["labels": selector], "spec": spec]
    // The new pod starts before the old one ends, since a cluster may have only one.
    let strategy: JSONValue = ["rollingUpdate": ["maxSurge": 1, "maxUnavailable": 0]]
    let fields: JSONValue = [
      "selector": ["matchLabels": selector], "updateStrategy": strategy,
      "template": template.merged(with: pod),
    ]
    keep(Kinds.DaemonSet.self, named: name, in: Self.namespace, ["spec": fields], &pass)
    return pass.list(Manifest<Kinds.DaemonSet>.named(name, in: Self.namespace)).map { sets in
      sets.contains { ![.null, 0].contains($0.body["status"]["numberReady"]) }
    }
  }

  /// Returns an alert whose advice shows the pods.
  func alert(_ text: String, _ pass: ControllerPass) -> Alert {
    Alert(
      "add-on", of: name, text: escapedForDisplay(text),
      fix: "\(pass.kubectl) -n \(Self.namespace) describe pods -l app.kubernetes.io/name=\(name)")
  }
}
