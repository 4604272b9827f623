import FakeKubernetes
import Fakes
import Kubernetes
import Platform
import Testing

@testable import Rules

/// What holds for every controller.
@Suite struct ControllerLawTests {
  @Test("Every controller has a case, and a name of its own")
  func complete() {
    let names = allControllers.map(\.name) + ["drain", "withdrawal"]
    #expect(Set(ControllerCase.all.map(\.controller.name)).sorted() == names.sorted())
  }

  @Test("Once its work is done, it sends nothing but its watches", arguments: ControllerCase.all)
  func idle(_ example: ControllerCase) async throws {
    let bench = try ControllerBench(example)
    #expect(!example.isDone(bench))
    bench.start()
    try await bench.wait(for: "the work") { example.isDone(bench) && example.isRestDone(bench) }
    try await bench.settle()
    let sent = bench.api.requests.count
    bench.clock.advance(by: .seconds(3600))
    try await bench.nextPass()
    #expect(bench.api.requests[sent...].allSatisfy { $0.hasPrefix("watch") })
  }

  @Test(
    "A refused request is quoted, logged and retried, and holds up no other",
    arguments: ControllerCase.all)
  func refused(_ example: ControllerCase) async throws {
    let bench = try ControllerBench(example)
    func quotes(_ line: String) -> Bool { line.hasSuffix(": a policy says no") }
    bench.api.set(.refuse("a policy says no"), for: example.request)
    bench.start()
    try await bench.wait(for: "the alert") { bench.alerts.contains(where: quotes) }
    try await bench.wait(for: "the log line") { bench.logLines.value.contains(where: quotes) }
    try await bench.wait(for: "the other work") { example.isRestDone(bench) }
    #expect(!example.isDone(bench))

    bench.api.set(nil, for: example.request)
    try await bench.wait(for: "the retry") { example.isDone(bench) }
    try await bench.wait(for: "the end of the alert") { bench.loop.lastingFailures.isEmpty }
  }

  @Test("A request that hangs holds up no other, and is sent once", arguments: ControllerCase.all)
  func delayed(_ example: ControllerCase) async throws {
    let bench = try ControllerBench(example)
    bench.api.set(.delay, for: example.request)
    bench.start()
    try await bench.wait(for: "the request") { bench.api.requests.contains(example.request) }
    try await bench.wait(for: "the other work") { example.isRestDone(bench) }
    let passes = bench.loop.passes.version
    try await bench.wait(for: "further passes") {
      bench.host.signals[0].raise()
      return bench.loop.passes.version > passes + 3
    }
    #expect(bench.api.requests.count { $0 == example.request } == 1)
  }

  @Test(
    "A leader that has lost its majority or its office changes nothing",
    arguments: ControllerCase.all)
  func lostLeadership(_ example: ControllerCase) async throws {
    let bench = try ControllerBench(example)
    bench.host.state.hasMajority = false
    bench.start()
    try await bench.wait(for: "a plan") {
      bench.loop.state.needsConfirmation || example.isDone(bench)
    }
    try await bench.nextPass()
    if example.controller.needsLeadership {
      bench.host.state.isDeposed = true
      bench.host.state.hasMajority = true
      bench.host.state.isLeading = true
      try await bench.nextPass()
    }
    #expect(bench.api.writes == [])
    #expect(bench.host.errands.value.allSatisfy { $0.isReadOnly })

    bench.host.state.isDeposed = false
    bench.host.state.hasMajority = true
    bench.host.state.isLeading = example.controller.needsLeadership
    try await bench.wait(for: "the work") { example.isDone(bench) }
  }

  @Test("Nothing is changed or reported before the cache is filled", arguments: ControllerCase.all)
  func emptyCache(_ example: ControllerCase) async throws {
    let bench = try ControllerBench(example)
    bench.api.set(.delay, for: "list")
    bench.start()
    try await bench.nextPass()
    #expect(!bench.loop.state.isComplete)
    #expect(bench.api.writes == [] && bench.alerts == [])

    bench.api.set(nil, for: "list")
    try await bench.wait(for: "the work") { example.isDone(bench) }
  }
}
