package import Kubernetes
package import Membership
package import Platform

/// The Kubernetes that muster runs on a node, as features use it. `Supervisor` has the details.
package protocol ComponentAccess: Sendable {
  /// The node's name and address in Kubernetes.
  var node: ComponentNode { get }
  /// Grows when the node's settings change.
  var changes: VersionSignal { get }
  /// Grows when `probeTargets` may have changed.
  var readiness: VersionSignal { get }
  /// Takes what the components wait for.
  var prerequisites: Prerequisites { get }
  /// What the settings ask of the pods' network.
  var networkRequirements: NetworkRequirements { get async }
  /// Nil while nothing is to be tried.
  var probeTargets: ProbeTargets? { get async }
  /// Nil while muster's containerd does not listen.
  var imageImporter: (any ImageImporter)? { get async }
  /// By the keys of their settings; nil while those are not known.
  var wantedTarballs: [String: Tarball]? { get async }
  /// The id of kube-proxy's process; nil while a restart would not have it write its rules.
  var kubeProxyProcess: Int32? { get async }

  /// Begins a restart of kube-proxy, which then writes all its rules anew.
  func restartKubeProxy() async
}

extension Supervisor: ComponentAccess {}
