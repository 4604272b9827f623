import Basics
import FakeKubernetes
import Kubernetes
import Projections
import Testing

@testable import Rules

private let options = ["router.tls.options": "shop-family@kubernetescrd"]
private let conflict: JSONValue =
  "router's TLSOptions configuration is conflicting, default TLS options will be used instead"

/// Returns a route by HTTPS of the class `nginx`. From version 3.7.18 on, Traefik names its options
/// after its host.
private func route(on host: String, of ingress: Ingress, options: String, _ fields: JSONValue = [:])
  -> TraefikRoute
{
  let router: JSONValue = [
    "name": "site-tls@kubernetesingressnginx", "tls": ["options": .string(options)],
  ]
  return TraefikRoute(
    "Host(`\(host)`) && PathPrefix(`/`)", on: "websecure", of: ingress, router.merged(with: fields))
}

extension ControllerBench {
  /// Has Traefik list some routes in place of the usual ones of some Ingresses. It also lists a
  /// dropped route, whose notice shows that muster has read the list.
  fileprivate static func listing(_ routes: [TraefikRoute], of ingresses: [Ingress]) throws
    -> ControllerBench
  {
    let bench = try ControllerBench(.ingressRoutes)
    let marker = Ingress("marker", hosts: ["marker.example"])
    let dropped = TraefikRoute(
      "Host(`marker.example`)", on: "web", of: marker, ["status": "disabled"])
    for ingress in ingresses + [marker] { try bench.api.put(ingress) }
    try bench.addTraefik()
    bench.listIngressesAsRoutes()
    let usual = try #require(bench.host.state.currentRoutes)
    let replaced = Set((ingresses + [marker]).map(\.fullName))
    bench.host.state.currentRoutes = {
      try usual().filter { !replaced.contains($0.ingress ?? "") } + routes + [dropped]
    }
    return bench
  }

  fileprivate func waitForReading() async throws {
    start()
    try await waitForAlert(with: "shop/marker")
    try await settle()
  }
}

/// `test_ingress_reasons` tries the same on the real Traefik.
@Suite("Hosts with client certificates") struct TLSOptionTests {
  @Test("Options that Traefik lacks close their site, by a denial without them")
  func missing() async throws {
    let bench = try ControllerBench(.ingressRoutes)
    let vault = Ingress("vault", hosts: ["b.io"]).with(options)
    try bench.api.put(vault)
    try bench.addTraefik()
    bench.listIngressesAsRoutes()
    let listed = try #require(bench.host.state.currentRoutes)
    let dropped = TraefikRoute(
      "Host(`b.io`) && PathPrefix(`/`)", on: "websecure", of: vault,
      ["status": "disabled", "error": ["building router handler: unknown TLS options: family"]])
    bench.host.state.currentRoutes = {
      try listed().filter { $0.ingress != "shop/vault" } + [dropped]
    }
    bench.start()
    try await bench.waitForAlert(with: "shop/vault", "unknown TLS options")
    #expect(try bench.ownRoutes("deny").map { $0[router: "tls.options"] } == [nil])
    bench.host.state.currentRoutes = listed
    try await bench.wait(for: "its end") { try bench.ownRoutes("deny").isEmpty }
  }

  @Test(
    "A wildcard is closed only on the hosts whose own routes ask for no certificate",
    arguments: [true, false])
  func wildcard(isNginx: Bool) async throws {
    let bench = try ControllerBench(.ingressRoutes)
    let all = Ingress("all", hosts: ["*.b.io"])
    try bench.api.put(
      isNginx
        ? all.forNginx(["auth-tls-secret": "shop/clients", "server-alias": "c.io"])
        : all.with(options))
    try bench.api.put(Ingress("open", hosts: ["open.b.io"], path: "/docs/"))
    try bench.api.put(Ingress("same", hosts: ["same.b.io"]).with(options))
    bench.start()
    try await bench.settle()
    let denials = try bench.ownRoutes("deny")
    #expect(denials.flatMap(\.spec.rules).map(\.host) == ["open.b.io"])
    #expect(denials.map(\.entryPoints) == [["websecure"]])
    #expect(denials.map { $0[router: "tls.options"] } == [nil])
  }

  @Test(
    "cert-manager's solver is served by a copy, which leaves a host's options alone",
    arguments: [("b.io", ["web"]), ("c.io", ["web", "websecure"])])
  func solver(host: String, entryPoints: [String]) async throws {
    let bench = try ControllerBench(.ingressRoutes)
    var solver = Ingress("solver", hosts: [host], path: "/.well-known/acme-challenge/x")
    solver.metadata.labels["acme.cert-manager.io/http01-solver"] = "true"
    try bench.api.put(solver)
    try bench.api.put(Ingress("vault", hosts: ["b.io"]).with(options))
    bench.start()
    try await bench.settle()
    let copies = try bench.ownRoutes("solver")
    #expect(copies.map(\.spec.rules) == [solver.spec.rules])
    #expect(copies.map(\.entryPoints) == [entryPoints] && !copies.contains(where: \.isSolver))
    bench.api.remove(Ingress.self, "shop/solver")
    try await bench.wait(for: "its end") { try bench.ownRoutes("solver").isEmpty }
  }

  @Test(
    "During an order, the challenge has a route by HTTPS with the options of its host",
    arguments: [
      ("b.io", ["b.io"], ["b.io@kubernetesingressnginx"]),
      ("*.io", ["*.io"], ["*.io@kubernetesingressnginx"]),
      ("b.io", ["shop-family@kubernetescrd"], ["shop-family@kubernetescrd"]),
      ("b.io", ["default"], []), ("b.io", ["b.io", "default"], []), ("c.io", ["c.io"], []),
    ] as [(String, [String], [String])])
  func challenge(host: String, listed: [String], expected: [String]) async throws {
    let site = Ingress("site", hosts: [host]).forNginx()
    let bench = try ControllerBench.listing(
      listed.map { route(on: host, of: site, options: $0) }, of: [site])
    for ingress in ChallengeRoute.ingresses(for: ["b.io"]) { try bench.api.put(ingress) }
    try await bench.waitForReading()
    func routes() throws -> [Ingress] {
      try bench.ownRoutes("acme").filter { $0[router: "tls.options"] != nil }
    }
    #expect(try routes().compactMap { $0[router: "tls.options"] } == expected)
    for added in try routes() {
      #expect(added.spec.rules.map(\.host) == ["b.io"] && added.entryPoints == ["websecure"])
    }
    bench.api.remove(Ingress.self, "kube-system/muster-acme")
    try await bench.wait(for: "its end") { try routes().isEmpty }
  }

  @Test(
    "A challenge takes no options that its host may not have",
    arguments: ["its own route is not listed yet", "its wildcard has a conflict"])
  func doubtfulOptions(reason: String) async throws {
    let hasConflict = reason.hasSuffix("conflict")
    let all = Ingress("all", hosts: ["*.io"]).forNginx()
    let vault = Ingress("vault", hosts: ["b.io"]).with(options)
    let listed = route(
      on: "*.io", of: all, options: "*.io", hasConflict ? ["error": [conflict]] : [:])
    let bench = try ControllerBench.listing([listed], of: hasConflict ? [all] : [all, vault])
    for ingress in ChallengeRoute.ingresses(for: ["b.io"]) { try bench.api.put(ingress) }
    try await bench.waitForReading()
    #expect(try bench.ownRoutes("acme").allSatisfy { $0[router: "tls.options"] == nil })
  }

  @Test("No denial takes the options from a host whose route Traefik cannot build")
  func unbuiltRoute() async throws {
    let vault = Ingress("vault", hosts: ["b.io"]).forNginx(["auth-tls-secret": "shop/clients"])
    let listed = route(on: "b.io", of: vault, options: "b.io", ["service": "unavailable-service"])
    let bench = try ControllerBench.listing([listed], of: [vault])
    try await bench.waitForReading()
    #expect(try bench.ownRoutes("deny").isEmpty)
  }

  @Test(
    "Options with the name of their host are no proof of client certificates",
    arguments: [true, false])
  func optionsOfHost(asksForCertificates: Bool) async throws {
    let vault = Ingress("vault", hosts: ["b.io"]).forNginx(["auth-tls-secret": "shop/clients"])
    let middleware: JSONValue =
      asksForCertificates ? "vault-tls-pass-certificate-to-upstream" : "vault-tls-retry"
    let listed = route(on: "b.io", of: vault, options: "b.io", ["middlewares": [middleware]])
    let bench = try ControllerBench.listing([listed], of: [vault])
    try await bench.waitForReading()
    #expect(try bench.ownRoutes("deny").isEmpty == asksForCertificates)
    #expect(bench.alerts.contains { $0.contains("shop/vault") } == !asksForCertificates)
  }

  @Test("The default TLS options are no problem of an Ingress that has asked for no others")
  func harmlessConflict() async throws {
    let office = Ingress("office", hosts: ["b.io"]).forNginx(["auth-url": "http://login"])
    let listed = route(on: "b.io", of: office, options: "b.io", ["error": [conflict]])
    let bench = try ControllerBench.listing([listed], of: [office])
    try await bench.waitForReading()
    #expect(!bench.alerts.contains { $0.contains("shop/office") })
  }

  @Test("An IngressRoute that has lost its TLS options fails health")
  func openIngressRoute() async throws {
    func listed(_ name: String, options: JSONValue) -> TraefikRoute {
      TraefikRoute(
        "Host(`b.io`) && PathPrefix(`/\(name)`)", on: "websecure",
        [
          "name": .string("shop-\(name)@kubernetescrd"), "tls": ["options": options],
          "error": [conflict],
        ])
    }
    let routes = [listed("vault", options: "shop-family"), listed("open", options: "default")]
    let bench = try ControllerBench.listing(routes, of: [])
    bench.start()
    try await bench.waitForAlert(with: "shop-vault", "is served without its client certificates")
    let failing = bench.group.alerts.filter { $0.kind == Alert.kubernetes }
    #expect(failing.map(\.subject) == ["shop-vault@kubernetescrd"])
  }
}
