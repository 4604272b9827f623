// The services of the agent, each alone on a test clock.

import Basics
import Fakes
import FeatureKit
import Testing

@testable import Agent
@testable import Membership
@testable import NodeKit
@testable import Platform
@testable import Projections
@testable import Replication
@testable import Transport

@Suite("Services", .timeLimit(.minutes(5)))
struct ServiceTests {
  @Test("Services are cancelled, awaited and stopped in the reverse order of their start")
  func order() async {
    struct RecordingService: NodeService {
      let name: String
      let notes: Shared<[String]>
      func run() async {
        await VersionSignal().wait(above: 0)
        notes.withLock { $0.append("\(name) ended") }
      }
      func stop() async { notes.withLock { $0.append("\(name) stopped") } }
    }
    let stack = ServiceStack()
    let notes = Shared<[String]>([])
    stack.start([
      RecordingService(name: "a", notes: notes), nil, RecordingService(name: "b", notes: notes),
    ])
    await stack.stop()
    #expect(notes.value == ["b ended", "b stopped", "a ended", "a stopped"] && stack.isEmpty)
  }

  @Test("The service manager gets a line only when it changes")
  func serviceStatus() async {
    let clock = FakeClock()
    let line = Shared("a")
    let sent = Shared<[String]>([])
    await running(
      ServiceStatus(
        line: { line.value }, send: { text in sent.withLock { $0.append(text) } }, clock: clock),
      on: clock
    ) {
      try await clock.pass(.seconds(20))
      line.replace(by: "b")
      try await clock.pass(.seconds(20))
      #expect(sent.value == ["STATUS=a", "STATUS=b"])
    }
  }

  /// One waiting leave, which the cluster has accepted or not.
  final class Leave: IntentSource {
    let accepted: Shared<Result<Bool?, Failure>>
    let end = Shared<String?>(nil)

    init(_ accepted: Result<Bool?, Failure>) { self.accepted = Shared(accepted) }
    func isWaiting(_ kind: PendingIntent) -> Bool { kind == .leave && end.value == nil }
    func resume(_ kind: PendingIntent) -> Bool { false }
    func isAccepted(_ kind: PendingIntent) throws -> Bool? { try accepted.value.get() }
    func finish(_ kind: PendingIntent) { end.replace(by: "finished") }
    func drop(_ kind: PendingIntent) { end.replace(by: "dropped") }
  }

  @Test("An intent is finished if accepted, dropped if refused or long missing, and else kept")
  func intents() async {
    let cases: [(Result<Bool?, Failure>, early: String?, late: String?)] = [
      (.success(true), "finished", "finished"), (.success(false), nil, "dropped"),
      (.success(nil), nil, nil),
      (.failure(Failure("refused", .refused)), "dropped", "dropped"),
      (.failure(Failure("disk")), nil, nil),
      (.failure(Failure("away", .unreachable)), nil, nil),
    ]
    for (accepted, early, late) in cases {
      let leave = Leave(accepted)
      let changed = VersionSignal()
      let clock = FakeClock()
      await running(
        IntentSettler(intents: leave, changed: changed, clock: clock, logger: quietLogger),
        on: clock, idleAt: changed
      ) {
        try await clock.pass(.seconds(14))
        #expect(leave.end.value == early, "\(accepted)")
        try await clock.pass(.seconds(60))
        #expect(leave.end.value == late && clock.hasTimer == (late == nil), "\(accepted)")
      }
    }
  }

  @Test("A node with a leader asks nobody; one without asks until a peer knows of its demotion")
  func membershipCheck() async {
    let changes = VersionSignal()
    let silence = Shared(Duration.zero)
    let notices = Shared<[UInt64]>([])
    let clock = FakeClock()
    let nodes = TestNodes {
      SelfAnswer(
        standing: .member, cluster: $0.name == "n2" ? "other" : "own",
        workerSince: $0.name == "n2" ? 1 : 9)
    }
    let peers = [2, 3, 4].map {
      NodeAddress("n\($0)", at: TestLog.record($0).endpoints.cluster, key: TestLog.record($0).key)
    }
    let check = MembershipCheck(
      cluster: "own", contact: { (silence.value, false) }, contactChanges: changes,
      peers: { peers }, client: nodes,
      notify: {
        if case .demoted(let notice) = $0 { notices.withLock { $0.append(notice.workerSince) } }
      }, noteAlerts: { _ in }, clock: clock)
    await running(check, on: clock, idleAt: changes) {
      try await clock.pass(.seconds(60))
      #expect(nodes.requests.value.isEmpty && !clock.hasTimer)
      silence.replace(by: .seconds(5))
      changes.raise()
      try await clock.pass(.seconds(7))
      #expect(notices.value == [9, 9] && nodes.requests.value.count == 4)
    }
  }

  @Test(
    "Two agents are found if the old address answers from another start", arguments: [true, false])
  func duplicates(_ areTwo: Bool) async throws {
    let clock = FakeClock()
    let found = Shared(0)
    let record = TestLog.record(1)
    let old = try #require(Address("10.0.0.9:25000"))
    let nodes = TestNodes { ["start": areTwo ? "\($0.address)" : "same"] }
    let (moves, feed) = AsyncStream<AddressChange>.makeStream()
    feed.yield(
      AddressChange(node: record.id, key: record.key, from: old, to: record.endpoints.cluster))
    let watch = DuplicateDetector(
      moves: moves, log: TestLog(), client: nodes, found: { _ in found.withLock { $0 += 1 } },
      clock: clock)
    if areTwo {
      await running(watch, on: clock) { try await clock.pass(.seconds(25)) }
    } else {
      feed.finish()
      await watch.run()
    }
    #expect(found.value == (areTwo ? 3 : 0) && nodes.requests.value.count == (areTwo ? 6 : 2))
  }

  @Test("A worker of the old cluster that asks for it is invited, ever more rarely")
  func predecessor() async throws {
    let text = """
      {"proof": {"source": "a", "index": 1, "cluster": "b", "key": "", "hashes": []}, "machines": [
       {"name": "w1", "isControlPlane": false, "address": "10.0.0.2:25000",
        "key": "\(TestLog.record(2).key)"}]}
      """
    let clock = FakeClock()
    let times = Shared<[UInt64]>([])
    let notifier = PredecessorNotifier(
      predecessor: try JSON.decode(Succession.self, Array(text.utf8)), name: "n1",
      address: TestLog.record(1).endpoints.cluster,
      state: Shared(SuccessionState()), isListening: { true }, takeRejectedConnection: { false },
      invitation: {
        times.withLock { $0.append(clock.now.nanoseconds / 1_000_000_000) }
        return "string"
      }, client: TestNodes { _ in SuccessionAnswer(wantsInvitation: true) }, clock: clock,
      logger: quietLogger)
    await running(notifier, on: clock) { try await clock.pass(.seconds(120)) }
    #expect(times.value == [0, 20, 50, 110])
  }

  @Test("An announcement is repeated until it has an outcome, and an earlier role's is not")
  func endpoints() async {
    let announcements = VersionSignal()
    let reports = Shared(0)
    let clock = FakeClock()
    announcements.raise()
    let reporter = EndpointReporter(
      announcements: announcements, after: 1,
      report: {
        reports.withLock { $0 += 1 }
        return reports.value < 3 ? .unknown(reason: "") : .committed(first: 1, last: 1)
      }, pause: { .seconds(1) }, refusal: "", clock: clock, logger: quietLogger)
    await running(reporter, on: clock, idleAt: announcements) {
      try await clock.pass(.seconds(10))
      #expect(reports.value == 0)
      announcements.raise()
      try await clock.pass(.seconds(10))
      #expect(reports.value == 3 && !clock.hasTimer)
    }
  }

  @Test("An API server's change is recorded once it has lasted ten seconds, and a flap never")
  func apiServerMonitor() async {
    struct Probe: ReadinessProbe {
      let state: Shared<Bool>
      func isReady() -> Bool { state.value }
      func close() {}
    }
    let clock = FakeClock()
    let state = Shared(true)
    let recorded = Shared(true)
    let reports = Shared(0)
    let watch = APIServerMonitor(
      endpoint: TestLog.record(1).endpoints.cluster, isSupervised: false,
      probe: Probe(state: state), recorded: { recorded.value },
      report: {
        recorded.replace(by: $0)
        reports.withLock { $0 += 1 }
        return nil
      }, clock: clock, logger: quietLogger)
    await running(watch, on: clock) {
      for isReady in [true, false, true, false, true, false] {
        state.replace(by: isReady)
        try await clock.pass(.seconds(8))
      }
      #expect(reports.value == 0)
      try await clock.pass(.seconds(4))
      #expect(reports.value == 1 && !recorded.value)
    }
  }

  @Test("Failing conditions are sent every five seconds, their end once, and else nothing")
  func componentProblems() async {
    let clock = FakeClock()
    let board = ConditionBoard(clock: clock)
    let nodes = TestNodes { _ in "" }
    let server = TestLog.record(2)
    let reporter = ConditionReporter(
      board: board,
      servers: { [NodeAddress("n2", at: server.endpoints.cluster, key: server.key)] },
      client: { nodes }, clock: clock, logger: quietLogger)
    await running(reporter, on: clock) {
      try await clock.pass(.seconds(30))
      #expect(nodes.requests.value.isEmpty)
      board.post(
        [Condition(failing: Alert(.components, text: "it ended", fix: ""))], from: .components)
      try await clock.pass(.seconds(11))
      #expect(
        nodes.requests.value.count == 3)
      board.post([], from: .components)
      try await clock.pass(.seconds(30))
      #expect(nodes.requests.value.count == 4)
    }
  }
}
