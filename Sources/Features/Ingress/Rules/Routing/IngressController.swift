import Basics
import Membership
import Projections

/// Runs Traefik on the servers or on chosen nodes, behind a Service of the type LoadBalancer.
package struct IngressController: Controller {
  static let objectName = "muster-ingress"
  /// The first is the default. The second is MicroK8s's.
  static let classes = ["traefik", "public"]
  private static let defaultAnnotation = "ingressclass.kubernetes.io/is-default-class"
  /// The ports of its Service.
  package static let ports: [String] = ["TCP/80", "TCP/443"]

  package let name: String = "ingress"
  package private(set) var condition: AddOnCondition = .init()
  private var hasAnswered = false

  package mutating func plan(_ pass: inout ControllerPass) {
    guard let isOn = pass.cluster.setup.expected(.ingress) else { return }
    let objects = AddOnObjects(name: Self.objectName, isWanted: isOn)
    objects.keepAccount(rules: Self.rules, &pass)
    for name in Self.classes {
      objects.keep(
        Kinds.IngressClass.self, named: name,
        annotations: name == Self.classes[0] ? [Self.defaultAnnotation: "true"] : [:],
        ["spec": ["controller": .string(IngressProviders.standardController)]], &pass)
    }
    // With `Local`, applications see the client's address.
    let service: JSONValue = [
      "type": "LoadBalancer", "externalTrafficPolicy": "Local", "selector": objects.selector,
      "ipFamilyPolicy": "PreferDualStack",
      "ports": [
        ["name": "web", "port": 80, "targetPort": 8000],
        ["name": "websecure", "port": 443, "targetPort": 8443],
      ],
    ]
    objects.keep(
      Kinds.Service.self, named: objects.name, in: AddOnObjects.namespace, ["spec": service], &pass)
    let query = Manifest<Kinds.DaemonSet>.named(objects.name, in: AddOnObjects.namespace)
    guard let providers = IngressProviders(isWanted: objects.isWanted, &pass),
      let sets = pass.list(query)
    else {
      return condition.note(nil, &pass)
    }
    providers.keepObjects(objects, &pass)
    let api = objects.isWanted ? TraefikAPI(&pass) : nil
    // Pods that began without it would be replaced a moment later.
    if objects.isWanted, api == nil { return condition.note(nil, &pass) }
    OwnRoutes.keepObjects(objects, api: api, &pass)
    let pod = TraefikPod(cluster: pass.cluster, providers: providers, objects: objects, api: api)
    pod.secrets.keepSecret(objects, &pass)
    let existing = sets.first { _ in true }?.body ?? .null
    guard let placement = IngressPlacement(replacing: existing, &pass) else {
      return condition.note(nil, &pass)
    }
    if objects.isWanted, let alert = placement.alert(in: pass.cluster) { pass.alerts.append(alert) }
    let fields = pod.daemonSet(placement.fields, replacing: existing)
    let found = objects.keepPods(fields, earlier: pod.earlierDaemonSet, &pass)
      .flatMap { finding(objects, pods: $0, &pass) }
    condition.note(found, &pass)
  }

  private mutating func finding(
    _ objects: AddOnObjects, pods: AddOnPods, _ pass: inout ControllerPass
  )
    -> AddOnCondition.Finding?
  {
    guard let given = Self.givenAddresses(&pass) else { return nil }
    let chosen = pass.cluster.setup[\.ingressNodes]
    if !chosen.isEmpty,
      !chosen.contains(where: { pass.cluster.node(named: $0)?.runs(.kubelet) == true })
    {
      let text = "the ingress is kept to \(shortList(chosen)), where no pods run"
      return .fails(
        Alert("add-on", of: objects.name, text: text, fix: "muster set ingress.nodes=NODE,NODE"))
    }
    if let problem = pods.finding(about: "the ingress", objects, pass) { return problem }
    let hosts = given.compactMap { AddressPool.host($0["ip"].text) }
    // With a new pool, the Service has the nodes' addresses for a moment longer.
    let own = Set(pass.cluster.nodes.map(\.record.endpoints.cluster.host))
    if let pool = pass.cluster.setup.pool, pass.cluster.setup.balancesLoad,
      hosts.contains(where: own.contains), !hosts.contains(where: pool.hosts.contains)
    {
      return .restarts(objects.alert("the ingress has no address of the pool yet", pass))
    }
    guard let first = hosts.first else {
      if !given.isEmpty { return .works("The ingress has an address from your load balancer.") }
      return .fails(
        Alert(
          "ingress-address", text: "the ingress has no address",
          fix: "muster set load-balancer=on \(SettingKey.pool)=FIRST-LAST"))
    }
    let reply = pass.ask(
      "connect to the ingress", HostErrand.connect(first, port: 80),
      every: .seconds(hasAnswered ? 10 : 1))
    hasAnswered = reply?.result == .accepts(true)
    guard hasAnswered else {
      return .fails(objects.alert("the ingress does not answer at \(first), port 80", pass))
    }
    return .works("The ingress answers at \(shortList(hosts.map(\.description))).")
  }

  /// Returns the entries in the status of its Service; nil while that is not known.
  private static func givenAddresses(_ pass: inout ControllerPass) -> [JSONValue]? {
    pass.list(Manifest<Kinds.Service>.named(objectName, in: AddOnObjects.namespace))?
      .flatMap { $0.body["status"]["loadBalancer"]["ingress"].elements }
  }

  /// Returns why turning the ingress on would open a protected site to anybody; nil if it would
  /// open none.
  package static func openSite(among ingresses: [Ingress], classes: [Manifest<Kinds.IngressClass>])
    -> String?
  {
    let hasNginx = !classes.contains(where: IngressProviders.isNginxRival)
    let open = ingresses.compactMap { ingress -> (name: String, gap: ProtectionGap)? in
      let isNginx = hasNginx && ingress.className == IngressProviders.nginxClass
      guard isNginx || (Self.classes + [""]).contains(ingress.className) else { return nil }
      return ProtectionGap(in: ingress, isNginx ? .nginx : .standard, kubectl: "muster kubectl")
        .map { (ingress.fullName, $0) }
    }
    guard let first = open.first else { return nil }
    let others = open.dropFirst().map(\.name)
    return escapedForDisplay(
      "the Ingress \(first.name) would be open to anybody: \(first.gap.reason)."
        + (others.isEmpty ? "" : " So would \(shortList(others))."), upTo: 700)
      + "\nnext: " + escapedForDisplay(first.gap.fix, upTo: 600)
  }

  /// Returns a class of another ingress controller that this one would compete with.
  package static func rival(among classes: [Manifest<Kinds.IngressClass>]) -> String? {
    classes.first { other in
      let isDefault = other.metadata.annotations[defaultAnnotation] == "true"
      let isTraefik = other.body["spec"]["controller"].text.hasPrefix("traefik.io/")
      return !other.metadata.isManaged
        && (isDefault || isTraefik || Self.classes.contains(other.fullName))
    }?.fullName
  }

  private static let rules: JSONValue = [
    AddOnObjects.rule(["get", "list", "watch"], on: ["services", "secrets", "nodes"]),
    AddOnObjects.rule(["list", "watch"], on: ["endpointslices"], in: "discovery.k8s.io"),
    AddOnObjects.rule(
      ["get", "list", "watch"], on: ["ingresses", "ingressclasses"], in: "networking.k8s.io"),
    AddOnObjects.rule(["update"], on: ["ingresses/status"], in: "networking.k8s.io"),
  ]
}
