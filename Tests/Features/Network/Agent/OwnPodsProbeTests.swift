import Basics
import Membership
import Platform
import Projections
import Testing

@testable import NetworkFeature
@testable import PodNetwork

/// Ten pods, of which one drops pings. It may also be cut off, which a cached address hides.
private final class FakePods: OwnPods, ProbeSender {
  let addresses = (1...10).map { Host.ipv4(0x0af4_0000 + $0) }
  let isCutOff: Bool
  let pings = Shared(0)
  private let isCached = Shared(true)

  init(isCutOff: Bool) { self.isCutOff = isCutOff }

  func forget(_ address: Host) { isCached.replace(by: false) }
  func isUnresolved(_ address: Host) -> Bool { isCutOff && !isCached.value }

  func ping(_ host: Host, size: Int, limit: Duration) throws(Failure) {
    pings.withLock { $0 += 1 }
    if host == addresses[8] { throw Failure("no answer") }
  }

  func knock(at host: Host, port: UInt16) { Issue.record("a real pod gets a connection") }
  func resolve(at host: Host, domain: String) { Issue.record("a real pod gets a question") }
}

@Suite("The ways to real pods")
struct OwnPodsProbeTests {
  private func failures(_ pods: FakePods, rounds: Int) async throws -> [ProbeStep?] {
    var probe = OwnPodsProbe(name: "n1", pods: pods, machine: pods)
    var steps: [ProbeStep?] = []
    for _ in 0..<rounds { steps.append(try await probe.attempt().failedStep) }
    return steps
  }

  @Test("A pod that is cut off gets its turn, and then fails in every round")
  func cutOff() async throws {
    let steps = try await failures(FakePods(isCutOff: true), rounds: 5)
    #expect(steps == [nil, nil, .ownPods, .ownPods, .ownPods])
  }

  @Test("A pod that only drops pings is no failure, and a round tries four pods")
  func ownFirewall() async throws {
    let pods = FakePods(isCutOff: false)
    #expect(try await failures(pods, rounds: 3) == [nil, nil, nil])
    #expect(pods.pings.value == 3 * 4 + 1)
  }

  @Test(
    "A route conflicts only if it is more specific than that to another node's pods",
    arguments: [
      "10.244.1.0/25": true, "10.244.1.7": true, "10.244.1.0/24": false, "10.244.0.0/16": false,
      "10.244.0.7": false, "10.244.9.0/25": false,
    ])
  func foreignRoute(destination: String, conflicts: Bool) throws {
    let ranges = try #require(PodRanges("10.244.0.0/16"))
    let route = try #require(KernelRoute(to: destination, over: "br0"))
    #expect((route.conflict(in: ranges, ownNumber: 0, numbers: [0, 1]) != nil) == conflicts)
  }
}
