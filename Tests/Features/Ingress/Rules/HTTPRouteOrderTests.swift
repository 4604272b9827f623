import Basics
import FakeKubernetes
import Kubernetes
import Membership
import Projections
import Testing

@testable import Rules

private let password = ["router.middlewares": "shop-password@kubernetescrd"]

private func site(_ path: String, on host: String = "a.io") -> Ingress {
  Ingress("\(host) \(path)", hosts: [host], path: path)
}

private func gateway(hostname: String? = nil, in namespace: String = "shop")
  -> Manifest<Kinds.Gateway>
{
  var gateway = Manifest<Kinds.Gateway>(named: "gate", in: namespace)
  let host = hostname.map(JSONValue.string) ?? .null
  gateway.body["spec"] = [
    "gatewayClassName": "traefik",
    "listeners": [
      ["name": "web", "port": 8000, "hostname": host],
      ["name": "websecure", "port": 8443, "hostname": host],
    ],
  ]
  return gateway
}

private func httpRoute(
  _ path: String, _ type: String = "PathPrefix", on host: String = "a.io", parent: JSONValue = [:],
  conditions: JSONValue = [:], filter: String? = nil
) -> Manifest<Kinds.HTTPRoute> {
  var route = Manifest<Kinds.HTTPRoute>(named: "route\(path.count)", in: "shop")
  let match = conditions.merged(with: ["path": ["type": .string(type), "value": .string(path)]])
  let filters: JSONValue = filter.map { [["type": .string($0)]] } ?? []
  route.body["spec"] = [
    "parentRefs": [parent.merged(with: ["name": "gate"])],
    "hostnames": host.isEmpty ? [] : [.string(host)],
    "rules": [["matches": [match], "filters": filters]],
  ]
  return route
}

private func arrange(_ ingresses: [Ingress], _ routes: Manifest<Kinds.HTTPRoute>...) -> Arrangement
{
  Arrangement(ingresses, and: routes.flatMap { HTTPRouteMatch.all(of: $0, on: [gateway()]) })
}

/// `test_ingress_laws` tries the same rules on the real Traefik.
@Suite struct HTTPRouteOrderTests {
  private let admin = site("/api/admin").with(password)

  @Test("A match has Traefik's priority, and the hosts and entry points of its listeners")
  func matches() {
    func read(_ route: Manifest<Kinds.HTTPRoute>, _ gate: Manifest<Kinds.Gateway>) -> [String] {
      HTTPRouteMatch.all(of: route, on: [gate]).map { "\($0.host) \($0.entryPoint) \($0.priority)" }
    }
    let web: JSONValue = ["sectionName": "web"]
    #expect(read(httpRoute("/"), gateway()) == ["a.io web 6", "a.io websecure 6"])
    #expect(read(httpRoute("/a", parent: ["port": 8443]), gateway()) == ["a.io websecure 10205"])
    let exact = httpRoute("/a", "Exact", on: "", parent: web, conditions: ["method": "GET"])
    #expect(read(exact, gateway(hostname: "*.io")) == ["*.io web 101005"])
    #expect(read(httpRoute("/"), gateway(hostname: "b.io")) == [])
    #expect(read(httpRoute("/", parent: ["namespace": "edge"]), gateway(in: "edge")) == [])
  }

  @Test(
    "A protected path and its denial rise above an open HTTPRoute that is no more specific",
    arguments: [
      httpRoute("/api"), httpRoute("/api/admin/"), httpRoute("/api/admin/x", "Exact", on: ""),
      httpRoute("/api", on: "*.io"), httpRoute("/", conditions: ["method": "GET"]),
    ], [false, true])
  func rise(route: Manifest<Kinds.HTTPRoute>, isNginx: Bool) throws {
    let ingress = isNginx ? site("/api/admin").forNginx(["auth-type": "basic"]) : admin
    let arranged = arrange([ingress], route)
    let denial = try #require(arranged.denial(of: arranged.paths[0]))
    #expect(arranged.order.httpRoutes.matches.allSatisfy { $0.priority < denial })
    #expect(denial < arranged.priorities(of: arranged.paths[0]).lowerBound)
    #expect(arranged.order.httpRoutes.outranked.isEmpty)
  }

  @Test(
    "Nothing rises for an HTTPRoute that is more specific, lower, elsewhere or not open",
    arguments: [
      httpRoute("/api/admin/help"), httpRoute("/api/admin", conditions: ["method": "OPTIONS"]),
      httpRoute("^/docs", "RegularExpression"), httpRoute("/"), httpRoute("/a"),
      httpRoute("/api", on: "b.io"),
      httpRoute("/api", filter: "ExtensionRef"), httpRoute("/api", filter: "RequestRedirect"),
    ])
  func noRise(route: Manifest<Kinds.HTTPRoute>) {
    let arranged = arrange([admin], route)
    #expect(arranged.additions == ["denial /api/admin"])
    #expect(arranged.order.httpRoutes.outranked.isEmpty)
    #expect(arrange([site("/api/admin")], route).additions == [])
  }

  @Test("A path that would take another HTTPRoute's requests stays down, and is named")
  func held() {
    let vault = site("/").with(password)
    let stray = httpRoute("/status", "Exact", on: "")
    let harmful = arrange([vault, site("/", on: "b.io").with(password)], stray, httpRoute("/pub"))
    #expect(harmful.order.httpRoutes.outranked.map(\.path.host) == ["a.io"])
    #expect(harmful.priorities(of: harmful.paths[0]).upperBound < 100)
    #expect(harmful.priorities(of: harmful.paths[1]).lowerBound > 100_000)
    let above = arrange([admin], httpRoute("/api"), httpRoute("/api/admin/help"))
    #expect(above.additions == ["denial /api/admin", "copy /api/admin"])
  }

  @Test("A path of the class nginx that can have no copy is denied, and named")
  func noCopy() throws {
    let vault = site("/api/admin", on: "").forNginx(["auth-type": "basic"])
    let arranged = arrange([vault], httpRoute("/api", on: ""))
    #expect(try #require(arranged.denial(of: arranged.paths[0])) > 10_401)
    #expect(arranged.order.httpRoutes.outranked.count == 1)
  }

  @Test("Port 80 is closed against an HTTPRoute and for one, unless the site redirects")
  func plainHTTP() {
    let secure = admin.with(["router.tls": "true"])
    let closed = "plain /api/admin"
    #expect(arrange([secure], httpRoute("/")).additions.contains(closed))
    let redirect = httpRoute("/", filter: "RequestRedirect")
    #expect(!arrange([secure], redirect).additions.contains(closed))
    #expect(!arrange([secure], httpRoute("/api/admin")).additions.contains(closed))
    for (parent, additions) in [(["port": 8443], [closed]), ([:], [])] as [(JSONValue, [String])] {
      let route = httpRoute("/api/admin", parent: parent, filter: "ExtensionRef")
      #expect(arrange([site("/")], route).additions == additions)
    }
  }

  @Test("The controller raises a path above an HTTPRoute, and fails health where it cannot")
  func controller() async throws {
    let bench = try ControllerBench(.ingressRoutes)
    for kind in IngressProviders.gatewayKinds {
      try bench.api.put(CustomResourceDefinition(named: "\(kind).gateway.networking.k8s.io"))
    }
    var gatewayClass = Manifest<Kinds.GatewayClass>(named: "traefik")
    gatewayClass.body["spec"] = ["controllerName": .string(IngressProviders.gatewayController)]
    try bench.api.put(gatewayClass)
    try bench.api.put(gateway())
    try bench.api.put(httpRoute("/admin", "Exact", on: ""))
    bench.start()
    try await bench.wait(for: "the copy") {
      try bench.ownRoutes("rank").contains { $0.priority ?? 0 > 100_000 }
    }
    try bench.api.put(httpRoute("/admin/help"))
    try await bench.waitForAlert(with: "shop/route6 outranks the protected path a.io/admin")
    #expect(bench.group.alerts.contains { $0.kind == Alert.kubernetes })
  }
}
