import Basics
import Membership

/// Has the API server keep a team from the hosts of other namespaces. Traefik would give their
/// requests to the team's longer rule.
enum TeamHosts {
  private static let policyName = "muster-ingress-hosts"
  /// The API server takes no expression of 100,000 characters.
  private static let mapLimit = 80_000

  static func keepPolicy(
    _ objects: AddOnObjects, _ survey: IngressSurvey, _ pass: inout ControllerPass
  ) {
    let teams = Set(pass.cluster.setup.users.values.flatMap(\.value.writableNamespaces))
    let objects = objects.only(if: !teams.isEmpty)
    let users = objects.isWanted ? namespacesByHost(survey, teams: teams, &pass) : [:]
    objects.keep(
      Kinds.AdmissionPolicy.self, named: policyName, ["spec": spec(for: teams, users)], &pass)
    objects.keep(
      Kinds.AdmissionPolicyBinding.self, named: policyName,
      ["spec": ["policyName": .string(policyName), "validationActions": ["Deny"]]], &pass)
  }

  /// The empty host stands for any. A rule without a path serves nothing, and counts only in a
  /// team's namespace: with it, an administrator gives the team a host.
  private static func namespacesByHost(
    _ survey: IngressSurvey, teams: Set<String>, _ pass: inout ControllerPass
  ) -> [String: Set<String>] {
    var users: [String: Set<String>] = [:]
    func note(_ hosts: [String], in namespace: String) {
      for host in hosts where host.isEmpty || HostName.fitsRule(host) {
        users[host, default: []].insert(namespace)
      }
    }
    // A team can have cert-manager make a solver for any host.
    for ingress in survey.ingresses where !ingress.isSolver {
      let namespace = ingress.metadata.namespace
      let rules = ingress.spec.rules.filter { !$0.paths.isEmpty || teams.contains(namespace) }
      note(rules.map(\.host) + ingress.aliases, in: namespace)
    }
    for rule in survey.ingressRouteRules { note(rule.hosts, in: rule.object.metadata.namespace) }
    if survey.providers.hasGateways, let routes = pass.list(Manifest<Kinds.HTTPRoute>.all) {
      for route in routes.unsorted {
        note(route.body["spec"]["hostnames"].elements.map(\.text), in: route.metadata.namespace)
      }
    }
    return users
  }

  /// Returns an expression for all hosts whose requests an Ingress may get. Traefik writes the name
  /// of a matcher into its rule, so an unknown one may match any host.
  private static func hosts(of object: String) -> String {
    func given(_ key: String) -> String { "\(object).metadata.?annotations[?'\(key)'].orValue('')" }
    let named = "\(object).spec.?rules.orValue([{}]).map(rule, rule.?host.orValue(''))"
    return "\(named) + \(given(Ingress.nginxPrefix + "server-alias")).split(',')"
      + ".map(alias, alias.trim().lowerAscii()).filter(alias, alias != '') + "
      + "\(named).filter(host, \(given(Ingress.nginxPrefix + "from-to-www-redirect")) != '')"
      + ".map(host, host.startsWith('www.') ? host.substring(4) : 'www.' + host) + "
      + "[''].filter(host, !(\(given(Ingress.traefikPrefix + "router.pathmatcher")) in "
      + "['', 'Path', 'PathPrefix', 'PathRegexp']))"
  }

  /// It judges everybody who may not create Ingresses in all namespaces, since a team can also act
  /// as its service accounts. An Ingress keeps the hosts that it has.
  private static func spec(for teams: Set<String>, _ users: [String: Set<String>]) -> JSONValue {
    let entries = users.sorted { $0.key < $1.key }.map { host, namespaces in
      "'\(host)': ['\(namespaces.sorted().joined(separator: "', '"))']"
    }
    let map = (["'-': ['-']"] + entries).joined(separator: ", ")
    // Without the whole map, no host is known to be free.
    let fits = map.utf8.count < mapLimit
    let wildcard = "host.contains('.') ? '*' + host.substring(host.indexOf('.')) : '*'"
    let isFree =
      "host.matches('^[a-z0-9.-]*[a-z0-9]$') && request.namespace in "
      + "variables.users[?(\(wildcard))].orValue([request.namespace])"
    let isOwn =
      "host in variables.users ? request.namespace in variables.users[host] : \(isFree)"
    let variables: KeyValuePairs = [
      "users": fits ? "{\(map)}" : "{}",
      "earlier": "oldObject == null ? [] : \(hosts(of: "oldObject"))",
      "foreign":
        "(\(hosts(of: "object"))).filter(host, !(host in variables.earlier) && "
        + "!(\(fits ? isOwn : "false")))",
    ]
    let validation: JSONValue = [
      "expression": .string(
        "size(variables.foreign) == 0 || authorizer.group('networking.k8s.io')"
          + ".resource('ingresses').check('create').allowed()"),
      "messageExpression": .string(
        "(variables.foreign[0] == '' ? 'a rule for any host' : variables.foreign[0]) + "
          + "' could take requests from another namespace. Name a full host of your own, or have "
          + "an administrator create this Ingress'"),
      "reason": "Forbidden",
    ]
    let ingresses: JSONValue = [
      "apiGroups": ["networking.k8s.io"], "apiVersions": ["v1"],
      "operations": ["CREATE", "UPDATE"], "resources": ["ingresses"],
    ]
    let place: JSONValue = [
      "key": "kubernetes.io/metadata.name", "operator": "In",
      "values": .array(teams.sorted().map(JSONValue.string)),
    ]
    return [
      "matchConstraints": [
        "resourceRules": [ingresses], "namespaceSelector": ["matchExpressions": [place]],
      ],
      "variables": .array(variables.map { ["name": .string($0), "expression": .string($1)] }),
      "validations": [validation],
    ]
  }
}
