package import Basics
import Membership
package import Projections

/// The objects of an add-on that runs as pods in `kube-system`.
///
/// muster creates those that are missing. It writes an existing one only if its own fields for that
/// have changed, as with a new release. An operator's edits of its DaemonSet last even then.
package struct AddOnObjects {
  package static let namespace: String = "kube-system"
  private static let versionAnnotation = "muster/version"
  private static let recordAnnotation = "muster/fields"
  /// Tolerations for the taints with which operators keep applications off the control plane.
  package static let serverTolerations: JSONValue = .array(
    [KubernetesNames.controlPlaneLabel, "CriticalAddonsOnly"].map {
      ["key": .string($0), "operator": "Exists"]
    })
  private static let rbac = "rbac.authorization.k8s.io"

  /// Like `muster-ingress`.
  package let name: String
  package let isWanted: Bool

  package init(name: String, isWanted: Bool) {
    self.name = name
    self.isWanted = isWanted
  }

  /// The labels of its pods.
  package var selector: JSONValue { ["app.kubernetes.io/name": .string(name)] }

  /// Keeps one object.
  /// - Parameter version: what its fields depend on, if they differ each time that they are made.
  package func keep<Kind: ManifestKind>(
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

  package static func rule(_ verbs: JSONValue, on resources: JSONValue, in group: JSONValue = "")
    -> JSONValue
  {
    ["apiGroups": [group], "resources": resources, "verbs": verbs]
  }

  /// Keeps the account of its pods, with their rights.
  package func keepAccount(rules: JSONValue, _ pass: inout ControllerPass) {
    keep(Kinds.ServiceAccount.self, named: name, in: Self.namespace, [:], &pass)
    keep(Kinds.ClusterRole.self, named: name, ["rules": rules], &pass)
    keep(Kinds.ClusterRoleBinding.self, named: name, binding(to: "ClusterRole", name), &pass)
  }

  /// Keeps further rights of its pods, while a part of the add-on needs them.
  package func keepRights(
    for part: String, if isNeeded: Bool, rules: JSONValue, _ pass: inout ControllerPass
  ) {
    let role = "\(name)-\(part)"
    only(if: isNeeded).keep(Kinds.ClusterRole.self, named: role, ["rules": rules], &pass)
    only(if: isNeeded).keep(
      Kinds.ClusterRoleBinding.self, named: role, binding(to: "ClusterRole", role), &pass)
  }

  /// Returns the objects of a part of the add-on.
  package func only(if isNeeded: Bool) -> AddOnObjects {
    AddOnObjects(name: name, isWanted: isWanted && isNeeded)
  }

  /// Returns the fields of a binding that gives its pods a role.
  package func binding(to kind: JSONValue, _ role: String) -> JSONValue {
    let account: JSONValue = [
      "kind": "ServiceAccount", "name": .string(name), "namespace": .string(Self.namespace),
    ]
    return [
      "roleRef": ["apiGroup": .string(Self.rbac), "kind": kind, "name": .string(role)],
      "subjects": [account],
    ]
  }

  /// Returns the fields of its DaemonSet, whose one container has no privileges.
  /// - Parameter pod: further fields of the pods' template.
  package func daemonSet(container: JSONValue, pod: JSONValue) -> JSONValue {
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
    return ["spec": fields]
  }

  /// Keeps its DaemonSet, and returns how far its pods are; nil while that is not known.
  /// - Parameter earlier: the fields of release 0.4.0, which left no record of them.
  package func keepPods(_ fields: JSONValue, earlier: JSONValue, _ pass: inout ControllerPass)
    -> AddOnPods?
  {
    var conflicts: [String] = []
    let planned = pass.changes.count
    pass.keep(Manifest<Kinds.DaemonSet>.self, named: name, in: Self.namespace, if: isWanted) {
      object in
      var merge = Self.merge(for: object.metadata.annotations, fields, earlier: earlier)
      object.body = merge.apply(fields, to: object.body)
      object.metadata.annotations[Self.versionAnnotation] = fields.fingerprint
      object.metadata.annotations[Self.recordAnnotation] = "\(fields.fingerprint) \(merge.record)"
      conflicts = merge.conflicts
    }
    if !conflicts.isEmpty {
      pass.alerts.append(
        Alert(
          ConditionID("add-on-edit", kind: Alert.failover), of: name,
          text: escapedForDisplay(
            "an edit of the DaemonSet \(name) overrides muster's \(shortList(conflicts))"),
          fix:
            "make the edit a setting, or drop all edits: \(pass.kubectl) -n \(Self.namespace) "
            + "delete daemonset \(name) --cascade=orphan"
        ))
    }
    guard isWanted else { return nil }
    return AddOnPods(of: name, isWritten: pass.changes.count == planned, &pass)
  }

  private static func merge(
    for annotations: [String: String], _ fields: JSONValue, earlier: JSONValue
  ) -> FieldMerge {
    guard let version = annotations[versionAnnotation] else { return FieldMerge(record: "") }
    if let record = annotations[recordAnnotation], record.hasPrefix(version + " ") {
      return FieldMerge(record: record.dropFirst(version.count))
    }
    return FieldMerge(after: version == fields.fingerprint ? fields : earlier)
  }

  /// Returns an alert whose advice shows the pods.
  package func alert(_ text: String, _ pass: ControllerPass) -> Alert {
    Alert(
      "add-on", of: name, text: escapedForDisplay(text),
      fix: "\(pass.kubectl) -n \(Self.namespace) describe pods -l app.kubernetes.io/name=\(name)")
  }
}
