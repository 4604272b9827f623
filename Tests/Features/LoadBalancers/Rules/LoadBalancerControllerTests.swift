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
  fileprivate func addService(
    _ name: String, port: Int = 80, _ edit: (inout Service) -> Void = { _ in }
  )
    throws
  {
    var service = Service(named: name, in: "shop")
    service.spec.type = "LoadBalancer"
    service.spec.ports = [ServicePort(name: "", protocol: "TCP", port: port)]
    edit(&service)
    try api.put(service)
  }

  /// Returns the last numbers of a Service's addresses.
  fileprivate func addresses(_ name: String) -> [Int] {
    let all = api[Service.self, "shop/" + name]?.status.loadBalancer.ingress ?? []
    return all.compactMap { Int($0.ip.trimmingPrefix("10.0.0.")) }
  }
}

extension ControllerCase {
  static let loadBalancers = ControllerCase(
    controller: LoadBalancerController(), request: "update services a",
    prepare: { bench in
      bench.host.state.settings[SettingKey.loadBalancer] = "on"
      try bench.addService("a", port: 80)
      try bench.addService("b", port: 81)
    },
    isDone: { $0.addresses("a") == [1, 2, 3] }, isRestDone: { $0.addresses("b") == [1, 2, 3] })
}

@Suite struct LoadBalancerControllerTests {
  private let bench: ControllerBench

  init() throws { bench = try ControllerBench(.loadBalancers) }

  @Test("A Service keeps its address of the pool, and gets none that another or a machine has")
  func pool() async throws {
    bench.host.state.settings[SettingKey.pool] = "10.0.0.200-10.0.0.204"
    bench.host.state.results[LoadBalancerErrand.probe(.ipv4(0x0a00_0000 + 202))] = .success(
      .addressIsFree(false))
    for name in ["old", "twin"] {
      try bench.addService(name) { $0.status.loadBalancer.ingress = [.init(ip: "10.0.0.200")] }
    }
    try bench.addService("picky") { $0.spec.loadBalancerIP = "10.0.0.201" }
    bench.start()
    try await bench.settle()
    #expect(["old", "picky", "twin"].map(bench.addresses) == [[200], [201], []])
    #expect(["a", "b"].flatMap(bench.addresses).sorted() == [203, 204])
    #expect(bench.alerts.map { $0.hasPrefix("the Service shop/twin has no address") } == [true])

    var count: Int? { bench.group.controller(LoadBalancerController.self)?.candidates?.count }
    #expect(count == 4)
    bench.api.set(.unreachable, for: "")
    try await bench.wait(for: "the holders to be left alone") { count == nil }
  }

  @Test("A Service with source ranges gets no NodePort, and no address of a family without a range")
  func sourceRanges() async throws {
    bench.host.state.settings[SettingKey.pool] = "10.0.0.200-10.0.0.204,fd00::200-fd00::204"
    let port: JSONValue = ["name": "db", "port": 5432, "targetPort": "sql"]
    let open = port.merged(with: ["nodePort": 30432])
    for (name, ranges) in [("open", []), ("closed", ["10.1.0.0/16"])] as [(String, JSONValue)] {
      var service = Manifest<Kinds.Service>(named: name, in: "shop")
      service.body["spec"] = [
        "type": "LoadBalancer", "ipFamilies": ["IPv4", "IPv6"], "ports": [open],
        "ipFamilyPolicy": "RequireDualStack", "loadBalancerSourceRanges": ranges,
      ]
      try bench.api.put(service)
    }
    bench.start()
    try await bench.settle()
    let bodies = ["shop/open", "shop/closed"].compactMap {
      bench.api[Manifest<Kinds.Service>.self, $0]?.body
    }
    #expect(bodies.map { $0["spec"]["ports"] } == [[open], [port]])
    #expect(bodies.map { $0["spec"]["allocateLoadBalancerNodePorts"] } == [.null, false])
    #expect(bodies.map { $0["status"]["loadBalancer"]["ingress"].elements.count } == [2, 1])
    #expect(bench.alerts == [])
  }

  @Test("A Service is left to another load balancer for as long as that insists on its address")
  func rival() async throws {
    func setAddresses(_ ips: [String]) async throws {
      try bench.api.edit(Service.self, "shop/a") {
        $0.status.loadBalancer.ingress = ips.map { .init(ip: $0) }
      }
      try await bench.settle()
    }
    bench.start()
    try await bench.settle()
    try await setAddresses(["10.0.0.220"])
    #expect(bench.addresses("a") == [1, 2, 3] && bench.alerts == [])

    for _ in 1...4 { try await setAddresses(["10.0.0.220"]) }
    #expect(bench.addresses("a") == [220] && bench.addresses("b") == [1, 2, 3])
    #expect(bench.alerts.map { $0.hasPrefix("another load balancer sets") } == [true])
    #expect(bench.api[Service.self, "shop/a"]?.isYielded == true, "every server can tell")

    try await setAddresses([])
    #expect(bench.addresses("a") == [1, 2, 3] && bench.alerts == [])

    for _ in 1...5 { try await setAddresses(["10.0.0.220"]) }
    bench.host.state.settings[SettingKey.loadBalancer] = "off"
    try await bench.settle()
    #expect(bench.addresses("a") == [220] && bench.addresses("b") == [] && bench.alerts == [])
  }

  @Test("Services share an address only if both want that, and their ports differ")
  func sharing() async throws {
    bench.host.state.settings[SettingKey.pool] = "10.0.0.200-10.0.0.209"
    for (name, port) in [("dns", 53), ("dns-web", 80), ("late", 80)] {
      try bench.addService(name, port: port) { $0.spec.loadBalancerIP = "10.0.0.205" }
    }
    for (name, port) in [("mail", 25), ("mail-web", 80)] {
      try bench.addService(name, port: port) {
        $0.metadata.annotations["metallb.universe.tf/allow-shared-ip"] = "mail"
      }
    }
    try bench.addService("noted") {
      $0.metadata.annotations["metallb.io/loadBalancerIPs"] = "10.0.0.209"
    }
    bench.start()
    try await bench.settle()
    #expect(["dns", "dns-web", "late", "noted"].map(bench.addresses) == [[205], [205], [], [209]])
    #expect(["a", "b", "mail", "mail-web"].flatMap(bench.addresses) == [200, 201, 202, 202])
  }

  @Test("A Service gets an address of each family, or an alert if it requires one that is lacking")
  func dualStack() async throws {
    var addresses: [String]? {
      bench.api[Service.self, "shop/both"]?.status.loadBalancer.ingress.map(\.ip)
    }
    bench.host.state.settings[SettingKey.pool] = "10.0.0.200-10.0.0.202"
    try bench.addService("both") {
      $0.spec.ipFamilies = ["IPv6", "IPv4"]
      $0.spec.ipFamilyPolicy = "RequireDualStack"
    }
    bench.start()
    try await bench.settle()
    #expect(bench.alerts.map { $0.contains("shop/both has no IPv6 address") } == [true])
    bench.host.state.settings[SettingKey.pool] = "10.0.0.200-10.0.0.202,fd00::9"
    try await bench.settle()
    #expect(addresses == ["fd00::9", "10.0.0.202"] && bench.alerts == [])
  }

  @Test("No Service gets the address of a node that is excluded from load balancers")
  func exclusion() async throws {
    try bench.api.edit(Node.self, "n2") {
      $0.metadata.labels["node.kubernetes.io/exclude-from-external-load-balancers"] = ""
    }
    bench.start()
    try await bench.settle()
    #expect(bench.addresses("a") == [1, 3])
  }

  @Test("An address leaves a node in maintenance, unless all are")
  func maintenance() async throws {
    bench.host.state.settings[SettingKey.pool] = "10.0.0.200"
    bench.start()
    for (place, expected) in [(1, [1, 3]), (0, [3]), (2, [1, 2, 3])] as [(Int, [UInt64])] {
      bench.host.state.members[place].maintenance = .init(index: 1, since: .now, until: nil)
      try await bench.settle()
      let candidates = bench.group.controller(LoadBalancerController.self)?.candidates
      #expect(candidates?.values.first == expected.map { NodeID($0) })
    }
  }

  @Test("IPVS is refused while Services get the nodes' addresses, whichever setting comes last")
  func ipvs() {
    let ipvs = Setting("kube-proxy.proxy-mode", "ipvs")
    var setup: KubernetesSetup { bench.host.cluster().setup }
    #expect(setup.conflict(after: [ipvs]) != nil)
    #expect(setup.conflict(after: [ipvs, Setting(SettingKey.loadBalancer, "off")]) == nil)
    #expect(setup.conflict(after: [ipvs, Setting(SettingKey.pool, "10.0.0.200")]) == nil)
    bench.host.state.settings[ipvs.key] = ipvs.value
    #expect(setup.conflict(after: [Setting("kubelet.max-pods", "200")]) == nil)
    bench.host.state.settings[SettingKey.pool] = "10.0.0.200"
    #expect(setup.conflict(after: [Setting(SettingKey.pool, nil)]) != nil)
  }

  @Test("Images are refused before the settings outgrow one event")
  func roomForImages() {
    let archive = Tarball(
      digest: Digest(words: [1, 2, 3, 4]), size: 1, architectures: ["amd64"])
    let images = (1...250).map {
      Setting("image.registry.example/shop/service-\($0):1.0", "\(archive)")
    }
    let setup = bench.host.cluster().setup
    #expect(setup.conflict(after: Array(images.prefix(200))) == nil)
    #expect(setup.conflict(after: images) != nil)
  }

  @Test("Without a pool, no Service gets a port that a program, a pod or an older Service uses")
  func ports() async throws {
    bench.host.state.results[LoadBalancerErrand.listPorts(of: NodeID(1))] = .success(
      .ports(.init(used: ["TCP/80"])))
    try bench.api.put(
      Pod(named: "web", in: "shop"),
      with: #"{"spec": {"nodeName": "n2", "containers": [{"ports": [{"hostPort": 80}]}]}}"#)
    try bench.addService("late")
    try bench.addService("ssh", port: 22)
    try bench.addService("local", port: 82) { $0.spec.externalTrafficPolicy = "Local" }
    var slice = EndpointSlice(named: "local-1", in: "shop")
    slice.metadata.labels[EndpointSlice.serviceLabel] = "local"
    try bench.api.put(slice, with: #"{"endpoints": [{"nodeName": "n2"}]}"#)
    bench.start()
    try await bench.settle()
    #expect(["a", "late", "ssh", "local"].map(bench.addresses) == [[3], [], [], [2]])
    #expect(bench.alerts.count == 2)
  }

  @Test("A machine's ports travel as the list of words that every release reads")
  func portsOnTheWire() throws {
    let full = MachinePorts(
      used: ["UDP/53", "TCP/22"], isStopped: true, arrival: AddressPool.host("10.0.0.5"))
    let samples: [(MachinePorts, [String])] = [
      (MachinePorts(), []), (full, ["TCP/22", "UDP/53", "stopped", "arrival/10.0.0.5"]),
    ]
    for (ports, words) in samples {
      let bytes = try JSON.encode(words)
      #expect(try JSON.encode(ports) == bytes)
      #expect(try JSON.decode(MachinePorts.self, bytes) == ports)
    }
  }

  @Test("Behind NAT, a Service also gets the inner address, unless a machine there needs the port")
  func behindNAT() async throws {
    let first = AddressPool.host("10.0.0.51")
    let second = AddressPool.host("10.0.0.52")
    let replies = [
      MachinePorts(arrival: first), MachinePorts(arrival: second),
      MachinePorts(used: ["TCP/81"], arrival: second),
    ]
    for (id, ports) in zip(1...3 as ClosedRange<UInt64>, replies) {
      bench.host.state.results[LoadBalancerErrand.listPorts(of: NodeID(id))] = .success(
        .ports(ports))
    }
    bench.start()
    try await bench.settle()
    #expect(["a", "b"].map(bench.addresses) == [[1, 2, 3, 51, 52], [1, 2, 51]])
  }

  @Test("The nodes are asked anew for a new Service, and one whose agent is away keeps its address")
  func newService() async throws {
    bench.start()
    try await bench.settle()
    bench.host.state.results[LoadBalancerErrand.listPorts(of: NodeID(1))] = .success(
      .ports(.init(used: ["TCP/90"])))
    bench.host.state.results[LoadBalancerErrand.listPorts(of: NodeID(3))] = .failure(
      Failure("no answer"))
    try await bench.nextPass()
    bench.clock.advance(by: .seconds(1))
    try bench.addService("new", port: 90)
    try await bench.wait(for: "addresses") { !bench.addresses("new").isEmpty }
    #expect(bench.addresses("new") == [2, 3])
    try await bench.wait(for: "the log line") { !bench.logLines.value.isEmpty }
    #expect(bench.addresses("a") == [1, 2, 3] && bench.alerts == [])
  }

  @Test("Turning it off takes muster's addresses back, and leaves those of its successor")
  func off() async throws {
    bench.start()
    try await bench.settle()
    bench.host.state.settings[SettingKey.loadBalancer] = "off"
    try await bench.settle()
    try bench.addService("b") { $0.status.loadBalancer.ingress = [.init(ip: "10.0.0.99")] }
    try await bench.settle()
    #expect(["a", "b"].map(bench.addresses) == [[], [99]])
  }

  @Test("No edit of an older Service takes an address that is in use", arguments: [false, true])
  func tenure(hasPool: Bool) async throws {
    if hasPool { bench.host.state.settings[SettingKey.pool] = "10.0.0.200" }
    for name in ["a", "b"] {
      try bench.api.edit(Service.self, "shop/" + name) { $0.spec.loadBalancerIP = "10.0.0.200" }
    }
    bench.start()
    try await bench.settle()
    let held = bench.addresses("b")
    #expect(!held.isEmpty && bench.addresses("a") == held)
    try bench.api.edit(Service.self, "shop/a") { $0.spec.ports[0].port = 81 }
    try await bench.settle()
    #expect(["a", "b"].map(bench.addresses) == [[], held])
    try bench.api.edit(Service.self, "shop/b") {
      $0.spec.ports.append(ServicePort(name: "tls", protocol: "TCP", port: 443))
    }
    try await bench.settle()
    #expect(["a", "b"].map(bench.addresses) == [[], held])
  }

  @Test("A local Service keeps its port while its pods are away")
  func restart() async throws {
    var slice = EndpointSlice(named: "web-1", in: "shop")
    slice.metadata.labels[EndpointSlice.serviceLabel] = "web"
    try bench.addService("web", port: 90) { $0.spec.externalTrafficPolicy = "Local" }
    bench.start()
    for isReady in [true, false, true] {
      try bench.api.put(slice, with: isReady ? #"{"endpoints": [{"nodeName": "n2"}]}"# : "{}")
      try await bench.settle()
      #expect(bench.addresses("web") == (isReady ? [2] : []))
      bench.clock.advanceWall(by: .seconds(5))
      #expect(bench.api[Service.self, "a-team/rival"]?.addresses.isEmpty != false)
      try bench.addService("rival", port: 90) { $0.metadata.namespace = "a-team" }
    }
  }
}
