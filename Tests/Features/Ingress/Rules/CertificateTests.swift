import Basics
import FakeKubernetes
import Fakes
import Kubernetes
import Membership
import Platform
import Projections
import Raft
import Testing

@testable import Rules

private let day = Duration.seconds(86_400)

extension ControllerBench {
  fileprivate func addSite(_ name: String, in namespace: String = "shop", hosts: [String]) throws {
    var ingress = Ingress(name, in: namespace, hosts: hosts)
    ingress.spec.tls = [.init(hosts: hosts, secretName: "\(name)-tls")]
    try api.put(ingress)
  }

  /// Its certificates last 90 days.
  fileprivate func setCA(refusing bad: String) {
    host.state.ca = { [api] order in
      guard !order.names.contains(bad) else {
        var outcome = OrderOutcome(.failure, problem: "no such host")
        outcome.blamed = [bad]
        return outcome
      }
      let old = api[KeySecret.self, "\(order.namespace)/\(order.secret)"]
      if let new = order.filled(
        old, with: ["tls.crt": "\(order.time.seconds)"], valid: order.time...order.time + day * 90)
      {
        try api.put(new)
      }
      return OrderOutcome(.certificate)
    }
  }

  var orders: [CertificateOrder] {
    host.asked(IngressErrand.self).compactMap {
      if case .orderCertificate(let order) = $0 { order } else { nil }
    }
  }

  fileprivate func certified(_ secret: String) -> [String]? {
    api[KeySecret.self, secret].flatMap(DeliveredCertificate.init)?.names
  }

  fileprivate func pass(days: Int64) async throws {
    clock.setWall(to: clock.wall + day * days)
    clock.advance(by: day * days)
    try await settle()
  }
}

extension ControllerCase {
  static let certificates = ControllerCase(
    controller: CertificateController(), request: "create services muster-acme",
    prepare: { bench in
      try bench.enableIngress()
      bench.host.state.settings["acme.email"] = "me@example.org"
      bench.setCA(refusing: "bad.example")
      try bench.addSite("shop", hosts: ["shop.example"])
    },
    isDone: {
      $0.api[Service.self, "kube-system/muster-acme"] != nil && $0.certified("shop/shop-tls") != nil
    },
    isRestDone: { $0.certified("shop/shop-tls") != nil })
}

@Suite struct SiteCertificateTests {
  private func certifiedShop() async throws -> ControllerBench {
    let bench = try ControllerBench(.certificates)
    bench.start()
    try await bench.wait(for: "the certificate") { ControllerCase.certificates.isDone(bench) }
    try await bench.settle()
    return bench
  }

  @Test("It renews with a third of the time left, and raises the alarm weeks before the end")
  func renewal() async throws {
    let bench = try await certifiedShop()
    try await bench.pass(days: 59)
    #expect(bench.orders.count == 1)
    bench.setCA(refusing: "shop.example")
    try await bench.pass(days: 2)
    try await bench.wait(for: "the reason") {
      bench.alerts.contains { $0.hasSuffix("no such host") }
    }
    #expect(!bench.alerts.contains { $0.hasSuffix("is not renewed") })
    try await bench.pass(days: 15)
    #expect(bench.alerts.contains { $0.hasSuffix("is not renewed") })
    bench.setCA(refusing: "")
    try await bench.pass(days: 1)
    try await bench.wait(for: "the renewal") { bench.alerts.isEmpty }
  }

  @Test("A revoked certificate is replaced, and health fails for as long as that does not work")
  func revocation() async throws {
    let bench = try await certifiedShop()
    let issued = bench.clock.wall
    bench.host.state.renewalWindow = issued + day * 59...issued + day * 61
    try await bench.pass(days: 1)
    #expect(bench.orders.count == 1 && bench.alerts == [])

    bench.setCA(refusing: "shop.example")
    bench.host.state.renewalWindow = issued...issued + day
    try await bench.pass(days: 1)
    try await bench.waitForAlert(with: "shop/shop-tls is revoked or due early")
    // The CA falls silent.
    bench.host.state.renewalWindow = nil
    try await bench.pass(days: 1)
    #expect(bench.group.alerts.contains { $0.isOne(of: "certificate-end") })

    bench.setCA(refusing: "")
    try await bench.pass(days: 1)
    try await bench.wait(for: "the replacement") { bench.alerts.isEmpty }
    let orders = bench.orders.count
    try await bench.pass(days: 1)
    #expect(bench.orders.count == orders)
  }

  @Test("Health fails for a site that has lost its certificate, and not for one that never had any")
  func deletedSecret() async throws {
    let bench = try await certifiedShop()
    bench.setCA(refusing: "shop.example")
    try bench.addSite("second", hosts: ["shop.example"])
    bench.api.remove(KeySecret.self, "shop/shop-tls")
    try await bench.pass(days: 1)
    try await bench.waitForAlert(with: "shop/shop-tls is gone")
    try await bench.waitForAlert(with: "shop/second has no new certificate")
    let failing = bench.group.alerts.filter { $0.isOne(of: "certificate-end") }
    #expect(failing.map(\.subject) == ["shop/shop-tls"])

    bench.setCA(refusing: "")
    try await bench.pass(days: 1)
    try await bench.wait(for: "the new certificate") {
      bench.certified("shop/shop-tls") != nil
        && !bench.alerts.contains { $0.contains("is gone") }
    }
  }

  @Test("A late window of the CA delays no renewal")
  func lateWindow() async throws {
    let bench = try await certifiedShop()
    bench.host.state.renewalWindow = bench.clock.wall + day * 88...bench.clock.wall + day * 89
    try await bench.pass(days: 1)
    try await bench.pass(days: 60)
    try await bench.wait(for: "the renewal") { bench.orders.count == 2 }
  }

  @Test("A bad name keeps no other name of its Secret from a certificate")
  func badName() async throws {
    let bench = try await certifiedShop()
    try bench.addSite("blog", hosts: ["bad.example", "blog.example"])
    try await bench.wait(for: "the good name") {
      bench.certified("shop/blog-tls") == ["blog.example"]
    }
  }

  @Test("A certificate is served although an earlier Secret of its Ingress is missing")
  func behindMissing() async throws {
    let bench = try await certifiedShop()
    try bench.api.edit(Ingress.self, "shop/shop") {
      $0.spec.tls.insert(.init(hosts: ["bad.example"], secretName: "bad-tls"), at: 0)
    }
    try await bench.settle()
    #expect(
      try bench.api.objects(Ingress.all).contains { $0.spec.tls.first?.secretName == "shop-tls" })
  }

  @Test("Another namespace gets no certificate for a served host, and stops no renewal")
  func foreignHost() async throws {
    let bench = try await certifiedShop()
    bench.host.state.settings["acme.dns"] = "rfc2136"
    try bench.addSite("same", in: "other", hosts: ["shop.example"])
    try bench.addSite("above", in: "other", hosts: ["*.example"])
    try await bench.pass(days: 61)
    try await bench.wait(for: "both alerts") { bench.alerts.count == 2 }
    #expect(bench.orders.map(\.namespace) == ["shop", "shop"])
  }

  @Test("A Secret is left alone if somebody else has made it, or has put a certificate into it")
  func foreignSecret() async throws {
    let bench = try await certifiedShop()
    try bench.api.put(KeySecret(named: "own-tls", in: "shop"))
    try bench.api.edit(KeySecret.self, "shop/shop-tls") { $0.data["tls.crt"] = "BBBB" }
    try await bench.settle()
    try bench.addSite("own", hosts: ["own.example"])
    try await bench.pass(days: 80)
    #expect(bench.orders.count == 1)
    for secret in try bench.api.objects(KeySecret.all) {
      #expect(
        bench.orders[0].filled(secret, with: [:], valid: .epoch ... .epoch + .seconds(1)) == nil)
    }
  }

  @Test("A host in several namespaces gets its certificates once the operator allows that")
  func sharedHost() async throws {
    let bench = try await certifiedShop()
    try bench.addSite("login", in: "sso", hosts: ["shop.example"])
    try await bench.wait(for: "the advice") {
      bench.group.alerts.contains { $0.fix.hasSuffix("muster set acme.shared-hosts=shop.example") }
    }
    bench.host.state.settings["acme.shared-hosts"] = "shop.example"
    try await bench.wait(for: "the certificate") { bench.certified("sso/login-tls") != nil }
  }

  @Test("The end of a brought certificate is announced, and the advised handover deletes nothing")
  func broughtCertificate() async throws {
    let bench = try await certifiedShop()
    var brought = KeySecret(named: "own-tls", in: "shop")
    brought.type = "Opaque"
    try bench.api.put(brought)
    let version = try #require(bench.api[KeySecret.self, "shop/own-tls"]).metadata.resourceVersion
    let now = bench.clock.wall
    bench.host.state.results[
      IngressErrand.readCertificate(ofSecret: "own-tls", namespace: "shop", version: version)] =
      .success(.validity(now...now + day * 90))
    try await bench.settle()
    try bench.addSite("own", hosts: ["own.example"])
    try await bench.pass(days: 50)
    #expect(bench.alerts == [])
    try await bench.pass(days: 27)
    try await bench.wait(for: "the alert") {
      bench.group.alerts.contains {
        $0.isOne(of: "certificate-end") && $0.subject == "shop/own-tls"
      }
    }
    try bench.api.edit(KeySecret.self, "shop/own-tls") {
      $0.metadata.annotations["muster/take-over"] = "true"
    }
    try await bench.wait(for: "the certificate") { bench.certified("shop/own-tls") != nil }
    let secret = try #require(bench.api[KeySecret.self, "shop/own-tls"])
    #expect(secret.type == "Opaque" && !secret.metadata.isHandedOver)
    #expect(!bench.api.writes.contains { $0.hasPrefix("delete secrets") })
  }

  @Test("Orders by DNS-01 run one at a time", arguments: [true, false])
  func oneAtATime(usesDNS: Bool) async throws {
    let bench = try ControllerBench(.certificates)
    bench.host.state.settings["acme.dns"] = usesDNS ? "duckdns" : nil
    // No order ends.
    bench.host.state.ca = { _ in throw Failure("it takes long") }
    try bench.addSite("blog", hosts: ["blog.example"])
    bench.start()
    try await bench.wait(for: "an order") { !bench.orders.isEmpty }
    let attempts = bench.orders.count
    try await bench.wait(for: "its repetitions") { bench.orders.count > attempts + 4 }
    #expect(Set(bench.orders).count == (usesDNS ? 1 : 2))
  }

  @Test(
    "Whatever leaders and owners do, orders stay within Let's Encrypt's limits", arguments: 1...10)
  func limits(seed: Int) {
    var random = SplitMix64(seed: UInt64(seed))
    var records = ["a", "b", "c"].map {
      OrderRecord(namespace: "shop", secret: $0, names: ["shop.example"], directory: "d")
    }
    var now = Timestamp(seconds: 1_800_000_000)
    var times: [OrderOutcome.Cost: [Timestamp]] = [:]
    for step in 0..<200 {
      let place = records.indices.randomElement(using: &random)!
      var record = records[place]
      now = max(
        now, OrderRateLimiter(records).nextTime(of: record, circumstances: "\(step)", renewing: nil)
      )
      record.begin(at: now, term: 1, circumstances: "\(step)")
      let fate = Int.random(in: 0..<10, using: &random)
      // Otherwise its leader dies.
      if fate < 6 { record.end(with: .init(fate == 0 ? .certificate : .failure), at: now) }
      times[fate == 0 ? .certificate : .failure, default: []].append(now)
      records[place] = OrderRecord(record.data, at: now)
    }
    for (cost, window) in [
      (OrderOutcome.Cost.failure, Duration.seconds(3600)), (.certificate, day * 7),
    ] {
      let all = times[cost] ?? []
      #expect(all.count > 5 && zip(all, all.dropFirst(4)).allSatisfy { $1 - $0 >= window })
    }
  }
}
