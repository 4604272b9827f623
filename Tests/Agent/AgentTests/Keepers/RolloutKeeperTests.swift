import Basics
import Fakes
import Projections
import Testing

@testable import Agent
@testable import Membership
@testable import NodeKit
@testable import Platform

/// Three nodes with ready API servers, whose answers a test decides.
private struct RolloutBench {
  let log = TestLog()
  let clock = FakeClock.forKeepers()
  let isLogFull = Shared(false)
  /// What the leader did, like `ask n2` and `drain n2`.
  let done = Shared<[String]>([])
  let down = Shared<Set<String>>([])

  init(_ plan: RolloutPlan, first: [String: String] = [:]) {

    for n in 1...3 as ClosedRange<UInt64> {
      if n > 1 { log.admit(n) }
      report(n, isReady: true)
    }
    log.append(.setup(.settingsRecorded(Setting.list(first))))
    log.append(.setup(.rolloutBegun(plan)))
  }

  func report(_ n: UInt64, isReady: Bool) {
    var endpoints = TestLog.record(n).endpoints
    endpoints.apiserver = Address("10.0.0.\(n):6443")
    log.append(
      .endpointRefreshed(
        .init(
          node: NodeID(n), endpoints: endpoints, apiserverReady: isReady,
          version: "0.7.0+kubernetes.1.34.3")))
  }

  var position: RolloutPosition? { get async { await log.cluster().setup.rollout?.position } }

  func driver(
    podsLeft: String? = nil,
    rewriting: @escaping @Sendable (String?) throws -> String? = { _ in nil },
    _ answer: @escaping @Sendable (String, StepRequest) throws -> StepOutcome
  ) -> KeeperBench {
    let driver = RolloutKeeper(
      log: log,
      leading: {
        let cluster = await log.cluster()
        let seen = cluster.nodes.map {
          ($0.id, ObservedHealth.NodeObservation(ready: !down.value.contains($0.name)))
        }
        let health = ObservedHealth(
          observer: NodeID(1), observation: Observation(fit: Set(cluster.nodes.map(\.id))),
          observations: Dictionary(uniqueKeysWithValues: seen))
        return (cluster, health)
      },
      ask: { member, request in
        done.withLock { $0.append("ask \(member.name)") }
        return try answer(member.name, request)
      },
      drain: { name in
        done.withLock { $0.append("drain \(name)") }
        return podsLeft
      }, rewriteSecrets: { try rewriting($0) }, beginWithSecrets: {},
      append: {
        if isLogFull.value { throw Failure("the log is full") }
        log.append(.setup(.rolloutAdvanced($0)))
      }, clock: clock)
    return KeeperBench([driver], clock: clock)
  }
}

@Suite struct RolloutKeeperTests {
  private let flag = RolloutPlan(changing: [Setting("kube-apiserver.v", "2")])

  @Test("The next API server waits until the last one serves, and for its own node")
  func waits() async {
    let bench = RolloutBench(flag)
    bench.down.replace(by: ["n3"])
    let driver = bench.driver { name, _ in
      if name == "n1" { bench.report(1, isReady: false) }
      return .done
    }
    await driver.pass(.seconds(30))
    #expect(bench.done.value == ["ask n1"])
    bench.report(1, isReady: true)
    await driver.pass(.seconds(30))
    #expect(bench.done.value == ["ask n1", "ask n2"])
    bench.down.replace(by: [])
    await driver.pass(.seconds(30))
    #expect(await bench.position?.stage == .finished && !driver.hasTimer)
  }

  @Test("An add-on goes on without a server that is out of contact")
  func leavesOut() async {
    let bench = RolloutBench(RolloutPlan(changing: [Setting("network-policy", "on")]))
    bench.down.replace(by: ["n2"])
    await bench.driver { _, _ in .done }.pass(.seconds(30))
    #expect(await bench.position?.stage == .finished && bench.done.value == ["ask n1", "ask n3"])
  }

  @Test("A step that cannot be recorded is reported, and not taken again")
  func unrecorded() async {
    let bench = RolloutBench(flag)
    let driver = bench.driver { _, _ in .done }
    bench.isLogFull.replace(by: true)
    await driver.pass(.seconds(30))
    #expect(driver.alerts == ["on n1, muster cannot go on with the rollout: the log is full"])
    bench.isLogFull.replace(by: false)
    await driver.pass(.seconds(30))
    #expect(driver.alerts == [] && bench.done.value == ["ask n1", "ask n2", "ask n3"])
  }

  @Test("A node that fails its requests for two minutes is reported, unless it is out of contact")
  func failingRequests() async {
    let bench = RolloutBench(flag)
    let driver = bench.driver { name, _ in
      guard name != "n2" else { throw Failure("no") }
      return .done
    }
    await driver.pass(.seconds(115))
    #expect(driver.alerts == [])
    await driver.pass(.seconds(10))
    #expect(driver.alerts == ["the rollout waits, since n2 does not take its turn: no"])
    bench.down.replace(by: ["n2"])
    await driver.pass(.seconds(1))
    #expect(driver.alerts == [])
  }

  @Test("A setting that fails is taken back in reverse order, with the reason")
  func takesBack() async {
    let bench = RolloutBench(flag)
    let driver = bench.driver { name, _ in name == "n2" ? .failed(reason: "it ended") : .done }
    await driver.pass(.seconds(30))
    #expect(bench.done.value == ["ask n1", "ask n2", "ask n2", "ask n1"])
    let position = await bench.position
    #expect(position?.stage == .aborted && position?.problem == "n2: it ended")
  }

  @Test(
    "A drain that does not end pauses an upgrade after five minutes, unless it is forced",
    arguments: [false, true])
  func drain(isForced: Bool) async {
    var plan = RolloutPlan(.upgrade, of: [.kubelet])
    plan.isForced = isForced
    let bench = RolloutBench(plan)
    let driver = bench.driver(podsLeft: "1 pod") {
      $1.isDrained || $0 != "n1" ? .done : .needsDrain
    }
    await driver.pass(.seconds(290))
    #expect(await bench.position?.stage == .running && bench.done.value.last == "drain n1")
    await driver.pass(.seconds(30))
    #expect(await bench.position?.stage == (isForced ? .finished : .paused))
  }

  @Test("No API server drops a key before every Secret was written again")
  func rewrites() async {
    let plan = RolloutPlan(changing: [Setting(SettingKey.previousSecretsKey, nil)])
    let bench = RolloutBench(plan, first: [SettingKey.previousSecretsKey: "none"])
    let driver = bench.driver(rewriting: { page in
      guard page == nil else { throw Failure("a webhook refuses") }
      return "second"
    }) { _, _ in .done }
    await driver.pass(.seconds(30))
    #expect(await bench.position?.stage == .paused && bench.done.value == [])
  }

}
