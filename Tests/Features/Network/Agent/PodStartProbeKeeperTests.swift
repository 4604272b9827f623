import FeatureKit
import NodeKit
import Platform
import PodNetwork
import Projections
import Testing

@testable import Kubernetes
@testable import NetworkFeature

private final class FakeRuntime: PodStarter {
  let programs = Shared("first")
  let isBroken = Shared(false)
  let isReadOnly = Shared(false)
  let starts = Shared(0)

  var fingerprint: String { programs.value }

  func ping() {}

  func checkHostPrerequisites() throws { if isReadOnly.value { throw Failure("read-only") } }

  func startPod() throws {
    starts.withLock { $0 += 1 }
    if isBroken.value { throw Failure("exec format error") }
  }
}

@Suite("The probe that starts a pod", .timeLimit(.minutes(5)))
struct PodStartProbeKeeperTests {

  @Test("A pod that cannot be tried for five minutes fails the condition")
  func untried() async {
    let bench = KeeperBench([
      PodStartProbeKeeper(probeTargets: { ProbeTargets(runtime: .starting) }, waitingPods: { [] })
    ])
    await bench.pass(.seconds(290))
    #expect(bench.alerts == [] && bench.board.probes.isPending)
    await bench.pass(.seconds(20))
    #expect(bench.alerts.count == 1 && bench.board.probes.isPending)
  }

  @Test("It starts one at first, after a change of the programs, and for each pod that is stuck")
  func occasions() async throws {

    let runtime = FakeRuntime()
    let waiting = Shared<Set<String>>([])
    let probe = PodStartProbeKeeper(
      probeTargets: { ProbeTargets(runtime: .ready(runtime)) }, waitingPods: { waiting.value })
    let bench = KeeperBench([probe])
    await bench.pass(.seconds(60))
    #expect(runtime.starts.value == 1)
    runtime.programs.replace(by: "second")
    await bench.pass(.seconds(60))
    #expect(runtime.starts.value == 2)
    waiting.replace(by: ["one that waits for a volume"])
    await bench.pass(.seconds(60))
    #expect(runtime.starts.value == 3 && bench.board.probes.failures.isEmpty)

    runtime.isBroken.replace(by: true)
    waiting.withLock { _ = $0.insert("another") }
    await bench.pass(.seconds(25))
    #expect(bench.board.probes.failures.map(\.text) == ["no pod starts on n1: exec format error"])
    runtime.isBroken.replace(by: false)
    await bench.pass(.seconds(10))
    #expect(bench.board.probes.failures.isEmpty)

    runtime.isReadOnly.replace(by: true)
    await bench.pass(.seconds(25))
    #expect(bench.board.probes.failures.map(\.text) == ["no pod starts on n1: read-only"])
  }
}
