import Basics
import Membership
import Platform
import PodNetwork
import Projections
import Rules
import Testing

@testable import NetworkFeature

/// Answers every connection, except that some addresses lose each n-th one.
private struct FakePod: ProbeSender {
  let losses: [String: Int]
  let knocks = Shared<[String: Int]>([:])

  func knock(at host: Host, port: UInt16) throws(Failure) {
    let address = "\(host):\(port)"
    let count = knocks.withLock { knocks in
      knocks[address, default: 0] += 1
      return knocks[address, default: 0]
    }
    if let period = losses[address], count % period == 0 { throw SystemProbeSender.silence }
  }
  func ping(_ host: Host, size: Int, limit: Duration) { Issue.record("the trial pings") }
  func resolve(at host: Host, domain: String) { Issue.record("the trial asks for a name") }
}

@Suite("The trial of Services")
struct ServiceProbeKeeperTests {
  /// Returns the addresses of Services at 10.96.0.N:80, each with a pod on n1 and one on n2.
  private func addresses(
    count: Int = 1, _ edit: (inout Service, inout EndpointSlice) -> Void = { _, _ in }
  ) -> [ForwardedAddress] {
    let objects = (1...count).map { number -> (Service, EndpointSlice) in
      var service = Service(named: "web\(1000 + number)", in: "shop")
      service.spec.clusterIPs = ["10.96.0.\(number)"]
      service.spec.ports = [ServicePort(name: "http", protocol: "TCP", port: 80)]
      var slice = EndpointSlice(named: "slice\(number)", in: "shop")
      slice.metadata.labels = EndpointSlice.allOfPods.erased.labels
      slice.metadata.labels[EndpointSlice.serviceLabel] = service.metadata.name
      slice.ports = [ServicePort(name: "http", protocol: "TCP", port: 8080)]
      slice.endpoints = [1, 2].map { node in
        var endpoint = EndpointSlice.Endpoint()
        endpoint.addresses = ["10.244.\(node).\(number)"]
        endpoint.nodeName = "n\(node)"
        return endpoint
      }
      edit(&service, &slice)
      return (service, slice)
    }
    return ClusterAddressWatch.all(
      of: ObjectList(objects.map(\.0)), with: ObjectList(objects.map(\.1)), on: "n1")
  }

  private func fails(_ trial: inout ForwardingTrial, _ targets: [ForwardedAddress]) async -> Bool {
    let outcome = await trial.attempt(targets) { Alert("trial", text: $1, fix: "") }
    return outcome != .passed && outcome != .skipped
  }

  private func failures(of targets: [ForwardedAddress], losses: [String: Int]) async -> [Bool] {
    var trial = ForwardingTrial(from: FakePod(losses: losses))
    var all: [Bool] = []
    for _ in 0..<4 { all.append(await fails(&trial, targets)) }
    return all
  }

  @Test("A dead Service gets its turn, and then fails in every round")
  func dead() async {
    let found = await failures(of: addresses(count: 70), losses: ["10.96.0.40:80": 1])
    #expect(found == [false, true, true, true])
  }

  @Test("A Service that has lost only one of its pods keeps failing")
  func halfDead() async {
    #expect(
      await failures(of: addresses(), losses: ["10.96.0.1:80": 2]) == [false, true, true, true])
  }

  @Test("A pod that is closed or overloaded fails nothing for long", arguments: [1, 3])
  func silentPod(period: Int) async {
    let losses = ["10.96.0.1:80": 1, "10.244.2.1:8080": period]
    let found = await failures(of: addresses(), losses: losses)
    #expect(!zip(found, found.dropFirst()).contains { $0 && $1 })
  }

  @Test("A failure ends with a change of the pods")
  func changedPods() async {
    var trial = ForwardingTrial(from: FakePod(losses: ["10.96.0.1:80": 1]))
    #expect(await fails(&trial, addresses()))
    #expect(await !fails(&trial, addresses { $1.endpoints.removeLast() }))
  }

  @Test("A round costs the same with any number of Services", arguments: [32, 250])
  func cost(count: Int) async {
    let pod = FakePod(losses: [:])
    var trial = ForwardingTrial(from: pod)
    #expect(await !fails(&trial, addresses(count: count)))
    #expect(pod.knocks.value.values.reduce(0, +) == 32)
  }

  @Test("Only the pods to which kube-proxy leads on this node count")
  func pods() {
    func pods(_ edit: (inout Service, inout EndpointSlice) -> Void) -> [String] {
      addresses(count: 1, edit).flatMap { target in target.pods.map { "\(target.address) \($0)" } }
    }
    let own = ["10.96.0.1:80 10.244.1.1:8080"]
    #expect(pods { $1.endpoints[1].conditions["ready"] = false } == own)
    #expect(pods { service, _ in service.spec.internalTrafficPolicy = "Local" } == own)
    let dual = pods { service, slice in
      service.spec.clusterIPs.append("fd00::1")
      slice.endpoints[1].addresses = ["fd01::2"]
    }
    #expect(dual == own + ["[fd00::1]:80 [fd01::2]:8080"])
  }

  @Test("UDP, headless Services and endpoints that are no pods are not tried")
  func leftOut() {
    #expect(addresses { service, _ in service.spec.ports[0].protocol = "UDP" }.isEmpty)
    #expect(addresses { service, _ in service.spec.clusterIPs = ["None"] }.isEmpty)
    #expect(
      addresses { $1.metadata.labels["endpointslice.kubernetes.io/managed-by"] = nil }.isEmpty)
    #expect(addresses { $1.endpoints = [] }.isEmpty)
  }
}
