import Basics
import FakeKubernetes
import Membership

@testable import Rules

extension Ingress {
  /// Leads one path on some hosts to the Service `web`.
  init(
    _ name: String, in namespace: String = "shop", hosts: [String], path: String = "/",
    type: String = "Prefix"
  ) {
    self.init(named: name, in: namespace)
    spec.rules = hosts.map {
      Rule(host: $0, paths: [Path(path, type: type, to: .init(service: "web", port: 80))])
    }
  }

  var priority: Int? { self[router: "priority"].flatMap { Int($0) } }

  /// Returns it with the class `nginx`, and with annotations for that.
  func forNginx(_ annotations: [String: String] = [:]) -> Ingress {
    var ingress = with(annotations)
    ingress.spec.ingressClassName = "nginx"
    return ingress
  }

  /// The keys are `router.NAME` for Traefik, plain names for nginx, or whole keys.
  func with(_ annotations: [String: String]) -> Ingress {
    var ingress = self
    for (key, value) in annotations {
      let prefix = key.hasPrefix("router.") ? Self.traefikPrefix : Self.nginxPrefix
      ingress.metadata.annotations[key.contains("/") ? key : prefix + key] = value
    }
    return ingress
  }
}

extension TraefikRoute {
  /// - Parameter fields: further ones, as in Traefik's API.
  init(_ rule: String, on entryPoint: String, of ingress: Ingress? = nil, _ fields: JSONValue = [:])
  {
    var router: JSONValue = ["rule": .string(rule), "entryPoints": [.string(entryPoint)]]
    if entryPoint == "websecure" { router["tls"] = ["options": "default"] }
    if let origin = ingress?.metadata {
      router["observability"]["metadata"]["ingress"] = [
        "kind": "Ingress", "namespace": .string(origin.namespace), "name": .string(origin.name),
      ]
    }
    self.init(router.merged(with: fields))
  }
}

extension ControllerBench {
  func enableIngress() throws {
    host.state.settings["ingress.guard"] = "on"
    host.state.settings["ingress"] = "on"
    try api.put(Service(named: "web", in: "shop"), with: #"{"spec": {"ports": [{"port": 80}]}}"#)
  }

  func ownRoutes(_ kind: String) throws -> [Ingress] {
    try api.objects(Ingress.all).filter { $0.metadata.name.hasPrefix("muster-\(kind)") }
  }

  func waitForAlert(with parts: String...) async throws {
    try await wait(for: "an alert with \(parts)") {
      alerts.contains { alert in parts.allSatisfy(alert.contains) }
    }
  }

  /// Gives the ingress an address and a ready pod.
  func addTraefik(version: String = TraefikRoute.newestTestedVersion) throws {
    let name = IngressController.objectName
    try api.put(Manifest<Kinds.ServiceAccount>(named: name, in: "kube-system"))
    try api.put(Manifest<Kinds.DaemonSet>(named: name, in: "kube-system"))
    var service = Manifest<Kinds.Service>(named: name, in: "kube-system")
    service.body["status"] = ["loadBalancer": ["ingress": [["ip": "10.0.0.1"]]]]
    try api.put(service)
    var pod = Manifest<Kinds.Pod>(named: "traefik", in: "kube-system")
    pod.metadata.labels["app.kubernetes.io/name"] = name
    pod.body = [
      "spec": ["nodeName": "n1", "containers": [["image": .string("traefik:v\(version)")]]],
      "status": ["containerStatuses": [["ready": true]]],
    ]
    try api.put(pod)
  }

  /// Has Traefik list a prefix for each path of the Ingresses that exist, and some other routes.
  func listIngressesAsRoutes(and others: [TraefikRoute] = []) {
    let ready = TraefikRoute("", on: "ping", of: Ingress(named: "muster-ready", in: "kube-system"))
    host.state.currentRoutes = { [api] in
      var routes = others + [ready]
      for ingress in try api.objects(Ingress.all) {
        for place in ingress.hostPaths(for: .standard) {
          let host = place.host.isEmpty ? "" : "Host(`\(place.host)`) && "
          routes += ingress.entryPoints.map {
            TraefikRoute("\(host)PathPrefix(`\(place.path.path)`)", on: $0, of: ingress)
          }
        }
      }
      return routes
    }
  }
}
