import Basics
import FakeKubernetes
import Kubernetes
import Membership
import Platform
import Projections
import Testing

@testable import Rules

private let admin = Ingress("admin", hosts: ["a.io"], path: "/admin")
  .with(["router.middlewares": "shop-password@kubernetescrd"])

extension ControllerCase {
  static let ingressRoutes = ControllerCase(
    controller: IngressRouteController(),
    request: "create ingresses muster-ready",
    prepare: { bench in
      try bench.enableIngress()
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

@Suite struct IngressRouteTests {
  /// Returns the denial of an Ingress that has its host to itself.
  private func denial(of ingress: Ingress) throws -> Ingress {
    let context = PathContext(
      nginx: [], arguments: [["--entryPoints.inner.address=:81"]],
      flags: TraefikFlags(in: KubernetesSetup()))
    let path = IngressPath(
      ingress.hostPaths(for: .standard)[0], of: ingress, .standard, as: .protected, context)
    let addition = try #require(RouteOrder([path], beside: []).additions.first)
    return try #require(
      path.denial(
        priority: addition.priority, isStrict: addition.isStrict, aliases: [], tlsOptions: ""))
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
  func sameRule(path: String, type: String, annotations: [String: String], priority: Int) throws {
    let denial = try denial(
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
  func entryPoints(named: String, expected: String) throws {
    #expect(
      try denial(of: admin.with(["router.entrypoints": named]))[router: "entrypoints"] == expected)
  }

  @Test("Where Traefik's order is right, muster adds only a denial for each protected path")
  func nothingElse() async throws {
    let bench = try ControllerBench.running([
      Ingress("shop", hosts: ["a.io"]),
      Ingress("vault", hosts: ["a.io"], path: "/vault").forNginx(["auth-type": "basic"]),
      Ingress("typo", hosts: ["a.io"], path: "/typo").with(["router.middleware": "auth@file"]),
      Ingress("old", hosts: ["b.io"]).with([Ingress.classAnnotation: "public"]),
    ])
    try await bench.waitForAlert(with: "shop/old is not served", "ingressClassName")
    try await bench.settle()
    #expect(
      try bench.ownRoutes("").map { $0.metadata.annotations["muster/guards"] ?? "" }.sorted()
        == ["", "shop/admin", "shop/typo", "shop/vault"])
    #expect(!bench.api.writes.contains { $0.hasPrefix("update ingresses") })
  }

  @Test("A denial does not count for the TLS of a host with other options")
  func denialBesideOptions() async throws {
    let options = ["router.tls.options": "shop-family@kubernetescrd"]
    let bench = try ControllerBench.running([
      Ingress("photos", hosts: ["b.io"]).with(options).with(["router.entrypoints": "websecure"]),
      Ingress("typo", hosts: ["b.io"])
        .with(["router.entrypoints": "http", "router.middlewares": "https@file"]),
      Ingress("clients", hosts: ["c.io"]).forNginx(["auth-tls-secret": "shop/clients"]),
    ])
    try await bench.settle()
    let denials = try bench.ownRoutes("guard").filter { $0.spec.rules[0].host != "a.io" }
    let secure = denials.filter { $0.entryPoints.contains("websecure") }
    #expect(denials.count == 3)
    #expect(secure.map { $0[router: "tls.options"] } == ["shop-family@kubernetescrd"])
  }

  @Test(
    "A password without effect fails health, and the guard closes it", arguments: [true, false])
  func ignoredPassword(isGuarded: Bool) async throws {
    let bench = try ControllerBench(.ingressRoutes)
    bench.host.state.settings["ingress.guard"] = isGuarded ? "on" : "off"
    try bench.api.put(Ingress("vault", hosts: ["b.io"]).with(["auth-type": "basic"]))
    bench.start()
    try await bench.waitForAlert(
      with: isGuarded ? "vault gets a denial" : "vault is open to anybody")
    #expect(try bench.failsHealth && bench.ownRoutes("deny").count == (isGuarded ? 1 : 0))
    bench.api.remove(Ingress.self, "shop/vault")
    try await bench.settle()
    #expect(try bench.ownRoutes("deny") == [] && bench.alerts == [])
  }

  @Test("The policy for teams knows who serves each host, and goes with the last team")
  func teamHosts() async throws {
    var certificate = Ingress(named: "certificate", in: "shop")
    certificate.spec.rules = [.init(host: "*.io", paths: [])]
    var grant = Ingress(named: "grant", in: "team")
    grant.spec.rules = [.init(host: "a.io", paths: [])]
    let bench = try ControllerBench.running([
      certificate, grant, Ingress("blog", hosts: ["b.io"]).forNginx(["server-alias": "c.io, o'x"]),
    ])
    var user = KubernetesUser(id: 1, name: "ann", role: .edit, expires: Timestamp(seconds: 1))
    user.namespaces = ["team"]
    bench.host.state.setup.users["ann"] = .init(user, at: 1)
    var policy: JSONValue? {
      bench.api[Manifest<Kinds.AdmissionPolicy>.self, "muster-ingress-hosts"]?.body["spec"]
    }
    try await bench.wait(for: "the policy") { policy != nil }
    #expect(
      policy?["variables"].elements.first?["expression"].text
        == "{'-': ['-'], 'a.io': ['shop', 'team'], 'b.io': ['shop'], 'c.io': ['shop']}")
    bench.host.state.setup.users = [:]
    try await bench.wait(for: "its end") { policy == nil }
  }

  @Test("The ingress is not turned on if that would open a site")
  func openSite() throws {
    let vault = Ingress("vault", hosts: ["b.io"]).with(["auth-type": "basic"])
    let reason = try #require(IngressController.openSite(among: [admin, vault], classes: []))
    #expect(reason.contains("shop/vault would be open") && reason.contains("next: muster kubectl"))
    #expect(IngressController.openSite(among: [admin, vault.forNginx()], classes: []) == nil)
  }

  @Test(
    "A snippet counts as a protection only if it can keep somebody out",
    arguments: [
      (#"more_set_headers "X-Frame-Options: DENY";"#, false), ("deny all;", true),
      (#"add_header Strict-Transport-Security "max-age=9; includeSubDomains";"#, false),
    ])
  func snippet(text: String, protects: Bool) {
    let ingress = Ingress("shop", hosts: ["a.io"]).with(["configuration-snippet": text])
    #expect((ProtectionGap(in: ingress, .standard, kubectl: "") != nil) == protects)
  }

  @Test("An Ingress of a second Traefik's class is kept from this one, until it changes its class")
  func otherClass() async throws {
    let bench = try ControllerBench(.ingressRoutes)
    var other = Manifest<Kinds.IngressClass>(named: "internal")
    other.body = ["spec": ["controller": "traefik.io/ingress-controller"]]
    try bench.api.put(other)
    try bench.api.edit(Ingress.self, "shop/admin") { $0.spec.ingressClassName = "internal" }
    bench.start()
    try await bench.settle()
    #expect(bench.api[Ingress.self, "shop/admin"]?.metadata.labels["muster/other-class"] != nil)
    #expect(try bench.ownRoutes("guard").isEmpty)
    try await bench.waitForAlert(with: "shop/admin is not served by muster's Traefik")
    #expect(bench.group.alerts.map { $0.fix.contains(#""ingressClassName":"traefik""#) } == [true])
    try bench.api.edit(Ingress.self, "shop/admin") {
      $0.metadata.labels["muster/other-class"] = "true"
    }
    try await bench.wait(for: "the end of the notice") { bench.alerts.isEmpty }
    try bench.api.edit(Ingress.self, "shop/admin") { $0.spec.ingressClassName = "traefik" }
    try await bench.settle()
    #expect(bench.api[Ingress.self, "shop/admin"]?.metadata.labels["muster/other-class"] == nil)
  }

  @Test("A denial that Kubernetes refuses does not hold up the start of the ingress")
  func refusedDenial() async throws {
    let bench = try ControllerBench(.ingressRoutes)
    let name = try denial(of: admin).metadata.name
    bench.api.set(.refuse("a policy says no"), for: "create ingresses \(name)")
    bench.start()
    try await bench.wait(for: "the route of the probe") {
      ControllerCase.ingressRoutes.isDone(bench)
    }
    #expect(try bench.ownRoutes("guard").isEmpty)
  }

  @Test(
    "Health fails for a dropped route only if that is protected", arguments: [true, false])
  func health(isProtected: Bool) async throws {
    let annotations = isProtected ? ["router.middlewares": "auth@file"] : [:]
    let bench = try ControllerBench.running([
      Ingress("lost", in: "other", hosts: ["b.io"]).with(annotations)
    ])
    try await bench.waitForAlert(with: "other/lost is not served: there is no Service")
    try await bench.settle()
    #expect(bench.failsHealth == isProtected)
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

  @Test("One notice has all ignored annotations, and advises no other class")
  func ignoredNotice() async throws {
    let bench = try ControllerBench.running([
      Ingress("shop", hosts: ["b.io"]).with(["server-alias": "c.io", "app-root": "/a"])
    ])
    try await bench.waitForAlert(with: "shop/shop", "app-root and server-alias")
    #expect(bench.group.alerts.map { $0.fix.contains("ingressClassName") } == [false])
  }

  @Test("cert-manager's solver is no protected path")
  func solver() async throws {
    let bench = try ControllerBench(.ingressRoutes)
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

  @Test("A route that Traefik lists without its password is closed, and fails health")
  func lostPassword() async throws {
    let bench = try ControllerBench(.ingressRoutes)
    let vault = Ingress("vault", hosts: ["b.io"]).forNginx(["auth-type": "basic"])
    try bench.api.put(vault)
    try bench.addTraefik()
    bench.listIngressesAsRoutes()
    bench.start()
    try await bench.waitForAlert(with: "shop/vault gets a denial", "has no password")
    #expect(try bench.failsHealth && bench.ownRoutes("deny").count == 1)
    let routes = try #require(try bench.host.state.currentRoutes?())
    let protected = TraefikRoute(
      "Host(`b.io`) && PathPrefix(`/`)", on: "web", of: vault,
      ["middlewares": ["shop-vault-rule-0-path-0-basic-auth@kubernetesingressnginx"]])
    // This one needs no password, since it leads to no application.
    let redirect = TraefikRoute(
      "Host(`b.io`) && PathPrefix(`/`)", on: "web", of: vault, ["service": "noop@internal"])
    let cured = routes.filter { $0.ingress != "shop/vault" } + [protected, redirect]
    bench.host.state.currentRoutes = { cured }
    try await bench.wait(for: "its end") {
      try bench.alerts.isEmpty && bench.ownRoutes("deny").isEmpty
    }
  }

  @Test("A closed path stays closed while Traefik has not been heard, as after an upgrade")
  func staysClosed() async throws {
    let vault = Ingress("vault", hosts: ["b.io"]).forNginx(["auth-type": "basic"])
    // Release 0.7.0 gives it the same name.
    let name = "muster-deny-" + JSONValue.string("shop/vault b.io Prefix /").fingerprint
    let bench = try ControllerBench.running([
      vault, Ingress.managed(name, in: "kube-system", for: "routes"),
    ])
    try await bench.settle()
    #expect(try bench.ownRoutes("deny").flatMap(\.spec.rules).map(\.host) == ["b.io"])
  }

  @Test("Lost client certificates close a site, until only its denial differs from it")
  func lostClientCertificates() async throws {
    let bench = try ControllerBench(.ingressRoutes)
    let vault = Ingress("vault", hosts: ["b.io"]).forNginx(["auth-tls-secret": "shop/clients"])
    try bench.api.put(vault)
    try bench.addTraefik()
    bench.listIngressesAsRoutes()
    let listed = try #require(bench.host.state.currentRoutes)
    let rule = "Host(`b.io`) && PathPrefix(`/`)"
    let complaint = "found different TLS options for routers, so using the default TLS options"
    let own = TraefikRoute(
      rule, on: "websecure", of: vault,
      ["tls": ["options": "shop-vault"], "error": [.string(complaint)]])
    let routes: @Sendable () throws -> [TraefikRoute] = {
      try listed().filter { $0.ingress != "shop/vault" } + [own]
    }
    bench.host.state.currentRoutes = { try routes() + [TraefikRoute(rule, on: "websecure")] }
    bench.start()
    try await bench.waitForAlert(with: "shop/vault gets a denial", "lost its client certificates")
    #expect(bench.failsHealth)
    #expect(try bench.ownRoutes("deny").map(\.entryPoints) == [["web", "websecure"]])
    bench.host.state.currentRoutes = routes
    try await bench.wait(for: "its end") { try bench.ownRoutes("deny").isEmpty }
  }
}
