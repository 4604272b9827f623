import ControllerKit
import ControllerLoop
import FakeKubernetes
import KubernetesObjects
import Membership
import Platform
import Testing
import TraefikReports

@testable import IngressRules

extension ControllerBench {
  fileprivate var redirected: [String] {
    api[Ingress.self, "kube-system/muster-redirect"]?.spec.rules.map(\.host) ?? []
  }

  fileprivate func waitForRedirects(_ hosts: String...) async throws {
    try await wait(for: "redirects for \(hosts)") { redirected == hosts }
  }

  /// Has an Ingress without a path ask for `*.a.io`.
  fileprivate func addWildcard(above sites: [Ingress]) throws {
    host.state.settings["acme.dns"] = "exec"
    var wildcard = Ingress(named: "all", in: "kube-system")
    wildcard.spec.rules = [.init(host: "*.a.io", paths: [])]
    wildcard.spec.tls = [.init(hosts: ["*.a.io"], secretName: "all-tls")]
    for ingress in sites + [wildcard] { try api.put(ingress) }
  }
}

/// Each bench begins with the site shop.example, which gets a certificate.
@Suite struct RedirectTests {
  @Test("A site behind a proxy has no redirect, also while it does not answer")
  func proxy() async throws {
    let bench = try ControllerBench(.certificates)
    let check = Errand.ingress(.findProxy(host: "shop.example"))
    bench.host.state.results[check] = .success(.isProxied(true))
    bench.start()
    try await bench.waitForAlert(with: "a proxy")
    bench.host.state.results[check] = .success(.isProxied(nil))
    let count = bench.host.errands.value.count { $0 == check }
    try await bench.wait(for: "further checks") {
      bench.host.errands.value.count { $0 == check } > count + 1
    }
    #expect(!bench.api.writes.contains("create ingresses muster-redirect"))
    bench.host.state.results[check] = nil
    try await bench.waitForRedirects("shop.example")
    try await bench.wait(for: "the end of the notice") { bench.alerts.isEmpty }
  }

  @Test("A wildcard redirects the sites below it that have HTTPS, and do not refuse")
  func wildcard() async throws {
    let bench = try ControllerBench(.certificates)
    try bench.addWildcard(above: [
      Ingress("blog", hosts: ["blog.a.io"]),
      Ingress("plain", hosts: ["plain.a.io"]).with(["muster/redirect": "false"]),
      Ingress("printer", hosts: ["printer.a.io"]).with(["router.entrypoints": "web"]),
    ])
    bench.listIngressesAsRoutes(and: [
      TraefikRoute("Host(`gate.a.io`)", on: "web"),
      TraefikRoute("Host(`crd.a.io`)", on: "websecure"),
      TraefikRoute("Host(`no_name.a.io`)", on: "websecure"),
    ])
    bench.start()
    try await bench.waitForRedirects("blog.a.io", "crd.a.io", "shop.example")
  }

  @Test("An earlier release's redirect of a whole wildcard stays until it would end a site")
  func earlierWildcard() async throws {
    let bench = try ControllerBench(.certificates)
    try bench.addWildcard(above: [Ingress("blog", hosts: ["blog.a.io"])])
    bench.start()
    try await bench.waitForRedirects("blog.a.io", "shop.example")
    try bench.api.edit(Ingress.self, "kube-system/muster-redirect") {
      $0.spec.rules[0].host = "*.a.io"
    }
    try await bench.waitForRedirects("*.a.io", "blog.a.io", "shop.example")
    try bench.api.put(Ingress("printer", hosts: ["p.a.io"]).with(["router.entrypoints": "web"]))
    try await bench.waitForRedirects("blog.a.io", "shop.example")
  }

  @Test("A redirect stays while Traefik does not answer, and none begins")
  func silence() async throws {
    let bench = try ControllerBench(.certificates)
    bench.start()
    try await bench.waitForRedirects("shop.example")
    bench.host.state.currentRoutes = nil
    try bench.addWildcard(above: [Ingress("blog", hosts: ["blog.a.io"])])
    try await bench.wait(for: "the certificate") {
      bench.api[KeySecret.self, "kube-system/all-tls"] != nil
    }
    try await bench.settle()
    #expect(bench.redirected == ["shop.example"])
  }

  @Test(
    "In a new cluster, one Ingress keeps its host from the redirect", arguments: [true, false])
  func refusal(isNew: Bool) async throws {
    let bench = try ControllerBench(.certificates)
    if isNew { bench.makeIngressNew() }
    bench.start()
    try await bench.waitForRedirects("shop.example")
    try bench.api.put(
      Ingress("hook", hosts: ["shop.example"], path: "/hook").with(["muster/redirect": "false"]))
    try await bench.settle()
    #expect(bench.redirected == (isNew ? [] : ["shop.example"]))
  }

  @Test("A host with a path that only HTTP has loses its redirect, and is named")
  func plainPath() async throws {
    let bench = try ControllerBench(.certificates)
    bench.start()
    try await bench.waitForRedirects("shop.example")
    try bench.api.put(
      Ingress("hook", hosts: ["shop.example"], path: "/hook").with(["router.entrypoints": "web"]))
    try await bench.waitForAlert(with: "shop/shop has no redirect", "only HTTP", "/hook")
    try await bench.waitForRedirects()
  }

  @Test(
    "A route that only HTTP has counts for the hosts whose requests it can get",
    arguments: [
      ("Host(`a.io`)", "Host(`a.io`) && PathPrefix(`/`)", false),
      ("Host(`b.io`)", "Host(`a.io`) && PathPrefix(`/app`)", false),
      ("Host(`A.io`) && Path(`/x`)", "Host(`a.io`)", true),
      ("PathPrefix(`/x`)", "Host(`a.io`)", false),
      ("PathPrefix(`/x`)", "Host(`a.io`) && PathPrefix(`/app`)", true),
      (#"HostRegexp(`^[a-z0-9-\.]+\.io$`)"#, "Host(`a.io`) && PathPrefix(`/app`)", true),
      (#"HostRegexp(`^[a-z0-9-\.]+\.org$`)"#, "Host(`a.io`) && PathPrefix(`/app`)", false),
    ])
  func lostRoute(plain: String, secure: String, isLost: Bool) {
    let evidence = HTTPSEvidence([
      TraefikRoute(plain, on: "web"), TraefikRoute(secure, on: "websecure"),
    ])
    #expect((evidence.lostRoute(on: "a.io") != nil) == isLost)
  }

  @Test("With a trusted proxy, only a rule that asks for its header redirects")
  func trustedProxy() async throws {
    let bench = try ControllerBench(.certificates)
    try bench.api.put(ConfigMap.managed("muster-ingress", in: "kube-system"))
    bench.start()
    try await bench.waitForRedirects("shop.example")
    var files: [String] {
      Array((bench.api[ConfigMap.self, "kube-system/muster-ingress"]?.data ?? [:]).values)
    }
    let flag = "traefik.entryPoints.web.forwardedHeaders.trustedIPs"
    bench.host.state.settings[flag] = "10.0.0.50"
    try await bench.settle()
    #expect(bench.redirected == [])
    #expect(files.contains { $0.contains("(Host(`shop.example`)) && !HeaderRegexp") })
    bench.host.state.settings[flag] = nil
    try await bench.settle()
    #expect(bench.redirected == ["shop.example"] && files == [])
  }
}
