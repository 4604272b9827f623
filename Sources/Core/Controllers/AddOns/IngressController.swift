package import KubernetesObjects
import Membership
import Projections

/// Runs Traefik on every node or on chosen ones, behind a Service of the type LoadBalancer.
package struct IngressController: Controller {
  private static let objectName = "muster-ingress"
  private static let image = "docker.io/library/traefik:v3.7.20"
  /// The first release of muster with that image, and the image of the releases before it.
  private static let imageSince = "0.5.0"
  private static let earlierImage = "docker.io/library/traefik:v3.7.1"
  /// The first is the default. The second is MicroK8s's.
  private static let classes = ["traefik", "public"]
  private static let defaultAnnotation = "ingressclass.kubernetes.io/is-default-class"
  /// The ports of its Service.
  package static let ports: [String] = ["TCP/80", "TCP/443"]

  package let name: String = "ingress"
  package private(set) var condition: AddOnCondition = .init()
  private var hasAnswered = false

  package mutating func plan(_ pass: inout ControllerPass) {
    guard let value = pass.cluster.setup.expected(.ingress) else { return }
    let objects = AddOnObjects(name: Self.objectName, isWanted: value == "on")
    objects.keepAccount(rules: Self.rules, &pass)
    for name in Self.classes {
      objects.keep(
        Kinds.IngressClass.self, named: name,
        annotations: name == Self.classes[0] ? [Self.defaultAnnotation: "true"] : [:],
        ["spec": ["controller": "traefik.io/ingress-controller"]], &pass)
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
    // Traefik reads the CA only at its start, so it restarts at each stage of a rotation.
    let authority = pass.cluster.rotation.map { "\($0.certificate) \($0.stage.name)" } ?? "first"
    let pod: JSONValue = ["metadata": ["annotations": ["muster/authority": .string(authority)]]]
    let image = JSONValue.string(Self.chooseImage(for: pass.cluster))
    let container = Self.container.merged(with: ["image": image])
    let hasPod = Self.placement(&pass).flatMap {
      objects.keepPods(container: container, pod: pod.merged(with: $0), &pass)
    }
    let found = objects.isWanted ? finding(objects, hasPod: hasPod, &pass) : nil
    condition.note(found, &pass)
  }

  /// Returns the fields of its pods that choose their nodes; nil while those are not known. They go
  /// by names, since a kubelet can label its own Node.
  private static func placement(_ pass: inout ControllerPass) -> JSONValue? {
    let mark = "muster/affinity"
    let query = Manifest<Kinds.DaemonSet>.named(objectName, in: AddOnObjects.namespace)
    guard let sets = pass.list(query) else { return nil }
    var terms = pass.cluster.setup[\.ingressNodes].map { name -> JSONValue in
      ["matchFields": [["key": "metadata.name", "operator": "In", "values": [.string(name)]]]]
    }
    if terms.isEmpty {
      guard
        sets.contains(where: {
          $0.body["spec"]["template"]["metadata"]["annotations"][mark] != .null
        })
      else { return [:] }
      // An update cannot remove an affinity, so this one takes every node.
      terms = [["matchExpressions": [["key": "kubernetes.io/hostname", "operator": "Exists"]]]]
    }
    let affinity: JSONValue = [
      "requiredDuringSchedulingIgnoredDuringExecution": ["nodeSelectorTerms": .array(terms)]
    ]
    return [
      "metadata": ["annotations": .object([mark: "ingress.nodes"])],
      "spec": ["affinity": ["nodeAffinity": affinity]],
    ]
  }

  /// The earlier image stays while an older leader would put it back. It also stays in a cluster
  /// that has imported only that one, since its nodes may reach no registry.
  private static func chooseImage(for cluster: Cluster) -> String {
    func isImported(_ name: String) -> Bool {
      cluster.setup.settings[SettingKey.image + name] != nil
    }
    let hasOlderServer = cluster.nodes.contains {
      $0.isActive && $0.isControlPlane && $0.record.reported.precedes(imageSince)
    }
    return hasOlderServer || (isImported(earlierImage) && !isImported(image)) ? earlierImage : image
  }

  private mutating func finding(
    _ objects: AddOnObjects, hasPod: Bool?, _ pass: inout ControllerPass
  )
    -> AddOnCondition.Finding?
  {
    let query = Manifest<Kinds.Service>.named(objects.name, in: AddOnObjects.namespace)
    guard let hasPod, let services = pass.list(query) else { return nil }
    let chosen = pass.cluster.setup[\.ingressNodes]
    if !chosen.isEmpty,
      !chosen.contains(where: { pass.cluster.node(named: $0)?.runs(.kubelet) == true })
    {
      let text = "the ingress is kept to \(shortList(chosen)), where no pods run"
      return .fails(
        Alert("add-on", of: objects.name, text: text, fix: "muster set ingress.nodes=NODE,NODE"))
    }
    guard hasPod else { return .fails(objects.alert("no pod of the ingress is ready", pass)) }
    let given = services.flatMap { $0.body["status"]["loadBalancer"]["ingress"].elements }
    let hosts = given.compactMap { AddressPool.host($0["ip"].text) }
    guard let first = hosts.first else {
      if !given.isEmpty { return .works("The ingress has an address from your load balancer.") }
      return .fails(
        Alert(
          "ingress-address", text: "the ingress has no address",
          fix: "muster set load-balancer=on \(SettingKey.pool)=FIRST-LAST"))
    }
    let reply = pass.ask(
      "connect to the ingress", .connect(first, port: 80), every: .seconds(hasAnswered ? 10 : 1))
    hasAnswered = reply?.result == .accepts(true)
    guard hasAnswered else {
      return .fails(objects.alert("the ingress does not answer at \(first), port 80", pass))
    }
    return .works("The ingress answers at \(shortList(hosts.map(\.description))).")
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

  private static let arguments = [
    "--entrypoints.web.address=:8000",
    "--entrypoints.web.asdefault=true",
    "--entrypoints.websecure.address=:8443",
    "--entrypoints.websecure.asdefault=true",
    "--entrypoints.websecure.http.tls=true",
    // A pod that ends serves until the nodes send it no more.
    "--entrypoints.web.transport.lifecycle.requestacceptgracetimeout=5s",
    "--entrypoints.websecure.transport.lifecycle.requestacceptgracetimeout=5s",
    "--entrypoints.ping.address=:8080",
    "--ping.entrypoint=ping",
    // Without this, the path /a would also get the requests for /about.
    "--providers.kubernetesingress.strictprefixmatching=true",
    "--providers.kubernetesingress.ingressendpoint.publishedservice=kube-system/\(objectName)",
    "--global.checknewversion=false",
    "--global.sendanonymoususage=false",
  ]

  private static let container: JSONValue = [
    "name": "traefik", "args": .array(arguments.map(JSONValue.string)),
    "resources": ["requests": ["cpu": "20m", "memory": "48Mi"]],
    "readinessProbe": ["httpGet": ["path": "/ping", "port": 8080], "periodSeconds": 2],
  ]
}
