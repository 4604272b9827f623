import ControllerKit
import ControllerLoop
import FakeKubernetes
import KubernetesObjects
import Membership
import PlainText
import Platform
import Projections
import Testing
import TraefikReports

@testable import IngressRules

private let admin = Ingress("admin", hosts: ["a.io"], path: "/admin")
  .with(["router.middlewares": "shop-password@kubernetescrd"])

extension ControllerCase {
  static let ingressRoutes = ControllerCase(
    controller: IngressRouteController(ranks: RankedRoutes()),
    request: "create ingresses muster-ready",
    prepare: { bench in
      try bench.enableIngress()
      bench.makeIngressNew()
      try bench.api.put(admin)
    },
    isDone: { $0.api[Ingress.self, "kube-system/muster-ready"] != nil },
    isRestDone: { (try? $0.ownRoutes("guard"))?.isEmpty == false })
}

extension ControllerBench {
  fileprivate static func running(_ ingresses: [Ingress]) throws -> ControllerBench {
    let bench = try ControllerBench(.ingressRoutes)
    for ingress in ingresses { try bench.api.put(ingress) }
    bench.start()
    return bench
  }

  fileprivate var failsHealth: Bool { group.alerts.contains { $0.kind == Alert.kubernetes } }
}

/// The ingress of a new cluster.
@Suite struct IngressRouteTests {
  private func denial(of ingress: Ingress) -> Ingress {
    StandingDenials.denial(
      of: ingress.hostPaths(for: .standard)[0], in: ingress, ["web", "websecure", "inner"])
  }

  @Test(
    "A denial has the rule of its path, and the next lower priority",
    arguments: [
      ("/admin", "Prefix", [:], #"Host("a.io") && PathPrefix("/admin")"#.count - 1),
      ("/admin", "Exact", [:], #"Host("a.io") && Path("/admin")"#.count - 1),
      ("", Ingress.freeType, [:], #"Host("a.io")"#.count - 1),
      (
        #"/a\d"#, Ingress.freeType, ["router.pathmatcher": "PathRegexp"],
        #"Host("a.io") && PathRegexp("/a\\d")"#.count - 1
      ),
      ("/", "Prefix", ["router.priority": "500"], 499),
      ("/", "Prefix", ["router.priority": "1"], -1),
      ("/", "Prefix", ["router.priority": "high"], #"Host("a.io") && PathPrefix("/")"#.count - 1),
    ] as [(String, String, [String: String], Int)])
  func sameRule(path: String, type: String, annotations: [String: String], priority: Int) {
    let denial = denial(
      of: Ingress("admin", hosts: ["a.io"], path: path, type: type).with(annotations))
    let places = denial.hostPaths(for: .standard)
    #expect(places.map { [$0.host, $0.path.path, $0.path.pathType] } == [["a.io", path, type]])
    #expect(denial[router: "pathmatcher"] == annotations["router.pathmatcher"])
    #expect(denial.priority == priority)
  }

  @Test(
    "A denial is on the entry points that its route was meant for",
    arguments: [
      ("websecure", "websecure"), ("inner", "inner"), ("https", "web,websecure"),
      ("inner,http", "inner,web,websecure"),
    ])
  func entryPoints(named: String, expected: String) {
    #expect(
      denial(of: admin.with(["router.entrypoints": named]))[router: "entrypoints"] == expected)
  }

  @Test("muster adds nothing but one denial for each protected path of the standard provider")
  func nothingElse() async throws {
    let bench = try ControllerBench.running([
      Ingress("shop", hosts: ["a.io"]),
      Ingress("login", hosts: ["a.io"], path: "/in", type: "Exact"),
      Ingress("vault", hosts: ["a.io"], path: "/vault").forNginx(["auth-type": "basic"]),
      Ingress("old", hosts: ["b.io"]).with([Ingress.classAnnotation: "public"]),
    ])
    try await bench.waitForAlert(with: "shop/old is not served", "ingressClassName")
    try await bench.settle()
    #expect(
      try bench.ownRoutes("").map { $0.metadata.annotations["muster/guards"] } == [
        "shop/admin", nil,
      ])
    #expect(!bench.api.writes.contains { $0.hasPrefix("update ingresses") })
  }

  @Test("The setting changes the routes in both directions")
  func setting() async throws {
    let bench = try ControllerBench.running([
      Ingress("shop", hosts: ["a.io"]), Ingress("in", hosts: ["a.io"], path: "/in", type: "Exact"),
    ])
    for value in ["on", "off"] {
      bench.host.state.settings["ingress.ranks"] = value
      try await bench.settle()
      #expect(try bench.ownRoutes("rank").count == (value == "on" ? 1 : 0))
      #expect(try bench.ownRoutes("guard").count == 1)
    }
  }

  @Test("A denial that Kubernetes refuses does not hold up the start of the ingress")
  func refusedDenial() async throws {
    let bench = try ControllerBench(.ingressRoutes)
    bench.api.set(
      .refuse("a policy says no"), for: "create ingresses \(denial(of: admin).metadata.name)")
    bench.start()
    try await bench.wait(for: "the route of the probe") {
      ControllerCase.ingressRoutes.isDone(bench)
    }
    #expect(try bench.ownRoutes("guard").isEmpty)
  }

  @Test(
    "Health fails for a dropped route only if that is protected, and only in a new cluster",
    arguments: [true, false], ["on", "off"])
  func health(isProtected: Bool, ranks: String) async throws {
    let annotations = isProtected ? ["router.middlewares": "auth@file"] : [:]
    let bench = try ControllerBench.running([
      Ingress("lost", in: "other", hosts: ["b.io"]).with(annotations)
    ])
    bench.host.state.settings["ingress.ranks"] = ranks
    try await bench.waitForAlert(with: "other/lost is not served: there is no Service")
    try await bench.settle()
    #expect(bench.failsHealth == (isProtected && ranks == "off"))
  }

  @Test("Status counts the problems that it leaves out, and never leaves out the worst")
  func remainder() async throws {
    var sites = ["a", "b", "c", "d", "e"].map { Ingress($0, in: "other", hosts: ["\($0).example"]) }
    sites[4] = sites[4].with(["router.middlewares": "auth@file"])
    let bench = try ControllerBench.running(sites)
    try await bench.waitForAlert(with: "2 more problems", "other/c and other/d")
    #expect(bench.alerts.count == 4 && bench.failsHealth)
  }

  @Test(
    "An annotation is named exactly if its class ignores it",
    arguments: [
      ("server-alias", "www.a.io", [.standard]), ("force-ssl-redirect", "true", [.standard]),
      ("satisfy", "any", [.standard, .nginx]), ("enable-modsecurity", "true", [.standard, .nginx]),
      ("router.entrypoints", "web", [.nginx]), ("ssl-redirect", "false", []),
      (Ingress.traefikPrefix + "redirect-entry-point", "https", [.standard, .nginx]),
      ("whitelist-source-range", "0.0.0.0/0,::/0", []), ("example.org/owner", "me", []),
    ] as [(String, String, [IngressProvider])])
  func ignored(key: String, value: String, providers: [IngressProvider]) {
    let ingress = Ingress("shop", hosts: ["a.io"]).with([key: value])
    #expect(
      [.standard, .nginx].filter { !IgnoredAnnotations.of(ingress, with: $0).isEmpty } == providers)
  }

  @Test("One notice has all ignored annotations, and advises the class that follows them")
  func ignoredNotice() async throws {
    let bench = try ControllerBench.running([
      Ingress("shop", hosts: ["b.io"]).with(["server-alias": "c.io", "app-root": "/a"])
    ])
    try await bench.waitForAlert(with: "shop/shop", "app-root and server-alias")
    #expect(bench.group.alerts.map { $0.fix.contains(#""ingressClassName":"nginx""#) } == [true])
  }

  @Test("cert-manager's solver is no protected path", arguments: ["on", "off"])
  func solver(ranks: String) async throws {
    let bench = try ControllerBench(.ingressRoutes)
    bench.host.state.settings["ingress.ranks"] = ranks
    for (name, list) in [("solver", "0.0.0.0/0,::/0"), ("wide", "10.0.0.0/8")] {
      try bench.api.put(Ingress(name, hosts: ["\(name).io"]).with(["whitelist-source-range": list]))
    }
    bench.start()
    try await bench.waitForAlert(with: "shop/wide", "has no effect")
    #expect(bench.alerts.count == 1)
    #expect(try !bench.ownRoutes("").flatMap(\.spec.rules).contains { $0.host == "solver.io" })
  }

  @Test("A list that contains a trusted proxy is named, until Traefik looks behind the proxy")
  func proxyInList() async throws {
    let bench = try ControllerBench.running([
      Ingress("lan", hosts: ["lan.io"]).forNginx(["whitelist-source-range": "10.0.0.0/24"]),
      Ingress("far", hosts: ["far.io"]).forNginx(["whitelist-source-range": "10.0.1.0/24"]),
    ])
    bench.host.state.settings["traefik.entryPoints.web.forwardedHeaders.trustedIPs"] = "10.0.0.50"
    try await bench.waitForAlert(with: "shop/lan admits every visitor of the proxy 10.0.0.50")
    #expect(bench.alerts.count == 1)
    let advice = try #require(bench.group.alerts[0].fix.split(separator: " ").last)
    bench.host.state.settings[String(advice.prefix { $0 != "=" })] = "1"
    try await bench.wait(for: "its end") { bench.alerts.isEmpty }
  }

  @Test("A route that Traefik lists without its password fails health")
  func lostPassword() async throws {
    let bench = try ControllerBench(.ingressRoutes)
    let vault = Ingress("vault", hosts: ["b.io"]).forNginx(["auth-type": "basic"])
    try bench.api.put(vault)
    try bench.addTraefik()
    bench.listIngressesAsRoutes()
    bench.start()
    try await bench.waitForAlert(with: "shop/vault is served without its password")
    #expect(bench.failsHealth)
    let routes = try #require(try bench.host.state.currentRoutes?())
    let protected = TraefikRoute(
      "Host(`b.io`) && PathPrefix(`/`)", on: "web", of: vault,
      ["middlewares": ["shop-vault-rule-0-path-0-basic-auth@kubernetesingressnginx"]])
    bench.host.state.currentRoutes = { routes.filter { $0.ingress != "shop/vault" } + [protected] }
    try await bench.wait(for: "its end") { bench.alerts.isEmpty }
  }

  @Test("Lost client certificates fail health, whichever route of the host Traefik complains of")
  func lostClientCertificates() async throws {
    let bench = try ControllerBench(.ingressRoutes)
    let annotations = ["router.tls.options": "shop-clients@kubernetescrd"]
    let vault = Ingress("vault", hosts: ["b.io"]).with(annotations)
    try bench.api.put(vault)
    try bench.addTraefik()
    bench.listIngressesAsRoutes()
    let listed = try #require(bench.host.state.currentRoutes)
    let complaint = "found different TLS options for routers, so using the default TLS options"
    let other = TraefikRoute(
      "Host(`b.io`) && PathPrefix(`/`)", on: "websecure", of: denial(of: vault),
      ["error": [.string(complaint)]])
    bench.host.state.currentRoutes = { try listed() + [other] }
    bench.start()
    try await bench.waitForAlert(with: "shop/vault is served without its client certificates")
    #expect(bench.failsHealth)
  }
}
