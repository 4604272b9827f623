import Basics
import Membership
import Projections

/// Projects NetworkPolicies, pods and namespaces to the rules that nodes ask for. Without a policy,
/// it watches no pod.
package struct NetworkPolicyController: Controller {
  private static let alertLimit = 5

  package let name: String = "network-policy"
  /// Nil while the objects are not known.
  package private(set) var policy: ClusterPolicy?
  /// Grows with each change of `policy`.
  package private(set) var generation: Int = 0
  private var inputs: PolicyInputs?

  package mutating func plan(_ pass: inout ControllerPass) {
    let setup = pass.cluster.setup
    guard setup.expected(.network) == true else { return forget() }
    guard let policies = pass.list(NetworkPolicy.all) else { return forget() }
    guard setup.expected(.networkPolicy) == true else {
      if !policies.isEmpty { pass.alerts.append(Self.alert(ignoring: policies.names)) }
      return forget()
    }
    let hasPolicies = !policies.isEmpty || !policies.unreadable.isEmpty
    var pods: ObjectList<Pod>? = ObjectList()
    var namespaces: ObjectList<Namespace>? = ObjectList()
    if hasPolicies {
      pods = pass.list(Pod.all)
      namespaces = pass.list(Namespace.all)
    }
    guard let pods, let namespaces else { return forget() }
    let current = PolicyInputs(
      policies: policies, pods: Array(pods.unsorted),
      namespaces: Array(namespaces.unsorted), in: pass.cluster)
    if current != inputs {
      inputs = current
      policy = ClusterPolicy(current)
      generation += 1
    }
    if hasPolicies { report(current, &pass) }
  }

  private mutating func forget() {
    inputs = nil
    policy = nil
  }

  private static func alert(ignoring names: [String]) -> Alert {
    Alert(
      ConditionID("policy-enforcement", kind: Alert.networkPolicy),
      text: "muster's network enforces no NetworkPolicy, so nothing comes of " + shortList(names),
      fix: "muster enable network-policy --force")
  }

  private func report(_ inputs: PolicyInputs, _ pass: inout ControllerPass) {
    for (policy, text) in inputs.faults.prefix(Self.alertLimit) {
      let place = policy.replacing("/", with: " ")
      pass.alerts.append(
        Alert(
          ConditionID("policy-syntax", kind: Alert.networkPolicy), of: policy,
          text: text,
          fix: "\(pass.kubectl) edit networkpolicy -n \(place)"))
    }
    let lacking = pass.cluster.nodes.filter { $0.isActive && $0.record.hasNoNodeKey }.map(\.name)
    guard !lacking.isEmpty else { return }
    pass.alerts.append(
      Alert(
        "policy-support",
        text: "no NetworkPolicy guards the pods on \(shortList(lacking))",
        fix: "run muster there, in place of MicroK8s"))
  }
}
