import AgentAPI
import Membership
import NodeRuntime
import Probes
import Projections
import Testing

@testable import Components
@testable import NodeServices
@testable import Platform

private final class FakeRuntime: PodStarter {
  let programs = Shared("first")
  let isBroken = Shared(false)
  let isReadOnly = Shared(false)
  let starts = Shared(0)

  var mark: String { programs.value }

  func greet() {}

  func checkMachine() throws { if isReadOnly.value { throw Failure("read-only") } }

  func startPod() throws {
    starts.withLock { $0 += 1 }
    if isBroken.value { throw Failure("exec format error") }
  }
}

@Suite("The probe that starts a pod", .timeLimit(.minutes(5)))
struct PodStartProbeTests {
  /// Never lets the 15 s of a slow start pass, since the fake runtime answers at once.
  private struct RoundClock: ServiceClock {
    let rounds: SteppedClock
    var now: UInt64 { rounds.now }
    var wall: Timestamp { rounds.wall }
    func sleep(_ duration: Duration) async -> Bool {
      duration < .seconds(15) ? await rounds.sleep(duration) : false
    }
  }

  @Test("It starts one at first, after a change of the programs, and for each pod that is stuck")
  func occasions() async throws {
    let clock = SteppedClock()
    let runtime = FakeRuntime()
    let waiting = Shared<Set<String>>([])
    let board = ProbeBoard()
    let probe = PodStartProbe(
      name: "n1", demand: { ProbeDemand(runtime: .ready(runtime)) }, waitingPods: { waiting.value },
      board: board, clock: RoundClock(rounds: clock), logger: quietLogger)
    let task = clock.start { await probe.run() }
    defer { task.cancel() }
    try await clock.pass(seconds: 60)
    #expect(runtime.starts.value == 1)
    runtime.programs.replace(by: "second")
    try await clock.pass(seconds: 60)
    #expect(runtime.starts.value == 2)
    waiting.replace(by: ["one that waits for a volume"])
    try await clock.pass(seconds: 60)
    #expect(runtime.starts.value == 3 && board.summary.failures.isEmpty)

    runtime.isBroken.replace(by: true)
    waiting.withLock { _ = $0.insert("another") }
    try await clock.pass(seconds: 25)
    #expect(board.summary.failures.map(\.text) == ["no pod starts on n1: exec format error"])
    runtime.isBroken.replace(by: false)
    try await clock.pass { board.summary.failures.isEmpty }

    runtime.isReadOnly.replace(by: true)
    try await clock.pass(seconds: 25)
    #expect(board.summary.failures.map(\.text) == ["no pod starts on n1: read-only"])
  }
}
