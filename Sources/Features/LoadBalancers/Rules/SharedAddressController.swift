import Basics
import Membership

/// Has the API server refuse a team's new port at an address that others use, too.
///
/// kube-proxy forwards such a port at once, before `LoadBalancerController` can take the address
/// away. A new Service has no address until that controller has checked its ports.
struct SharedAddressController: Controller {
  private static let policyName = "muster-shared-addresses"

  let name = "shared-addresses"

  func plan(_ pass: inout ControllerPass) {
    let setup = pass.cluster.setup
    let teams = Set(setup.users.values.flatMap(\.value.writableNamespaces)).sorted()
    let objects = AddOnObjects(
      name: Self.policyName, isWanted: setup.balancesLoad && !teams.isEmpty)
    var unshared: [Host] = []
    if objects.isWanted, let pool = setup.pool {
      guard let services = pass.list(LoadBalancerController.services) else { return }
      var users: [Host: Set<String>] = [:]
      for service in services.unsorted {
        for host in service.addresses {
          users[host, default: []].insert(service.metadata.namespace)
        }
      }
      unshared = pool.hosts.filter { users[$0, default: []].count <= 1 }
    }
    objects.keep(
      Kinds.AdmissionPolicy.self, named: Self.policyName,
      ["spec": Self.spec(for: teams, unshared: unshared)], &pass)
    objects.keep(
      Kinds.AdmissionPolicyBinding.self, named: Self.policyName,
      ["spec": ["policyName": .string(Self.policyName), "validationActions": ["Deny"]]], &pass)
  }

  /// It judges everybody who may not create Services in all namespaces, since a team can also act
  /// as its service accounts.
  /// - Parameter unshared: the addresses that at most one namespace has. A node's is never one.
  private static func spec(for teams: [String], unshared: [Host]) -> JSONValue {
    let exceptions: [String] = [
      "object.spec.type != 'LoadBalancer'", "has(object.spec.loadBalancerClass)",
      "oldObject.?status.?conditions.orValue([]).exists(condition, "
        + "condition.reason == '\(Service.AddressState.yielded.rawValue)')",
      "oldObject.?status.?loadBalancer.?ingress.orValue([]).all(address, !has(address.ip) || "
        + "address.ip in [\(unshared.map { "'\($0)'" }.joined(separator: ", "))])",
      "object.spec.ports.all(port, oldObject.spec.ports.exists(old, "
        + "old.port == port.port && old.protocol == port.protocol))",
      "authorizer.group('').resource('services').check('create').allowed()",
    ]
    let validation: JSONValue = [
      "expression": .string(exceptions.joined(separator: " || ")),
      "message": .string(
        "this Service shares its address with the nodes or with another namespace, so a new port "
          + "could take their connections. Delete the Service, and create it with that port"),
      "reason": "Forbidden",
    ]
    let services: JSONValue = [
      "apiGroups": [""], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["services"],
    ]
    let place: JSONValue = [
      "key": "kubernetes.io/metadata.name", "operator": "In",
      "values": .array(teams.map(JSONValue.string)),
    ]
    return [
      "matchConstraints": [
        "resourceRules": [services], "namespaceSelector": ["matchExpressions": [place]],
      ],
      "validations": [validation],
    ]
  }
}
