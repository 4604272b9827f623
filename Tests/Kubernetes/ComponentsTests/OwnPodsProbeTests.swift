import Logging
import Membership
import Platform
import Probes
import Projections
import Testing

@testable import NodeServices
@testable import PodNetwork

/// Ten pods, of which one drops pings. It may also be cut off, which a cached address hides.
private final class FakePods: OwnPods, ProbeSender {
  let addresses = (1...10).map { Host.ipv4(0x0af4_0000 + $0) }
  let isCutOff: Bool
  let pings = Shared(0)
  private let isCached = Shared(true)

  private let silent: Set<Host>

  /// - Parameter silent: the addresses that answer no ping, by default that of the ninth pod.
  init(isCutOff: Bool = false, silent: Set<Host> = [.ipv4(0x0af4_0009)]) {
    self.isCutOff = isCutOff
    self.silent = silent
  }

  func forget(_ address: Host) { isCached.replace(by: false) }
  func isUnresolved(_ address: Host) -> Bool { isCutOff && !isCached.value }

  func ping(_ host: Host, size: Int, limit: Duration) throws(Failure) {
    pings.withLock { $0 += 1 }
    if silent.contains(host) { throw Failure("no answer") }
  }

  func knock(at host: Host, port: UInt16) { Issue.record("a real pod gets a connection") }
  func resolve(at host: Host, domain: String) { Issue.record("a real pod gets a question") }
}

@Suite("The ways to real pods")
struct OwnPodsProbeTests {
  private func failures(_ pods: FakePods, fromMachine: FakePods? = nil, rounds: Int) async
    -> [ProbeStep?]
  {
    var probe = OwnPodsProbe(
      name: "n1", pods: pods, pod: pods, machine: fromMachine ?? pods, logger: Logger(label: "test")
    )
    var steps: [ProbeStep?] = []
    for _ in 0..<rounds { steps.append(await probe.attempt().failedStep) }
    return steps
  }

  @Test("A pod that is cut off gets its turn, and then fails in every round")
  func cutOff() async {
    let steps = await failures(FakePods(isCutOff: true), rounds: 5)
    #expect(steps == [nil, nil, .ownPods, .ownPods, .ownPods])
  }

  @Test("A pod that only drops pings is no failure, and a round tries four pods")
  func ownFirewall() async {
    let pods = FakePods(isCutOff: false)
    #expect(await failures(pods, rounds: 3) == [nil, nil, nil])
    #expect(pods.pings.value == 3 * 4 + 2)
  }

  @Test("A pod that answers only its machine fails, unless no ping is forwarded")
  func notForwarded() async {
    let machine = FakePods(silent: [])
    #expect(await failures(FakePods(), fromMachine: machine, rounds: 3).last == .ownPods)
    let noPings = FakePods(silent: Set(machine.addresses + [ProbePlaces.outsideAddress]))
    #expect(await failures(noPings, fromMachine: machine, rounds: 3) == [nil, nil, nil])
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
