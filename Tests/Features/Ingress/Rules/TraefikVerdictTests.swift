import Basics
import FakeKubernetes
import FoundationEssentials
import Kubernetes
import Membership
import Platform
import Projections
import Testing

@testable import Rules

/// What a real Traefik has said about the Ingresses of these tests.
private struct Recording {
  static let versions = ["3.7.1", TraefikRoute.newestTestedVersion]

  var version = TraefikRoute.newestTestedVersion

  private func read(_ name: String) throws -> [UInt8] {
    let root = #filePath.split(separator: "/").dropLast(5).joined(separator: "/")
    let path = "/\(root)/Fixtures/traefik/\(version)/\(name)"
    return Array(try Data(contentsOf: URL(filePath: path)))
  }

  func routers() throws -> [JSONValue] {
    try JSON.decode([JSONValue].self, read("routers.json"))
  }

  func log() throws -> TraefikLog {
    var log = TraefikLog()
    for line in String(decoding: try read("errors.txt"), as: UTF8.self).split(separator: "\n") {
      log.add(line: line)
    }
    return log
  }

  /// Returns an Ingress with the name, the host and the path that it had there.
  static func site(_ name: String, path: String = "/", type: String = "Prefix") -> Ingress {
    Ingress(name, in: "default", hosts: ["\(name).example"], path: path, type: type)
  }

  static var admin: Ingress {
    var admin = Ingress("admin", in: "default", hosts: ["shop.example"], path: "/admin")
    admin[router: "middlewares"] = "default-admins@kubernetescrd"
    return admin
  }
}

extension ControllerBench {
  /// Gives the ingress an address and a ready pod, whose Traefik answers as in the recording.
  fileprivate static func withTraefik(
    _ ingresses: Ingress..., version: String = TraefikRoute.newestTestedVersion
  ) throws -> ControllerBench {
    let example = ControllerCase(
      controller: IngressRouteController(), request: "",
      prepare: { try $0.enableIngress() },
      isDone: { _ in true })
    let bench = try ControllerBench(example)
    bench.host.state.routes = try Recording(version: version).routers().map(TraefikRoute.init)
    bench.host.state.traefikLog = try Recording(version: version).log()
    try bench.addTraefik(version: version)
    try bench.api.put(
      Service(named: "web", in: "default"), with: #"{"spec": {"ports": [{"port": 80}]}}"#)
    for ingress in ingresses { try bench.api.put(ingress) }
    bench.start()
    return bench
  }
}

@Suite struct TraefikVerdictTests {
  @Test(
    "An Ingress that Traefik drops is named in Traefik's words, and one that it serves is not",
    arguments: [
      (Recording.admin, "secret 'default/admins' not found"),
      (Recording.site("port"), #"entryPoint "http" doesn't exist"#),
      (Recording.site("rank"), "Failed to parse annotations: strconv.ParseInt: parsing"),
      (Recording.site("snippet").forNginx(), "snippet annotations are not allowed"),
      (Recording.site("headers").forNginx(), "Cannot resolve custom-headers ConfigMap"),
      (Recording.site("office").forNginx(), "invalid CIDR address"),
    ], Recording.versions)
  func words(example: (Ingress, String), version: String) async throws {
    let (ingress, words) = example
    let bench = try ControllerBench.withTraefik(ingress, Recording.site("shop"), version: version)
    try await bench.waitForAlert(with: "\(ingress.fullName) is not served. Traefik says: ", words)
    #expect(!bench.alerts.contains { $0.contains("default/shop") })
  }

  @Test("A notice ends with Traefik's error, although the log still has that")
  func cured() async throws {
    let bench = try ControllerBench.withTraefik(Recording.site("headers").forNginx())
    try await bench.waitForAlert(with: "default/headers")
    bench.host.state.routes = try Recording().routers().map {
      TraefikRoute($0.merged(with: ["service": "default-web-80"]))
    }
    try await bench.wait(for: "its end") { !bench.alerts.contains { $0.contains("headers") } }
  }

  @Test(
    "A path without a route is named beside the paths that have one", arguments: Recording.versions)
  func inPart(version: String) async throws {
    var half = Recording.site("half")
    half.spec.rules += Recording.site("half", path: "/api").spec.rules
    let bench = try ControllerBench.withTraefik(half, version: version)
    try await bench.waitForAlert(with: "default/half is served only in part", "service not found")
  }

  @Test("A dropped route of an IngressRoute is named", arguments: Recording.versions)
  func otherRoute(version: String) async throws {
    let bench = try ControllerBench.withTraefik(version: version)
    try await bench.waitForAlert(with: "board.example", "default-none")
  }

  @Test("A dropped route with a middleware fails health")
  func health() async throws {
    let bench = try ControllerBench.withTraefik(Recording.admin, Recording.site("port"))
    try await bench.wait(for: "three alerts") { bench.alerts.count == 3 }
    let failing = bench.group.alerts.filter { $0.kind == Alert.kubernetes }
    #expect(failing.count == 2 && !failing.contains { $0.subject == "default/port" })
  }

  @Test("A line of a Secret that Traefik quotes is not passed on")
  func password() throws {
    let router = try #require(Recording().routers().first { $0["name"].text.contains("-secret-") })
    try #require(router["error"].elements.first?.text.contains("sesame") == true)
    #expect(TraefikRoute(router).errors == ["error parsing BasicUser: (a line of the Secret)"])
  }

  @Test("muster expects the priorities that Traefik gives", arguments: Recording.versions)
  func priorities(version: String) throws {
    let routes = try Recording(version: version).routers().map(TraefikRoute.init)
    let rewrite = Recording.site("rewrite", path: "/app")
      .forNginx(["rewrite-target": "/", "server-alias": "other.example"])
    let sites = [Recording.admin, Recording.site("office").forNginx(), rewrite]
    // The recording has strict prefixes.
    var setup = KubernetesSetup()
    setup.settings["traefik.providers.kubernetesingress.strictprefixmatching"] = .init(
      "true", at: 1)
    let context = PathContext(nginx: [], arguments: [], flags: TraefikFlags(in: setup))
    for site in sites {
      let provider: IngressProvider = site.className == "nginx" ? .nginx : .standard
      let path = IngressPath(
        site.hostPaths(for: provider)[0], of: site, provider, as: .open, context)
      #expect(routes.first { $0.ingress == site.fullName }?.priority == path.highest)
    }
  }

  @Test("All versions of Traefik give muster the same routes and errors")
  func versions() throws {
    let recordings = Recording.versions.map { Recording(version: $0) }
    let routes = try recordings.map { try $0.routers().map(TraefikRoute.init) }
    #expect(routes[0] == routes[1])
    #expect(routes[1].contains { $0.ingress == "default/shop" })
    #expect(try recordings[0].log() == recordings[1].log())
  }

  @Test("An answer in an unknown form is named with Traefik's version, and without a cause")
  func unknownForm() async throws {
    let bench = try ControllerBench.withTraefik(Recording.site("shop"))
    bench.host.state.routes = try Recording().routers().map {
      TraefikRoute($0.merged(with: ["observability": "other"]))
    }
    try await bench.waitForAlert(
      with: "traefik:v3.7.15 answers in a form that muster does not know")
    #expect(bench.alerts.count == 1 && !bench.alerts[0].contains("NetworkPolicy"))
  }

  @Test(
    "A negated condition is not one that a request must meet",
    arguments: [
      (#"PathPrefix("/") && !Host("a")"#, [], ["a"]),
      (#"!(Host("a") || Host("b")) && Host("c")"#, ["c"], ["a", "b"]),
      (#"!Header("x", "!(") && Host("a") && !(!Host("b"))"#, ["a", "b"], []),
      (#")) Host("!a") !"#, ["!a"], []),
    ] as [(String, [String], Set<String>)])
  func negation(rule: String, hosts: [String], excluded: Set<String>) {
    let route = TraefikRoute(JSONValue(fields: ["rule": .string(rule)]))
    #expect(route.arguments(of: "Host") == hosts && route.excludedHosts == excluded)
  }

  @Test("A Traefik that cannot be asked is named, and no Ingress is blamed for it")
  func silence() async throws {
    let bench = try ControllerBench.withTraefik(Recording.site("shop"))
    bench.host.state.routes = nil
    try await bench.waitForAlert(with: "muster cannot ask Traefik")
    #expect(bench.group.alerts.map(\.kind) == [Alert.ingress])
    try bench.api.put(Recording.admin)
    try await bench.wait(for: "a failing health, since a protection cannot be checked") {
      bench.group.alerts.map(\.kind) == [Alert.kubernetes]
    }
  }
}
