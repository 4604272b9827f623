import Basics
import FakeKubernetes
import Fakes
import Kubernetes
import Membership
import Platform
import Projections
import Testing

@testable import Rules

extension ControllerBench {
  /// Adds a webhook for all writes, behind the Service policy/gate.
  /// - Parameter more: JSON with fields of the webhook, each followed by a comma.
  fileprivate func addWebhook(
    on node: String?, resource: String = "*", with more: String = ""
  ) throws {
    let rule = #"{"operations": ["*"], "apiGroups": ["*"], "resources": ["\#(resource)"]}"#
    let client = #"{"service": {"namespace": "policy", "name": "gate", "port": 443}}"#
    let webhook =
      #"{\#(more) "name": "a.example", "clientConfig": \#(client), "rules": [\#(rule)]}"#
    try api.put(
      WebhookConfiguration<Kinds.ValidatingWebhooks>(named: "gate"),
      with: #"{"webhooks": [\#(webhook)]}"#)
    try api.put(
      Service(named: "gate", in: "policy"), with: #"{"spec": {"clusterIP": "10.96.0.9"}}"#)
    try serveWebhook(on: node)
  }

  /// Fills the cache with the webhook's objects, as `WebhookController` does in an agent.
  fileprivate func watchWebhook(for subscriber: VersionSignal) async throws {
    let configurations = WebhookConfiguration<Kinds.ValidatingWebhooks>.all
    let service = Service.named("gate", in: "policy")
    let slices = ObjectQuery<EndpointSlice>(
      namespace: "policy", labels: [EndpointSlice.serviceLabel: "gate"])
    group.cache.subscribe(subscriber, to: [configurations.erased, service.erased, slices.erased])
    try await wait(for: "the cache") {
      let objects = group.cache.current
      return objects[configurations] != nil && objects[service] != nil && objects[slices] != nil
    }
  }

  fileprivate func serveWebhook(on node: String?) throws {
    var slice = EndpointSlice(named: "gate", in: "policy")
    slice.metadata.labels = [EndpointSlice.serviceLabel: "gate"]
    let endpoint = node.map { #"{"nodeName": "\#($0)", "addresses": ["10.244.0.7"]}"# }
    try api.put(slice, with: #"{"endpoints": [\#(endpoint ?? "")]}"#)
  }
}

extension ControllerCase {
  static let webhooks = ControllerCase(
    controller: WebhookController(), request: "list validatingwebhookconfigurations",
    prepare: { try $0.addWebhook(on: nil) },
    isDone: { $0.alerts.contains { $0.contains("the webhook a.example") } })
}

@Suite struct WebhookControllerTests {
  @Test("A webhook without a pod is named with a command, until it has a pod or fails open")
  func named() async throws {
    let bench = try ControllerBench(.webhooks)
    bench.start()
    try await bench.wait(for: "the alert") { !bench.alerts.isEmpty }
    let command =
      "muster kubectl patch validatingwebhookconfiguration/gate "
      + #"-p '{"webhooks":[{"name":"a.example","failurePolicy":"Ignore","timeoutSeconds":1}]}'"#
    #expect(
      bench.clock.now >= Instant.zero + .seconds(10)
        && bench.alerts.map { $0.hasSuffix(command) } == [true])
    try bench.serveWebhook(on: "n2")
    try await bench.wait(for: "the end of the alert") { bench.alerts.isEmpty }

    try bench.host.record(.failover(.down(NodeID(2), since: .now)))
    try await bench.wait(for: "the loss of its machine") { !bench.alerts.isEmpty }
    try bench.addWebhook(on: "n2", with: #""failurePolicy": "Ignore","#)
    try await bench.wait(for: "the end of the second alert") { bench.alerts.isEmpty }
    #expect(bench.api.writes == [])
  }

  @Test("A webhook whose endpoint only looks ready is named until it takes a connection")
  func staleEndpoint() async throws {
    let bench = try ControllerBench(.webhooks)
    let errand = HostErrand.connectToService(try Host(parsing: "10.96.0.9"), port: 443)
    try bench.serveWebhook(on: "n2")
    bench.host.state.results[errand] = .success(.accepts(false))
    bench.start()
    try await bench.wait(for: "the alert") { !bench.alerts.isEmpty }
    #expect(bench.alerts.map { $0.contains("policy/gate takes no connection") } == [true])
    bench.host.state.results[errand] = nil
    try await bench.wait(for: "the end of the alert") { bench.alerts.isEmpty }
  }

  @Test("A pod stays on a machine that is down for as long as a webhook would refuse its successor")
  func failoverWaits() async throws {
    let bench = try ControllerBench(.failover)
    let exemption = #"{"matchExpressions": [{"key": "exempt", "operator": "DoesNotExist"}]}"#
    try bench.addWebhook(on: "n2", with: #""objectSelector": \#(exemption),"#)
    try bench.api.edit(Pod.self, "shop/b") { $0.metadata.labels["exempt"] = "yes" }
    let subscriber = VersionSignal()
    defer { bench.group.cache.subscribe(subscriber, to: []) }
    try await bench.watchWebhook(for: subscriber)
    bench.start()
    try await bench.wait(for: "the exempt pod") { bench.isEnding("b") }
    try await bench.settle()
    #expect(!bench.isEnding("a"))
    try bench.serveWebhook(on: "n3")
    try await bench.wait(for: "the other pod") { bench.isEnding("a") }
  }

  @Test(
    "A webhook that is down holds no pod about whose successor it is not asked",
    arguments: [
      ("ingresses", ""), ("*", #""failurePolicy": "Ignore","#),
      ("pods", #""namespaceSelector": {"matchLabels": {"checked": "yes"}},"#),
    ])
  func failoverGoesOn(resource: String, fields: String) async throws {
    let bench = try ControllerBench(.failover)
    try bench.api.put(Namespace(named: "shop"))
    try bench.addWebhook(on: "n2", resource: resource, with: fields)
    let subscriber = VersionSignal()
    defer { bench.group.cache.subscribe(subscriber, to: []) }
    try await bench.watchWebhook(for: subscriber)
    bench.start()
    try await bench.wait(for: "the deletions") { bench.isEnding("a") && bench.isEnding("b") }
  }
}
