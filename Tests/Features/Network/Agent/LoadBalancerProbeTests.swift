import Basics
import Membership
import Platform
import PodNetwork
import Projections
import Rules
import Testing

@testable import NetworkFeature

/// Answers every connection, except at some places.
private struct FakeOutside: ProbeSender {
  let failures: [String: Failure]

  func knock(at host: Host, port: UInt16) throws(Failure) {
    if let failure = failures["\(host):\(port)"] { throw failure }
  }
  func ping(_ host: Host, size: Int, limit: Duration) { Issue.record("a visitor pings") }
  func resolve(at host: Host, domain: String) { Issue.record("a visitor asks for a name") }
}

@Suite("The way of a visitor")
struct LoadBalancerProbeTests {
  private static let refused = Failure("connection refused")
  private static let silence = SystemProbeSender.silence

  /// Returns the entrances of a Service with nine ports, on a machine behind NAT.
  private func loadBalancerPorts(_ edit: (inout Service) -> Void = { _ in }) -> [LoadBalancerPort] {
    var service = Service(named: "web", in: "shop")
    service.spec.type = "LoadBalancer"
    service.spec.clusterIPs = ["10.96.0.7"]
    service.spec.ports = (80...88).map { ServicePort(name: "", protocol: "TCP", port: $0) }
    service.status.loadBalancer.ingress = [.init(ip: "203.0.113.1"), .init(ip: "203.0.113.2")]
    edit(&service)
    return LoadBalancerPort.all(of: service) { "\($0)" == "203.0.113.1" ? .ipv4(0x0a00_0001) : nil }
  }

  private func fails(_ loadBalancerPorts: [LoadBalancerPort], with failures: [String: Failure])
    async
    -> [Bool]
  {
    var probe = LoadBalancerProbe(name: "n1", outside: FakeOutside(failures: failures))
    var outcomes: [Bool] = []
    for _ in 0..<4 {
      outcomes.append(await probe.attempt(loadBalancerPorts).failedStep == .visitor)
    }
    return outcomes
  }

  @Test("A port that is dead where packets arrive gets its turn, and then fails in every round")
  func dead() async {
    for failure in [Self.refused, Self.silence] {
      #expect(
        await fails(loadBalancerPorts(), with: ["10.0.0.1:85": failure]) == [
          false, true, true, true,
        ])
    }
  }

  @Test("An application that answers nowhere fails nothing, and hides no other port")
  func deadApplication() async {
    var failures = ["10.0.0.1:80": Self.refused, "10.96.0.7:80": Self.refused]
    #expect(await !fails(loadBalancerPorts(), with: failures).contains(true))
    failures["10.0.0.1:81"] = Self.refused
    #expect(await fails(loadBalancerPorts(), with: failures).last == true)
  }

  @Test("What may keep visitors out on purpose fails nothing")
  func guarded() async {
    let local = loadBalancerPorts { $0.spec.externalTrafficPolicy = "Local" }
    #expect(await !fails(local, with: ["10.0.0.1:80": Self.silence]).contains(true))
    #expect(await fails(local, with: ["10.0.0.1:80": Self.refused]).last == true)
    #expect(loadBalancerPorts { $0.spec.loadBalancerSourceRanges = ["10.0.0.0/24"] }.isEmpty)
  }

  @Test("An address of IPv6 fails only while the Service answers in that family")
  func dualStack() async {
    var service = Service(named: "web", in: "shop")
    service.spec.type = "LoadBalancer"
    service.spec.clusterIPs = ["10.96.0.7", "fd00:10:96::7"]
    service.spec.ports = [ServicePort(name: "", protocol: "TCP", port: 80)]
    service.status.loadBalancer.ingress = [.init(ip: "10.0.0.200"), .init(ip: "fd00::200")]
    let both = LoadBalancerPort.all(of: service) { $0 }
    var failures = ["fd00::200:80": Self.refused]
    #expect(await fails(both, with: failures).last == true)
    failures["fd00:10:96::7:80"] = Self.refused
    #expect(await !fails(both, with: failures).contains(true))
  }

  @Test("No probe goes to another machine")
  func ownOnly() {
    #expect(Set(loadBalancerPorts().map { "\($0.host)" }) == ["10.0.0.1"])
  }
}
