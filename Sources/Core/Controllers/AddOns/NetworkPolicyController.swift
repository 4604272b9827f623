import KubernetesObjects
import Membership
import Projections

/// Warns of NetworkPolicies, which muster's network does not enforce.
struct NetworkPolicyController: Controller {
  let name = "network-policy"

  func plan(_ pass: inout ControllerPass) {
    guard pass.cluster.setup.has(.network), let policies = pass.list(NetworkPolicy.all),
      !policies.isEmpty
    else { return }
    pass.alerts.append(
      Alert(
        kind: Alert.networkPolicy,
        text: "muster's network enforces no NetworkPolicy, so nothing comes of "
          + shortList(policies.names),
        fix: "muster disable network, then install Calico or Cilium"))
  }
}
