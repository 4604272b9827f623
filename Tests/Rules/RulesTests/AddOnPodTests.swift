import Basics
import FakeKubernetes
import Membership
import Platform
import Testing

@testable import Rules

private let ingressName = "kube-system/muster-ingress"
private let metricsName = "kube-system/muster-metrics-server"
private let apiName = "v1beta1.metrics.k8s.io"

extension ControllerBench {
  fileprivate subscript<Kind: ManifestKind>(_: Kind.Type, _ name: String) -> Manifest<Kind>? {
    api[Manifest<Kind>.self, name]
  }

  fileprivate func setReadyPods(_ count: Int, of name: String) throws {
    try api.edit(Manifest<Kinds.DaemonSet>.self, name) {
      $0.body["status"]["numberReady"] = .number(count)
    }
  }

  /// The deletions that would undo all creations so far.
  fileprivate var leftovers: Set<String> {
    let created = api.writes.filter { $0.hasPrefix("create") }
    return Set(created.map { $0.replacing("create", with: "delete") }).subtracting(api.writes)
  }
}

extension ControllerCase {
  static let ingress = ControllerCase(
    controller: IngressController(), request: "create daemonsets muster-ingress",
    prepare: { bench in
      bench.host.state.settings["ingress"] = "on"
      // The path of Traefik's API is this account's UID, which is thus the same on each bench.
      try bench.api.put(Manifest<Kinds.ServiceAccount>.managed("muster-ingress", in: "kube-system"))
    },
    isDone: { $0[Kinds.DaemonSet.self, ingressName] != nil },
    isRestDone: { $0[Kinds.IngressClass.self, "public"] != nil })

  static let metricsServer = ControllerCase(
    controller: MetricsServerController(), request: "create daemonsets muster-metrics-server",
    prepare: { $0.host.state.settings["metrics-server"] = "on" },
    isDone: { $0[Kinds.DaemonSet.self, metricsName] != nil },
    isRestDone: { $0[Kinds.Service.self, metricsName] != nil })
}

@Suite struct AddOnPodTests {
  @Test(
    "Turning an add-on off deletes all that it has created",
    arguments: [ControllerCase.ingress, .metricsServer])
  func nothingLeft(_ example: ControllerCase) async throws {
    let bench = try ControllerBench(example)
    bench.start()
    try await bench.settle()
    #expect(bench.leftovers.count > 5)
    bench.host.state.settings[example.controller.name] = "off"
    try await bench.settle()
    #expect(bench.leftovers == [] && bench.alerts == [])
  }

  @Test("The ingress gets the pinned image, also if only an earlier one is imported")
  func ingressImage() async throws {
    let bench = try ControllerBench(.ingress)
    let image = "docker.io/library/traefik:v"
    bench.host.state.settings["image.\(image)3.7.1"] = "archive"
    bench.start()
    try await bench.settle()
    let pod = try #require(bench[Kinds.DaemonSet.self, ingressName]).body["spec"]["template"]
    #expect(pod["spec"]["containers"].elements.map { $0["image"].text } == [image + "3.7.23"])
  }

  @Test("A DaemonSet of release 0.4.0 gets today's fields, and keeps an operator's own folder")
  func storedDaemonSet() async throws {
    let bench = try ControllerBench(.ingress)
    let objects = AddOnObjects(name: "muster-ingress", isWanted: true)
    var stored = Manifest<Kinds.DaemonSet>.managed(objects.name, in: "kube-system")
    stored.metadata.annotations["muster/version"] = "of 0.4.0"
    var pod: JSONValue = [
      "name": "traefik", "image": "docker.io/library/traefik:v3.7.1",
      "args": ["--providers.kubernetesingress.strictprefixmatching=true"],
    ]
    pod["volumeMounts"] = [["name": "mine", "mountPath": "/tmp"]]
    stored.body = objects.daemonSet(container: pod, pod: [:])
    try bench.api.put(stored)
    bench.start()
    try await bench.settle()
    let template = try #require(bench[Kinds.DaemonSet.self, ingressName]).body["spec"]["template"]
    let container = template["spec"]["containers"].elements[0]
    #expect(
      container["volumeMounts"].elements.map { $0["name"].text }.sorted()
        == ["mine", "muster", "muster-plugins"])
    #expect(!container["args"].elements.contains { $0.text.contains("strictprefixmatching") })
    #expect(container["image"] != pod["image"])
  }

  @Test("The nodes' addresses are not announced while the Service waits for one of a new pool")
  func addressOfPool() async throws {
    let bench = try ControllerBench(.ingress)
    bench.host.state.settings["load-balancer"] = "on"
    bench.host.state.settings["load-balancer-pool"] = "10.0.0.200"
    bench.start()
    try await bench.settle()
    try bench.setReadyPods(1, of: ingressName)
    for (address, isAsked) in [("10.0.0.1", false), ("10.0.0.200", true)] {
      try bench.api.edit(Manifest<Kinds.Service>.self, ingressName) {
        $0.body["status"] = ["loadBalancer": ["ingress": [["ip": .string(address)]]]]
      }
      try await bench.settle()
      let knock = HostErrand.connect(try #require(AddressPool.host(address)), port: 80)
      #expect(bench.host.wasAsked(knock) == isAsked)
    }
  }

  @Test("The ingress is unhealthy until it has a pod and an address, and answers there")
  func ingressHealth() async throws {
    let bench = try ControllerBench(.ingress)
    let knock = HostErrand.connect(.ipv4(0x0a00_0001), port: 80)
    bench.host.state.results[knock] = .success(.accepts(false))
    bench.start()
    try await bench.wait(for: "no pod") { bench.alerts == ["no pod of the ingress is ready"] }
    try bench.setReadyPods(1, of: ingressName)
    try await bench.wait(for: "no address") { bench.alerts == ["the ingress has no address"] }
    try bench.api.edit(Manifest<Kinds.Service>.self, ingressName) {
      $0.body["status"] = ["loadBalancer": ["ingress": [["ip": "10.0.0.1"]]]]
    }
    try await bench.wait(for: "no answer") { bench.alerts.first?.hasSuffix("port 80") == true }
    bench.host.state.results[knock] = nil
    try await bench.wait(for: "health") { bench.alerts.isEmpty }
  }

  @Test("An operator's edit outlasts muster's changes, and is named where both change one field")
  func edits() async throws {
    let bench = try ControllerBench(.ingress)
    var container: JSONValue {
      bench[Kinds.DaemonSet.self, ingressName]?.body["spec"]["template"]["spec"]["containers"]
        .elements.first ?? .null
    }
    bench.start()
    try await bench.settle()
    let edited = container.merged(with: [
      "image": "mine:1", "args": .array(container["args"].elements + ["--accesslog"]),
    ])
    try bench.api.edit(Manifest<Kinds.DaemonSet>.self, ingressName) {
      $0.body["spec"]["template"]["spec"]["containers"] = [edited]
    }
    bench.host.state.settings["traefik.log.level"] = "INFO"
    try await bench.settle()
    #expect(container["args"].elements.suffix(2) == ["--accesslog", "--log.level=INFO"])

    bench.host.state.settings["traefik.log.level"] = nil
    bench.host.state.settings["version.traefik"] = "3.7.99"
    try await bench.settle()
    #expect(container == edited)
    #expect(bench.alerts.contains { $0.contains("image") })
  }

  @Test("Only a Secret has a flag's password, and the pods are as before once the flag is gone")
  func secretFlag() async throws {
    let bench = try ControllerBench(.ingress)
    var spec: JSONValue { bench[Kinds.DaemonSet.self, ingressName]?.body["spec"] ?? .null }
    let key = "traefik.providers.redis.password"
    bench.start()
    try await bench.settle()
    let before = spec
    try bench.api.edit(Manifest<Kinds.DaemonSet>.self, ingressName) {
      $0.body["spec"]["revisionHistoryLimit"] = 10
    }
    bench.host.state.settings[key] = "hush"
    try await bench.settle()
    let container = spec["template"]["spec"]["containers"].elements[0]
    let variable = try #require(container["env"].elements.first)["name"].text
    #expect(container["args"].elements.last?.text == "--providers.redis.password=$(\(variable))")
    let secret = bench[Kinds.Secret.self, ingressName + "-flags"]
    #expect(secret?.body["stringData"][variable] == "hush" && spec["revisionHistoryLimit"] == 0)
    #expect(bench.api.all.values.count { "\($0)".contains("hush") } == 1)

    bench.host.state.settings[key] = nil
    try await bench.settle()
    #expect(spec == before && bench[Kinds.Secret.self, ingressName + "-flags"] == nil)
  }

  @Test("A new password replaces the pods of the ingress")
  func newSecret() {
    let references = ([1, 2] as [UInt64]).map { index in
      var setup = KubernetesSetup()
      setup.settings["traefik.providers.redis.password"] = .init("hush\(index)", at: index)
      return TraefikSecrets(in: setup).reference(to: "providers.redis.password")
    }
    #expect(references[0] != references[1])
  }

  @Test("The ingress restarts at each stage of a new CA")
  func ingressCA() async throws {
    let bench = try ControllerBench(.ingress)
    bench.start()
    try await bench.settle()
    let digest = Digest(words: [1, 2, 3, 4])
    for stage in CARotation.Stage.allCases {
      bench.host.state.rotation = .init(
        stage: stage, certificate: digest, previous: digest, expires: .now)
      try await bench.settle()
    }
    #expect(bench.api.writes.count { $0 == "update daemonsets muster-ingress" } == 3)
  }

  @Test("Only a class that would compete keeps the ingress from being enabled")
  func rivals() {
    var other = Manifest<Kinds.IngressClass>(named: "nginx")
    #expect(IngressController.rival(among: [other, .managed("public")]) == nil)
    #expect(IngressController.rival(among: [other, .init(named: "public")]) == "public")
    other.metadata.annotations["ingressclass.kubernetes.io/is-default-class"] = "true"
    #expect(IngressController.rival(among: [other]) == "nginx")
  }

  @Test("The metrics API is registered only once a pod serves it")
  func registration() async throws {
    let bench = try ControllerBench(.metricsServer)
    bench.start()
    try await bench.settle()
    #expect(bench[Kinds.APIService.self, apiName] == nil)
    try bench.setReadyPods(1, of: metricsName)
    try await bench.settle()
    #expect(bench[Kinds.APIService.self, apiName] != nil)
  }

  @Test("metrics-server restarts for a new CA, and not for another reading of the same")
  func ca() async throws {
    let bench = try ControllerBench(.metricsServer)
    var updates: [String] { bench.api.writes.filter { $0.hasPrefix("update") }.sorted() }
    bench.start()
    try await bench.wait(for: "further readings") { bench.host.errands.value.count > 1 }
    try await bench.settle()
    #expect(updates == [])
    bench.host.state.results[AddOnErrand.readKubeletCA] = .success(
      .ca(certificates: "new", root: "another"))
    try await bench.wait(for: "both updates") { updates.count >= 2 }
    #expect(bench[Kinds.ConfigMap.self, metricsName]?.body["data"]["ca.crt"] == "new")
    #expect(updates.last == "update daemonsets muster-metrics-server")
  }
}
