import Basics
package import Membership

/// Closes the two ways out of a namespace in which a user of muster may write: a privileged pod,
/// and a Service that takes the traffic of any address.
struct TeamController: Controller {
  private static let policyName = "muster-teams"

  /// It judges everybody who may not create Services in all namespaces, since a team can also act
  /// as its service accounts. A Service keeps the addresses that it has.
  private static let validation: JSONValue = [
    "expression": .string(
      "object.spec.?externalIPs.orValue([]).all(address, oldObject != null && address in "
        + "oldObject.spec.?externalIPs.orValue([])) || "
        + "authorizer.group('').resource('services').check('create').allowed()"),
    "message": "only an administrator may set externalIPs here. Use the type LoadBalancer instead",
    "reason": "Forbidden",
  ]

  let name = "teams"

  func plan(_ pass: inout ControllerPass) {
    let setup = pass.cluster.setup
    let users = setup.users.values.map(\.value)
    let names = Set(users.flatMap(\.writableNamespaces)).sorted()
    keepPolicy(for: names, &pass)
    guard !names.isEmpty, let namespaces = pass.list(Namespace.all) else { return }
    for namespace in names.compactMap({ namespaces[$0] }) where !namespace.metadata.isEnding {
      pass.update(namespace, to: "turn Pod Security on in \(namespace.fullName)") {
        $0 = $0.withPodSecurity(in: setup)
      }
    }
  }

  private func keepPolicy(for namespaces: [String], _ pass: inout ControllerPass) {
    let services: JSONValue = [
      "apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"],
      "resources": ["services"], "scope": "Namespaced",
    ]
    let place: JSONValue = [
      "key": "kubernetes.io/metadata.name", "operator": "In",
      "values": .array(namespaces.map(JSONValue.string)),
    ]
    let policy: JSONValue = [
      "matchConstraints": [
        "resourceRules": [services], "namespaceSelector": ["matchExpressions": [place]],
      ],
      "validations": [Self.validation],
    ]
    let binding: JSONValue = [
      "policyName": .string(Self.policyName), "validationActions": ["Deny"],
    ]
    let isWanted = !namespaces.isEmpty
    pass.keep(Manifest<Kinds.AdmissionPolicy>.self, named: Self.policyName, if: isWanted) {
      $0.body = $0.body.merged(with: ["spec": policy])
    }
    pass.keep(Manifest<Kinds.AdmissionPolicyBinding>.self, named: Self.policyName, if: isWanted) {
      $0.body = $0.body.merged(with: ["spec": binding])
    }
  }
}

extension KubernetesUser {
  /// The namespaces to which the user's writes are limited; none for a viewer, and for a user of
  /// the whole cluster.
  package var writableNamespaces: [String] { role == .view ? [] : namespaces }
}

extension Namespace {
  /// Its service accounts are as strong as an administrator, and its pods need privileges.
  package static let system: String = "kube-system"
  /// The label with the level of Pod Security.
  package static let podSecurity: String = "pod-security.kubernetes.io/enforce"

  /// Returns the namespace with Pod Security's level `baseline`, unless an operator has chosen a
  /// level. A configuration for admission may have a stricter one for the whole cluster.
  package func withPodSecurity(in setup: KubernetesSetup) -> Namespace {
    guard metadata.labels[Self.podSecurity] == nil, fullName != Self.system,
      setup["\(Component.apiserver.rawValue).admission-control-config-file"] == nil
    else { return self }
    var namespace = self
    namespace.metadata.labels[Self.podSecurity] = "baseline"
    return namespace
  }

  /// Says that an operator's own choice may let pods out; nil if it does not.
  package func podSecurityWarning(in setup: KubernetesSetup) -> String? {
    let level = withPodSecurity(in: setup).metadata.labels[Self.podSecurity]
    if ["baseline", "restricted"].contains(level) { return nil }
    return "Pod Security in \(fullName) may let a pod take over its node, and so the cluster. To "
      + "prevent that:\n  muster kubectl label --overwrite namespace \(fullName) "
      + "\(Self.podSecurity)=baseline"
  }
}
