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
    on node: String?, resource: String = "*", hasURL: Bool = false, with more: String = ""
  ) throws {
    let rule = #"{"operations": ["*"], "apiGroups": ["*"], "resources": ["\#(resource)"]}"#
    let service = #"{"service": {"namespace": "policy", "name": "gate", "port": 443}}"#
    let client = hasURL ? #"{"url": "https://gate.example"}"# : service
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

  /// Gives n1 an API server that has counted some calls of the webhook, and starts.
  fileprivate func startWithCalls(refusals: Int) async throws {
    host.state.members[0].record.endpoints.apiserver = Address("10.0.0.1:6443")
    setCalls(refusals: refusals, answers: 0)
    start()
    try await settle()
  }

  /// Sets that API server's counts, and waits until the controller has read them.
  fileprivate func count(refusals: Int, answers: Int = 0) async throws {
    setCalls(refusals: refusals, answers: answers)
    try await nextPass()
    let readings = host.asked(HostErrand.self).count
    clock.advance(by: .seconds(60))
    try await wait(for: "a reading") { host.asked(HostErrand.self).count > readings }
    try await settle()
  }

  private func setCalls(refusals: Int, answers: Int) {
    let calls = WebhookCalls(answers: Double(answers), refusals: Double(refusals))
    let errand = HostErrand.countWebhookCalls(Address("10.0.0.1:6443")!)
    host.state.results[errand] = .success(
      .webhookCalls([.init(name: "a.example", isMutating: false): calls]))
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

  @Test(
    "A webhook whose calls keep failing is named until it answers, is edited, or is not called",
    arguments: ["answer", "edit", "silence"], [true, false])
  func failingCalls(end: String, hasURL: Bool) async throws {
    let bench = try ControllerBench(.webhooks)
    try bench.addWebhook(on: "n2", hasURL: hasURL)
    try await bench.startWithCalls(refusals: 5)
    try await bench.count(refusals: 6)
    #expect(bench.alerts == [])
    try await bench.count(refusals: 7)
    #expect(bench.alerts.map { $0.contains("a.example, since calls from an API server") } == [true])
    let start = bench.clock.now
    if end == "answer" { try await bench.count(refusals: 7, answers: 1) }
    if end == "edit" { try bench.addWebhook(on: "n2", resource: "pods", hasURL: hasURL) }
    if end == "silence" { bench.clock.advance(by: .seconds(1200)) }
    try await bench.wait(for: "the end of the alert") { bench.alerts.isEmpty }
    #expect(end == "silence" || bench.clock.now < start + .seconds(1200))
  }

  @Test("Denials, and failures before a restart of the API server, are no fault of a webhook")
  func workingCalls() async throws {
    let bench = try ControllerBench(.webhooks)
    try bench.serveWebhook(on: "n2")
    try await bench.startWithCalls(refusals: 0)
    for (refusals, answers) in [(1, 1), (2, 2), (3, 2), (0, 0), (1, 0)] {
      try await bench.count(refusals: refusals, answers: answers)
      #expect(bench.alerts == [])
    }
  }

  @Test("The metrics count admissions and denials as answers, and failed calls only as refusals")
  func metrics() {
    func line(_ metric: String, _ labels: String, _ count: String, type: String = "admit") -> String
    {
      #"apiserver_admission_webhook_\#(metric){\#(labels),name="a",type="\#(type)"} \#(count)"#
    }
    let calls = WebhookCalls.parse([
      line("request_total", #"code="200",rejected="false""#, "1e+06"),
      line("request_total", #"code="403",rejected="true""#, "2"),
      line("rejection_count", #"error_type="no_error",rejection_code="403""#, "2"),
      line("request_total", #"code="503",rejected="true""#, "30"),
      line("rejection_count", #"error_type="calling_webhook_error""#, "30"),
      line("request_total", #"code="503",rejected="false""#, "400"),
      line("request_total", #"code="200",rejected="false""#, "7", type: "validating"),
    ])
    #expect(
      calls == [
        .init(name: "a", isMutating: true): .init(answers: 1_000_002, refusals: 32),
        .init(name: "a", isMutating: false): .init(answers: 7, refusals: 0),
      ])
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
