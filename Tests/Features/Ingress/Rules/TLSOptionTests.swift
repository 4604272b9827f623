import Basics
import FakeKubernetes
import Testing

@testable import Rules

private let options = ["router.tls.options": "shop-family@kubernetescrd"]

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
}
