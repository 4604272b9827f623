import FakeKubernetes
import KubernetesObjects
import Membership
import PlainText
import Platform
import Projections
import Raft
import Testing
import TraefikReports

@testable import IngressRules

extension IngressPath {
  /// Takes the first path of an Ingress.
  fileprivate init(
    _ ingress: Ingress, _ treatment: Treatment = .none, beside others: [Ingress] = []
  ) {
    let rule = ingress.spec.rules[0]
    self.init(
      rule.paths[0], on: rule.host, of: ingress, ingress.className == "nginx" ? .nginx : .standard,
      treatment, nginx: NginxRules(others + [ingress], flags: TraefikFlags(in: KubernetesSetup())))
  }
}

extension ControllerCase {
  static let ingressRanks = ControllerCase(
    controller: IngressRouteController(ranks: RankedRoutes()),
    request: "create ingresses muster-ready",
    prepare: { bench in
      try bench.enableIngress()
      try bench.api.put(Ingress("api", hosts: ["shop.example"], path: "/api"))
      try bench.api.put(Ingress("login", hosts: ["shop.example"], path: "/api/in", type: "Exact"))
    },
    isDone: { $0.api[Ingress.self, "kube-system/muster-ready"] != nil },
    isRestDone: { (try? $0.ownRoutes("rank"))?.isEmpty == false })
}

/// The ingress of a cluster with `ingress.ranks=on`.
@Suite struct IngressRankTests {
  @Test(
    "Of the paths that match a request, the most specific one has the highest priority",
    arguments: 1...20)
  func ranking(seed: Int) {
    var random = SplitMix64(seed: UInt64(seed))
    // Both lists end with what is most specific, and all of it matches a.example/a/b/c.
    let hosts = ["", "*.example", "a.example"]
    let places = [
      ("/", "Prefix"), ("/a/", "Prefix"), ("/a/b", "Prefix"), ("/a/b/c", "Prefix"),
      ("/a/b/c", "Exact"),
    ]
    var paths: [IngressPath] = []
    for host in hosts {
      for (path, type) in places where Bool.random(using: &random) {
        let ingress = Ingress("\(paths.count)", hosts: [host], path: path, type: type)
        paths.append(IngressPath(ingress))
      }
    }
    let copies = RouteRanking(paths.shuffled(using: &random)).copies
    let priorities = paths.map { path in
      let own = copies.filter {
        $0.metadata.annotations["muster/for"] == path.ingress.metadata.name
      }
      return own.compactMap(\.priority).max() ?? path.usualPriority
    }
    #expect(priorities == Set(priorities).sorted())
  }

  @Test("The denial of a pattern has that pattern, and no alias that is an address or another site")
  func narrowDenial() throws {
    let shop = Ingress("shop", hosts: ["shop.example"]).forNginx()
    let board = Ingress(
      "board", hosts: ["a.example"], path: "/board(/|$)(.*)", type: Ingress.freeType
    )
    .forNginx(["rewrite-target": "/$2", "server-alias": "b.example,shop.example,10.0.0.9"])
    let denial = try #require(
      RouteRanking([IngressPath(board, .denied, beside: [shop])]).denials.first)
    #expect(denial.spec.rules.map(\.host) == ["a.example", "b.example"])
    #expect(denial.spec.rules[0].paths.map(\.path) == ["/{0}(?i)^/board(/|$)(.*)"])
    #expect(denial[router: "pathmatcher"] == "PathRegexp")
  }

  @Test(
    "A denial stands strictly between a protected path and the rule that would get its requests",
    arguments: ["/a", "/admin", "/metrics", "/administration"], ["Prefix", "Exact"])
  func fallbackDenial(path: String, type: String) throws {
    var admin = Ingress("admin", hosts: ["shop.example"], path: path, type: type)
    admin[router: "middlewares"] = "shop-password@kubernetescrd"
    let guarded = IngressPath(admin, .guarded)
    let open = IngressPath(Ingress("shop", hosts: ["shop.example"]))
    #expect(RouteRanking([guarded]).denials == [])
    let ranking = RouteRanking([guarded, open])
    let denial = try #require(ranking.denials.first?.priority)
    #expect(open.usualPriority < denial)
    #expect(denial < ranking.copies.first?.priority ?? guarded.usualPriority)
  }

  @Test("A protected path of the class nginx that loses is closed only where it loses")
  func protectedLoser() {
    let site = Ingress("site", hosts: ["a.io"]).forNginx(["auth-url": "http://sso"])
    let grafana = Ingress("grafana", hosts: [""], path: "/grafana")
    let ranking = RouteRanking([IngressPath(site, .guarded), IngressPath(grafana)])
    #expect(
      ranking.denials.flatMap(\.spec.rules).map { $0.host + $0.paths[0].path } == [
        "a.io/{0}^/grafana(/|$)"
      ])
    #expect(ranking.outrankedPaths.map(\.effect) == [.isDenied])
  }

  @Test("A protected path that a chosen priority puts below an open one is named")
  func outranked() {
    var admin = Ingress("admin", hosts: ["a.io"], path: "/admin")
    admin[router: "middlewares"] = "shop-password@kubernetescrd"
    let open = IngressPath(Ingress("shop", hosts: ["a.io"]))
    for (priority, effects) in [
      ("10", [RouteRanking.OutrankedPath.Effect.isOutranked]), ("100", []),
    ] {
      admin[router: "priority"] = priority
      #expect(
        RouteRanking([IngressPath(admin, .guarded), open]).outrankedPaths.map(\.effect) == effects)
    }
  }

  @Test("No denial for a part of a site costs the rest its client certificates")
  func clientCertificates() {
    let site = Ingress("site", hosts: ["a.io"]).forNginx(["auth-tls-secret": "shop/clients"])
    let others = ["/", "/grafana"].map { IngressPath(Ingress("any", hosts: [""], path: $0)) }
    let denials = RouteRanking([IngressPath(site, .guarded)] + others).denials
    #expect(denials.map(\.entryPoints) == [["web"], ["web"]])
  }

  @Test(
    "A password without effect is named, and closes the site only in a new cluster",
    arguments: [true, false])
  func guarded(isNew: Bool) async throws {
    let bench = try ControllerBench(.ingressRanks)
    bench.host.state.settings["ingress.guard"] = isNew ? "on" : nil
    var vault = Ingress("vault", hosts: ["vault.example"])
    vault.metadata.annotations[Ingress.nginxPrefix + "auth-type"] = "basic"
    try bench.api.put(vault)
    bench.start()
    try await bench.wait(for: "the Event") {
      bench.api.writes.contains { $0.hasPrefix("create events") }
    }
    try await bench.settle()
    #expect(
      bench.alerts.contains { $0.contains(isNew ? "denies its requests" : "open to anybody") })
    #expect(
      try bench.ownRoutes("deny").flatMap(\.spec.rules).map(\.host)
        == (isNew ? ["vault.example"] : []))

    bench.api.remove(Ingress.self, "shop/vault")
    try await bench.settle()
    #expect(try bench.ownRoutes("deny") == [] && bench.alerts == [])
  }

  private func bench(with annotations: [String: String], in className: String, on host: String)
    async throws -> ControllerBench
  {
    let bench = try ControllerBench(.ingressRanks)
    bench.host.state.settings["ingress.guard"] = "on"
    // Each has its own name as its only key.
    for name in ["auth", "htpasswd", "ca.crt"] {
      try bench.api.put(Secret(named: name, in: "shop"))
    }
    var vault = Ingress("vault", hosts: [host], path: "/vault").with(annotations)
    vault.spec.ingressClassName = className
    try bench.api.put(vault)
    bench.start()
    try await bench.settle()
    return bench
  }

  @Test(
    "A path is closed exactly if Traefik would serve it without its protection",
    arguments: [
      ("nginx", "own", ["auth-type": "basic", "auth-secret": "auth"], false),
      ("nginx", "own", ["auth-type": "basic", "auth-secret": "htpasswd"], true),
      ("nginx", "own", ["auth-type": "Basic", "auth-secret": "auth"], true),
      ("nginx", "own", ["auth-tls-secret": "shop/ca.crt"], false),
      ("nginx", "own", ["auth-tls-secret": "shop/none"], true),
      ("nginx", "shop", ["auth-tls-secret": "shop/ca.crt"], true),
      ("nginx", "*", ["auth-tls-secret": "shop/ca.crt"], true),
      ("nginx", "own", ["ssl-passthrough": "true"], false),
      ("nginx", "own", ["ssl-passthrough": "true", "allowlist-source-range": "10.0.0.0/8"], true),
      ("traefik", "", ["router.tls.options": "shop-strict@kubernetescrd"], true),
      ("traefik", "own", ["router.tls.options": "shop-strict@kubernetescrd"], false),
      ("traefik", "shop", ["router.tls.options": "shop-strict@kubernetescrd"], true),
    ])
  func protections(className: String, host: String, annotations: [String: String], isClosed: Bool)
    async throws
  {
    let bench = try await bench(
      with: annotations, in: className, on: host.isEmpty ? "" : host + ".example")
    #expect(try bench.ownRoutes("deny").count == (isClosed ? 1 : 0))
  }

  @Test(
    "The requests of an Ingress that Traefik drops reach no other rule",
    arguments: [
      ("nginx", ["server-snippet": "deny all;"]),
      ("traefik", ["router.middlewares": "shop-auth@kubernetescrd"]),
      ("traefik", ["router.middlewares": "auth@file"]),
    ])
  func dropped(className: String, annotations: [String: String]) async throws {
    let bench = try await bench(with: annotations, in: className, on: "shop.example")
    #expect(try bench.ownRoutes("guard").isEmpty)
    try bench.api.put(Ingress("shop", hosts: ["shop.example"]))
    try await bench.wait(for: "the denial") { try bench.ownRoutes("guard").count == 1 }
  }

  @Test("A canary's longer rule does not lift its path above a protected one")
  func canary() {
    let rule = #"Host("a.io") && PathPrefix("/")"#
    let routes = [
      TraefikRoute(rule + #" && Header("X-Canary", "always")"#, on: "web", ["priority": 63]),
      TraefikRoute(rule, on: "web", ["priority": 31]),
    ]
    let shop = IngressPath(Ingress("shop", hosts: ["a.io"]).forNginx()).withPriority(among: routes)
    let admin = Ingress("admin", hosts: ["a.io"], path: "/admin").forNginx(["auth-type": "basic"])
    let ranking = RouteRanking([shop, IngressPath(admin, .guarded)])
    #expect(ranking.outrankedPaths.isEmpty)
    #expect(ranking.denials.first?.priority == 32)
  }

  @Test("A Secret of another namespace closes a site only while Traefik may not read it")
  func sharedSecret() async throws {
    let bench = try await bench(
      with: ["auth-type": "basic", "auth-secret": "sso/auth"], in: "nginx", on: "own.example")
    try bench.api.put(Secret(named: "auth", in: "sso"))
    try await bench.settle()
    #expect(try bench.ownRoutes("deny").count == 1)
    bench.host.state.settings["traefik.\(TraefikFlags.nginx)allowCrossNamespaceResources"] = "true"
    try await bench.wait(for: "the end of the denial") { try bench.ownRoutes("deny").isEmpty }
  }

  @Test("A rule that outranks several sites is named once")
  func oneCause() async throws {
    let bench = try ControllerBench(.ingressRanks)
    for name in ["a", "b", "c"] {
      try bench.api.put(
        Ingress(name, hosts: ["\(name).io"]).forNginx(["whitelist-source-range": "10.0.0.0/8"]))
    }
    try bench.api.put(Ingress("longhorn", hosts: [""], path: "/longhorn"))
    bench.start()
    try await bench.waitForAlert(with: "shop/longhorn competes with shop/a, shop/b and shop/c")
    #expect(bench.alerts.count == 1)
  }

  @Test(
    "What the standard provider passes over is named",
    arguments: ["rewrite-target", "router.tls.certresolver"])
  func ignored(annotation: String) async throws {
    let bench = try await bench(with: [annotation: "other"], in: "public", on: "own.example")
    try await bench.wait(for: "the alert") { bench.alerts.contains { $0.contains("shop/vault") } }
  }
}
