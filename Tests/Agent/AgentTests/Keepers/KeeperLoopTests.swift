import Basics
import Fakes
import FeatureKit
import Membership
import Platform
import Projections
import Testing

@Suite("The loop and the board", .timeLimit(.minutes(5)))
struct KeeperLoopTests {
  private struct ScriptedKeeper: Keeper {
    var condition: ConditionID = "a"
    let duty = "work"
    var signals: [VersionSignal] = []
    let script: @Sendable (inout KeeperPass) async throws -> Void

    func pass(_ pass: inout KeeperPass) async throws { try await script(&pass) }
  }

  @Test(
    "An error counts after 5 s and silence after 30, and both end within 10 s of their cause",
    arguments: [(Basics.ExitStatus.failed, 5), (.unreachable, 30)])
  func retries(status: Basics.ExitStatus, seconds: Int) async {
    let isBroken = Shared(true)
    let bench = KeeperBench([
      ScriptedKeeper { _ in if isBroken.value { throw Failure("no", status) } }
    ])
    await bench.pass(.seconds(seconds - 1))
    #expect(bench.alerts == [] && bench.board.conditions.map(\.unknownSince) == [.zero])
    await bench.pass(.seconds(2))
    #expect(bench.alerts == ["on n1, muster cannot work: no"])
    await bench.pass(.seconds(3600))
    isBroken.replace(by: false)
    await bench.pass(.seconds(10))
    #expect(bench.board.conditions == [Condition("a", of: "n1")] && !bench.hasTimer)
  }

  @Test("A problem stays while the passes that would find it throw")
  func findingStays() async {
    let keeper = ScriptedKeeper { pass in
      guard pass.clock.now == .zero else { throw Failure("no answer", .timedOut) }
      pass.report(Alert("a", text: "full", fix: ""))
      pass.again(after: .seconds(1))
    }
    let bench = KeeperBench([keeper])
    await bench.pass(.seconds(10))
    #expect(bench.alerts == ["full"])
  }

  @Test("A pass that never ends fails its condition, and holds up no other keeper and no stop")
  func hanging() async throws {
    let clock = FakeClock(isWallStopped: true)
    let board = ConditionBoard(clock: clock)
    let signal = VersionSignal()
    let passes = VersionSignal()
    let stuck = ScriptedKeeper { _ in
      passes.raise()
      await VersionSignal().wait(above: 0)
    }
    let other = ScriptedKeeper(condition: "b", signals: [signal]) { _ in passes.raise() }
    let stack = ServiceStack()
    stack.start([stuck, other].map { KeeperLoop($0, on: "n1", board: board, logger: quietLogger) })
    try await passes.wait { passes.version == 2 }
    clock.advance(by: stuck.longestPass)
    signal.raise()
    try await passes.wait { passes.version == 3 }
    #expect(board.alerts.map(\.condition) == ["a"])
    await stack.stop()
    #expect(board.conditions == [])
  }

  @Test("The report of a node of release 0.4.0 counts under its kind, for 15 s")
  func reports() throws {
    let clock = FakeClock.forKeepers()
    let board = ConditionBoard(clock: clock)
    let sent = #"[{"kind": "kubernetes", "text": "a\u001b", "fix": ""}]"#
    board.note(try JSON.decode([Alert].self, Array(sent.utf8)), from: NodeID(2))
    #expect(board.conditions.map(\.id) == ["kubernetes"] && board.ownAlerts == [])
    #expect(board.alerts.map { $0.text.contains("\u{1b}") } == [false])
    clock.advance(by: .seconds(15))
    #expect(board.alerts == [])
  }
}
