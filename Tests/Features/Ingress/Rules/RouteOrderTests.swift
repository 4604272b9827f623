import Basics
import Membership
import Raft
import Testing

@testable import Rules

private let password = ["router.middlewares": "shop-password@kubernetescrd"]

private func site(_ path: String, _ type: String = "Prefix", on host: String = "a.io") -> Ingress {
  Ingress("\(host) \(type) \(path)", hosts: [host], path: path, type: type)
}

private func ingressRoute(
  _ match: String, isProtected: Bool, syntax: String = "", spec: JSONValue = [:]
) -> [IngressRouteRule] {
  var object = Manifest<Kinds.IngressRoute>(named: "board", in: "shop")
  let middlewares: JSONValue = isProtected ? [["name": "password"]] : []
  let route: JSONValue = [
    "match": .string(match), "middlewares": middlewares, "syntax": .string(syntax),
  ]
  object.body = ["spec": spec.merged(with: ["routes": [route]])]
  return IngressRouteRule.all(in: [object], TraefikFlags(in: KubernetesSetup()))
}

/// The order of some Ingresses, each with one path.
struct Arrangement {
  let paths: [IngressPath]
  let order: RouteOrder

  init(
    _ ingresses: [Ingress], beside rules: [IngressRouteRule] = [],
    and matches: [HTTPRouteMatch] = [], arguments: [[String]] = []
  ) {
    let context = PathContext(
      nginx: ingresses.filter { $0.className == "nginx" }, arguments: arguments,
      flags: TraefikFlags(in: KubernetesSetup()))
    paths = ingresses.filter(\.hasOwnNginxRoutes).flatMap { ingress -> [IngressPath] in
      let provider: IngressProvider = ingress.className == "nginx" ? .nginx : .standard
      let path = IngressPath(
        ingress.hostPaths(for: provider)[0], of: ingress, provider,
        as: IngressProtection.protects(ingress, with: provider) ? .protected : .open, context)
      return [path, ingress.asksForRedirect ? path.redirect : nil, path.plainPart]
        .compactMap(\.self)
    }
    let parts =
      rules.flatMap { $0.plainParts(context) } + HTTPRouteMatch.plainParts(of: matches, context)
    order = RouteOrder(paths + parts, beside: rules, and: matches)
  }

  /// The additions from the lowest to the highest, like `copy /admin`.
  var additions: [String] {
    order.additions.sorted { $0.priority < $1.priority }.map {
      "\("\($0.kind)".prefix { $0 != "(" }) \($0.path.path.path)"
    }
  }

  /// The routes of its keepers.
  var keepers: [JSONValue] {
    order.additions.flatMap { addition -> [JSONValue] in
      guard case .keeper(let rule, let extent) = addition.kind else { return [] }
      let keeper = rule.keeper(for: addition.path, extent, priority: addition.priority)
      return keeper.body["spec"]["routes"].elements
    }
  }

  /// Returns the priorities of the route that gets the requests of a path.
  func priorities(of path: IngressPath) -> ClosedRange<Int> {
    for addition in order.additions where addition.path.identity == path.identity {
      guard case .copy = addition.kind else { continue }
      return addition.priority...max(path.highest, path.highestOfCopy(at: addition.priority))
    }
    return path.lowest...path.highest
  }

  func denial(of path: IngressPath) -> Int? {
    order.additions.first { addition in
      if case .denial = addition.kind { addition.path.identity == path.identity } else { false }
    }?.priority
  }
}

/// `test_ingress_laws` tries the same rules on the real Traefik.
@Suite struct RouteOrderTests {
  @Test(
    "A protected path and its denial stand above all less specific paths, in either class",
    arguments: 1...40)
  func order(seed: Int) throws {
    var random = SplitMix64(seed: UInt64(seed))
    // Both lists end with what is most specific, and all of it matches a.io/a/b/c.
    let places = [("/", "Prefix"), ("/a/", "Prefix"), ("/a/b", "Prefix"), ("/a/b/c", "Exact")]
    var ingresses: [Ingress] = []
    for host in ["", "*.io", "a.io"] {
      for (path, type) in places where Bool.random(using: &random) {
        let isNginx = !host.isEmpty && Bool.random(using: &random)
        let key = isNginx ? "auth-url" : "router.middlewares"
        let ingress = site(path, type, on: host)
          .with(Bool.random(using: &random) ? [key: "\(ingresses.count)"] : [:])
        ingresses.append(isNginx ? ingress.forNginx() : ingress)
      }
    }
    let arranged = Arrangement(ingresses.shuffled(using: &random))
    let paths = ingresses.flatMap { ingress in arranged.paths.filter { $0.ingress == ingress } }
    for (index, path) in paths.enumerated() {
      let own = arranged.priorities(of: path).lowerBound
      for lower in paths[..<index] {
        let top = arranged.priorities(of: lower).upperBound
        if path.role == .protected {
          let denial = try #require(arranged.denial(of: path))
          #expect(top < denial && denial < own)
        } else if lower.host == path.host {
          #expect(top < own)
        }
      }
    }
  }

  @Test("Paths that Traefik orders rightly get no copy")
  func nothingNeeded() {
    let sites = [site("/"), site("/api"), site("/api/admin").with(password), site("/", on: "")]
    #expect(Arrangement(sites).additions == ["denial /api/admin"])
  }

  @Test("An open site leaves a rule for any host alone, and a protected one does not")
  func anyHost() {
    let grafana = site("/grafana-dashboards", on: "")
    #expect(Arrangement([site("/"), grafana]).additions == [])
    #expect(Arrangement([site("/").with(password), grafana]).additions == ["denial /", "copy /"])
  }

  @Test("An open prefix keeps only its own segments from a protected site")
  func loosePrefix() throws {
    let arranged = Arrangement([site("/").with(password), site("/pub")])
    #expect(arranged.additions == ["denial /", "copy /", "copy /pub"])
    let copy = arranged.paths[1].copy(priority: 1)
    #expect(copy.spec.rules[0].paths[0].path == "/{0}^/pub(/|$)")
    #expect(copy[router: "pathmatcher"] == "PathRegexp")
  }

  @Test("A protected prefix that ends in a slash also gets the path without it")
  func trailingSlash() {
    #expect(Arrangement([site("/"), site("/admin/").with(password)]).additions.count == 2)
  }

  @Test("While some pods have strict prefixes, the order holds for both kinds")
  func strictPods() {
    let sites = [site("/api"), site("/api/administration", "Exact").with(password)]
    let strict = ["--providers.kubernetesingress.strictprefixmatching=true"]
    #expect(Arrangement(sites).additions.count == 1)
    #expect(Arrangement(sites, arguments: [strict, []]).additions.count == 2)
  }

  @Test("A protected path of the class nginx rises above a canary, by an alias")
  func canary() throws {
    let admin = site("/admin").forNginx(["auth-type": "basic"])
    let canary = site("/").forNginx(["canary": "true", "canary-by-header": "X-Canary"])
    let arranged = Arrangement([site("/").forNginx(), admin, canary])
    let priority = arranged.priorities(of: arranged.paths[1]).lowerBound
    #expect(
      priority > #"(Host("a.io") && PathPrefix("/")) && (Header("X-Canary", "always"))"#.count)
    let copy = arranged.paths[1].copy(priority: priority)
    let alias = try #require(copy[nginx: "server-alias"])
    let rule = #"(Host("a.io") || Host("\#(alias)")) && (Path("/admin") || PathPrefix("/admin/"))"#
    #expect(rule.count == priority && copy[nginx: "auth-type"] == "basic")
  }

  @Test("A protected path that can have no copy is named, and denied")
  func noCopy() {
    let admin = site("/admin", "Exact", on: "").forNginx(["auth-type": "basic"])
    let arranged = Arrangement([site("/", on: ""), admin])
    #expect(arranged.order.outranked.map(\.winner.path.path) == ["/"])
    #expect(arranged.denial(of: arranged.paths[1]) == arranged.paths[0].highest + 1)
  }

  @Test("A prefix that can have no copy is denied, unless it loses only a longer path")
  func lostPrefix() {
    let admin = site("/admin", on: "").forNginx(["auth-type": "basic"])
    let lost = Arrangement([site("/", on: "").with(["router.priority": "100"]), admin])
    #expect(lost.denial(of: lost.paths[1]) == 101)
    let vault = site("/").forNginx(["auth-type": "basic"])
    let part = Arrangement([site("/docs", on: "").with(["router.priority": "900000"]), vault])
    #expect(part.denial(of: part.paths[1]) == part.paths[1].lowest - 1)
  }

  @Test(
    "Plain HTTP for a path that is protected only for HTTPS reaches no less specific route",
    arguments: [["router.tls": "true"], ["router.entrypoints": "websecure"]])
  func plainHTTP(onlySecure: [String: String]) throws {
    let admin = site("/admin").with(password).with(onlySecure)
    func redirects(_ others: [Ingress], _ rules: [IngressRouteRule] = []) -> [Bool] {
      Arrangement(others + [admin], beside: rules).order.additions.compactMap {
        if case .plain(let redirects) = $0.kind { redirects } else { nil }
      }
    }
    let web = ["router.entrypoints": "web"]
    #expect(redirects([]) == [] && redirects([site("/admin").with(web)]) == [])
    #expect(redirects([site("/").with(web).with(password)]) == [])
    #expect(redirects([site("/")]) == [false] && redirects([site("/", on: "")]) == [false])
    #expect(redirects([], ingressRoute("Host(`a.io`)", isProtected: false)) == [false])
    #expect(redirects([site("/").with(["muster/redirect": "true"])]) == [true])
    #expect(redirects([site("/").with(["router.middlewares": "https@file"])]) == [true])

    let arranged = Arrangement([site("/"), admin, site("/admin/", "Exact").with(web)])
    let plain = try #require(arranged.order.additions.first { $0.path.role == .plain })
    #expect(plain.priority > arranged.paths[0].highest)
    #expect(arranged.priorities(of: arranged.paths[3]).lowerBound > plain.priority)
    let route = plain.path.plainAnswer(priority: plain.priority, redirects: false, aliases: [])
    #expect(route.entryPoints == ["web"] && !route.asksForTLS)
    #expect(route[router: "middlewares"] == "deny@file")
  }

  @Test(
    "Plain HTTP for an IngressRoute that is protected only for HTTPS reaches no wider route",
    arguments: [["entryPoints": ["websecure"]], ["tls": [:]]] as [JSONValue])
  func plainRule(onlySecure: JSONValue) throws {
    func rule(_ match: String) -> [IngressRouteRule] {
      ingressRoute(match, isProtected: true, spec: onlySecure)
    }
    func closed(_ others: [Ingress], _ rules: [IngressRouteRule]) -> [String] {
      Arrangement(others, beside: rules).order.additions.filter { $0.path.role == .plain }.flatMap {
        guard case .plain = $0.kind else { return [String]() }
        let route = $0.path.plainAnswer(priority: $0.priority, redirects: false, aliases: [])
        return route.hostPaths(for: .standard).map { $0.host + $0.path.path }
      }
    }
    let admin = rule("Host(`a.io`) && PathPrefix(`/admin`)")
    let open = ingressRoute("Host(`a.io`)", isProtected: false)
    #expect(closed([site("/")], admin) == ["a.io/admin"])
    #expect(closed([], admin + open) == ["a.io/admin"])
    #expect(closed([], admin) == [] && closed([site("/admin")], admin) == [])
    #expect(closed([], rule("Host(`a.io`) && PathPrefix(`/`)") + open) == [])

    let any = [site("/", on: "")]
    #expect(closed(any, rule("Host(`a.io`) || Host(`b.io`)")) == ["a.io/", "b.io/"])
    #expect(closed(any, rule("(Host(`a.io`) || Host(`b.io`)) && Path(`/in`)")).count == 2)
    for match in ["Host(`a.io`) || Host(`b.io`) && Path(`/in`)", "Host(`a.io`) && !Path(`/in`)"] {
      #expect(closed(any, rule(match)) == [])
    }
  }

  @Test("A closed port 80 takes no request from a more specific IngressRoute")
  func plainKeeper() {
    let vault = site("/").with(password).with(["router.tls": "true"])
    let docs = site("/docs", on: "").with(["router.entrypoints": "web", "router.priority": "100"])
    let hooks = ingressRoute(
      "Host(`a.io`) && PathPrefix(`/hooks`)", isProtected: false, spec: ["entryPoints": ["web"]])
    let additions = Arrangement([vault, docs], beside: hooks).additions
    #expect(additions == ["denial /", "plain /", "keeper /"])
  }

  @Test("With the class nginx, client certificates close the path's own route for plain HTTP")
  func plainNginx() {
    let arranged = Arrangement([site("/").forNginx(["auth-tls-secret": "shop/clients"])])
    #expect(arranged.additions == ["denial /", "plain /"])
    #expect(arranged.order.additions.last?.priority == arranged.paths[0].highest + 1)
  }

  @Test("A protected path is denied on an alias where a less specific path would get it")
  func alias() throws {
    let shop = site("/").forNginx(["server-alias": "www.a.io"])
    let admin = site("/admin").forNginx(["auth-type": "basic"])
    let arranged = Arrangement([shop, admin])
    let denial = try #require(arranged.order.additions.first)
    let hosts: [String] = if case .aliases(let hosts) = denial.kind { hosts } else { [] }
    #expect(hosts == ["www.a.io"] && denial.priority == arranged.paths[0].highest + 1)
    for others in [[admin.with(["server-alias": "www.a.io"])], [admin, site("/", on: "www.a.io")]] {
      #expect(!Arrangement([shop] + others).additions.contains("aliases /admin"))
    }
  }

  @Test(
    "A protected IngressRoute keeps its requests from an open path that is no more specific",
    arguments: [
      ("Host(`a.io`) && Path(`/in`)", "/", "a.io", true), ("Host(`a.io`)", "/", "a.io", true),
      ("Host(`a.io`)", "/grafana", "", true), ("Host(`a.io`)", "/docs/", "a.io", false),
      ("Path(`/in`)", "/", "a.io", false), ("Host(`b.io`)", "/", "a.io", false),
    ])
  func protectedRule(match: String, path: String, host: String, isKept: Bool) {
    let open = site(path, on: host)
    let arranged = Arrangement([open], beside: ingressRoute(match, isProtected: true))
    #expect(arranged.order.additions.contains { $0.priority > arranged.paths[0].highest } == isKept)
    #expect(Arrangement([open], beside: ingressRoute(match, isProtected: false)).additions == [])
  }

  @Test(
    "An IngressRoute that a copy passes keeps its requests, unless it is an open prefix above",
    arguments: [
      ("Host(`a.io`) && PathPrefix(`/`)", true, true),
      ("Host(`a.io`) && PathPrefix(`/`)", false, false),
      ("Host(`*.io`) && PathPrefix(`/`)", false, false),
      ("Host(`a.io`) && Path(`/in`)", false, false),
      ("Host(`a.io`) && Method(`DELETE`)", false, true),
      ("Host(`b.io`) && PathPrefix(`/`)", true, false), ("Host(`a.io`)", true, false),
    ])
  func keeper(match: String, isProtected: Bool, isKept: Bool) {
    let arranged = Arrangement(
      [site("/"), site("/in", "Exact").with(password)],
      beside: ingressRoute(match, isProtected: isProtected))
    #expect(
      arranged.additions.filter { $0 != "keeper /" }
        == ["denial /in", "copy /in"] + (isKept ? ["keeper /in"] : []))
  }

  @Test(
    "A keeper has its route's syntax and middlewares, and matches only the requests of the copy",
    arguments: [
      ("Host(`a.io`) && PathPrefix(`/`)", "", #"^a\\.io$"#),
      ("Host(`b.io`,`a.io`)&&Path(`/in`)", "v2", "a.io"),
    ])
  func keeperObject(match: String, syntax: String, host: String) throws {
    let rules = ingressRoute(match, isProtected: true, syntax: syntax)
    let arranged = Arrangement([site("/"), site("/in", "Exact").with(password)], beside: rules)
    let route = try #require(arranged.keepers.last)
    #expect(route["match"].text == #"(\#(match)) && Path("/in") && HostRegexp("\#(host)")"#)
    #expect(route["middlewares"] == [["name": "password"]] && route["syntax"].text == syntax)
    #expect(route["priority"] == arranged.order.additions.last.map { .number($0.priority) })
  }

  @Test("A prefix takes only its own segments from a protected IngressRoute that is next in line")
  func overreach() {
    let rules = ingressRoute("Host(`a.io`)", isProtected: true)
    let arranged = Arrangement([site("/api"), site("/api-v", "Exact")], beside: rules)
    #expect(arranged.additions == ["keeper /api", "copy /api-v"])
    #expect(
      arranged.keepers.first?["match"].text
        == #"(Host(`a.io`)) && PathPrefix("/api") && !(Path("/api") || PathPrefix("/api/")) && "#
        + #"HostRegexp("^a\\.io$")"#)
    let both = Arrangement([site("/"), site("/api")], beside: rules)
    #expect(both.additions == ["keeper /", "keeper /api"])
    #expect(Arrangement([site("/api/")], beside: rules).additions == [])
    let open = ingressRoute("Host(`a.io`)", isProtected: false)
    #expect(Arrangement([site("/api")], beside: open).additions == [])
  }

  @Test("An open IngressRoute that yields to a path does so with its keepers, too")
  func yieldingKeeper() throws {
    let own = site("/").with(["router.middlewares": "own@file", "router.priority": "5"])
    let rival = site("/", on: "").with(["router.priority": "100"])
    let arranged = Arrangement(
      [own, rival, site("/g", on: "").with(password)],
      beside: ingressRoute("PathPrefix(`/grafana`)", isProtected: false))
    #expect(arranged.additions == ["denial /g", "copy /g", "keeper /g", "denial /", "copy /"])
  }

  @Test("An open IngressRoute that has lost to an alias gets no keeper")
  func lostToAlias() {
    let vault = site("/").forNginx(["auth-type": "basic", "server-alias": "www.example.org"])
    let rival = site("/", on: "").with(["router.priority": "100"])
    let rules = ingressRoute("Host(`a.io`) && PathPrefix(`/api`)", isProtected: false)
    #expect(Arrangement([vault, rival], beside: rules).additions == ["denial /", "copy /"])
  }

  @Test("A redirect takes no request from another Ingress")
  func redirect() {
    let asking = site("/").with(["muster/redirect": "true"])
    #expect(Arrangement([asking, site("/hooks")]).additions == ["redirect /"])
    #expect(Arrangement([asking, site("/a")]).additions == ["redirect /", "copy /a"])
    var lan = site("/").with(["router.entrypoints": "web"])
    lan.metadata.name = "lan"
    let secure = asking.with(["router.entrypoints": "websecure"])
    #expect(Arrangement([secure, lan]).additions == ["redirect /", "copy /"])
  }

  @Test("A longer rule than muster expects counts, unless it leaves the host out")
  func listedPriority() {
    let paths = Arrangement([site("/", on: "").forNginx(), site("/").with(password)]).paths
    for (excluded, count) in [("b.io", 2), ("a.io", 1)] {
      var fallback = paths[0]
      let rule = #"PathPrefix("/") && !Host("\#(excluded)")"#
      fallback.adopt([TraefikRoute(rule, on: "web", ["priority": 90])])
      #expect(RouteOrder([fallback, paths[1]], beside: []).additions.count == count)
    }
  }
}
