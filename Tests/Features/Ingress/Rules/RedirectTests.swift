import FakeKubernetes
import Kubernetes
import Membership
import Platform
import Projections
import Testing

@testable import Rules

private let asking = ["muster/redirect": "true"]

extension ControllerBench {
  /// The hosts of muster's redirects, and the paths of those that are not for a whole host.
  fileprivate func redirects() throws -> [String] {
    try api.objects(Ingress.all).filter { $0.isOwnRoute }
      .filter { $0[router: "middlewares"]?.hasPrefix("https@file") == true }
      .flatMap { route in
        route.spec.rules.map {
          $0.host + (route.priority == OwnRoutes.highPriority ? "" : $0.paths[0].path)
        }
      }.sorted()
  }

  fileprivate var files: [String: String] {
    api[ConfigMap.self, "kube-system/muster-ingress"]?.data ?? [:]
  }

  fileprivate static func withRedirects(_ ingresses: [Ingress], files: [String: String] = [:])
    throws -> ControllerBench
  {
    let bench = try ControllerBench(.ingressRoutes)
    var map = ConfigMap.managed("muster-ingress", in: "kube-system")
    map.data = files
    try bench.api.put(map)
    for ingress in ingresses { try bench.api.put(ingress) }
    return bench
  }
}

/// Returns the redirect as release 0.7.0 has stored it.
private func storedRedirect(_ hosts: String...) -> Ingress {
  OwnRoutes.route(
    "muster-redirect", for: "certificates", hosts: hosts, .init("/", to: OwnRoutes.noBackend),
    priority: OwnRoutes.highPriority
  ).with(["router.entrypoints": "web", "router.middlewares": "https@file"])
}

@Suite struct RedirectTests {
  @Test("A certificate brings no redirect")
  func notInferred() async throws {
    let bench = try ControllerBench(.certificates)
    bench.start()
    try await bench.wait(for: "the certificate") { ControllerCase.certificates.isDone(bench) }
    try await bench.settle()
    #expect(try bench.redirects() == [])
  }

  @Test("The annotation redirects its own paths, and keeps their protection for a trusted proxy")
  func ownPaths() async throws {
    let bench = try ControllerBench.withRedirects([
      Ingress("blog", hosts: ["b.io"], path: "/blog")
        .with(asking).with(["router.middlewares": "login@file"]),
      Ingress("hook", hosts: ["b.io"]),
    ])
    bench.start()
    try await bench.settle()
    #expect(try bench.redirects() == ["b.io/blog"])
    let route = try #require(try bench.ownRoutes("https").first)
    #expect(route[router: "middlewares"] == "https@file,login@file" && route.entryPoints == ["web"])
    try bench.api.edit(Ingress.self, "shop/blog") { $0 = $0.with(["muster/redirect": "false"]) }
    try await bench.wait(for: "its end") { try bench.redirects().isEmpty }
  }

  @Test("A rule without a path redirects its host; with a trusted proxy, by a rule in a file")
  func wholeHost() async throws {
    var gate = Ingress(named: "gate", in: "shop").with(asking)
    gate.spec.rules = [.init(host: "gate.io", paths: [])]
    let bench = try ControllerBench.withRedirects([gate])
    bench.start()
    try await bench.settle()
    #expect(try bench.redirects() == ["gate.io"] && bench.files.isEmpty)
    bench.host.state.settings["traefik.entryPoints.web.forwardedHeaders.trustedIPs"] = "10.0.0.50"
    try await bench.settle()
    #expect(try bench.redirects() == [])
    #expect(bench.files.values.contains { $0.contains("(Host(`gate.io`)) && !HeaderRegexp") })
  }

  @Test("The redirects of release 0.7.0 become annotations, once", arguments: [true, false])
  func inherited(isInFile: Bool) async throws {
    let sites = [
      Ingress("blog", hosts: ["b.io"]), Ingress("both", hosts: ["c.io", "proxied.io"]),
      Ingress("old", hosts: ["d.io"]).forNginx(), Ingress("plain", hosts: ["e.io"]),
    ]
    let file = ["muster-redirect.yaml": "rule: '(Host(`b.io`) || Host(`c.io`) || Host(`d.io`))'"]
    let bench = try ControllerBench.withRedirects(
      sites + (isInFile ? [] : [storedRedirect("b.io", "c.io", "d.io")]),
      files: isInFile ? file : [:])
    bench.start()
    try await bench.settle()
    // A leader of that release would delete the new routes.
    #expect(
      isInFile
        ? !bench.files.isEmpty : bench.api[Ingress.self, "kube-system/muster-redirect"] != nil)
    bench.host.state.members[0] = FakeHost.member(1, release: "0.8.0")
    try await bench.settle()
    let annotated = try bench.api.objects(Ingress.all).filter(\.asksForRedirect)
    #expect(annotated.map(\.fullName).sorted() == ["kube-system/redirects", "shop/blog"])
    #expect(try bench.redirects() == ["b.io/", "c.io", "d.io"] && bench.files.isEmpty)

    try bench.api.edit(Ingress.self, "shop/blog") { $0.metadata.annotations = [:] }
    bench.api.remove(Ingress.self, "kube-system/redirects")
    try await bench.settle()
    #expect(try bench.redirects() == [])
  }

  @Test("An inherited redirect stays while Kubernetes refuses the annotation")
  func refusedAnnotation() async throws {
    let bench = try ControllerBench.withRedirects([
      Ingress("blog", hosts: ["b.io"]), storedRedirect("b.io"),
    ])
    bench.api.set(.refuse("a policy says no"), for: "update ingresses blog")
    bench.start()
    try await bench.waitForAlert(with: "a policy says no")
    #expect(try bench.redirects() == ["b.io"])
  }

  @Test("The annotation is named where the class nginx does otherwise")
  func nginx() async throws {
    var site = Ingress("blog", hosts: ["b.io"]).forNginx(["muster/redirect": "false"])
    site.spec.tls = [.init(hosts: [], secretName: "blog-tls")]
    let bench = try ControllerBench.withRedirects([site])
    bench.start()
    try await bench.waitForAlert(with: "shop/blog", "muster/redirect")
    #expect(bench.group.alerts.map { $0.fix.contains("/ssl-redirect=false") } == [true])
  }
}
