import Basics
import Membership
import Testing

@testable import Rules

@Suite struct ReconciliationTests {
  /// Deletes all ConfigMaps.
  private struct Sweeper: Controller {
    let name = "sweeper"

    func plan(_ pass: inout ControllerPass) {
      for map in pass.list(ConfigMap.all) ?? ObjectList() {
        pass.change("delete \(map.fullName)", .write(.delete, map))
      }
    }
  }

  private var state = Reconciliation(Sweeper())
  private let refusal = ChangeOutcome.failed(.refused("no", mayPass: false))

  private mutating func pass(_ names: [String], at now: Instant) -> [PlannedChange] {
    var objects = CachedObjects()
    objects[ConfigMap.all] = ObjectList(
      names.map { ConfigMap(named: $0, in: $0.hasPrefix("shop") ? "shop" : "") })
    let situation = Situation(
      cluster: Cluster(), objects: objects, isLeading: true, signs: LastContacts(at: .zero),
      now: now, wallTime: Timestamp(milliseconds: 0))
    return state.pass(in: situation, isConfirmed: true)
  }

  /// Returns the milliseconds of the attempts in a minute, and those of the first alert.
  private mutating func attempts(ending outcome: ChangeOutcome) -> (times: [Int], alert: Int?) {
    var times: [Int] = []
    var alert: Int?
    for time in stride(from: 0, to: 60_000, by: 100) {
      for change in pass(["a"], at: .zero + .milliseconds(time)) {
        times.append(time)
        state.finish(change, with: outcome, at: .zero + .milliseconds(time))
      }
      if alert == nil, !state.lastingFailures.isEmpty { alert = time }
    }
    return (times, alert)
  }

  @Test("Retries slow down to one in 10 s, are counted, and cause an alert after 5 s")
  mutating func backOff() {
    let (times, alert) = attempts(ending: refusal)
    #expect(times.prefix(10) == [0, 100, 300, 700, 1500, 3100, 6300, 12_700, 22_700, 32_700])
    #expect(alert == 6300 && state.failureCount == times.count)
    #expect(state.wakeTime == Instant.zero + .milliseconds(62_700))
    let changes = pass(["a", "b"], at: .zero + .seconds(60))
    #expect(changes.map(\.action) == ["delete b"])
  }

  @Test("Writes without an effect end in an alert", arguments: [WriteOutcome.done, .outdated])
  mutating func inVain(_ outcome: WriteOutcome) throws {
    let alert = attempts(ending: .written(outcome)).alert
    #expect(try #require(alert) > 20_000)
  }

  @Test("An eviction that a budget postpones is tried each second, and is no failure")
  mutating func postponed() {
    let (times, alert) = attempts(ending: .written(.postponed))
    #expect(times.count == 60 && alert == nil)
  }

  @Test("However many failing changes hang, a new one starts at once, and each gets its turn")
  mutating func places() {
    let names = (0..<100).map { "a\($0)" }
    while case let changes = pass(names, at: .zero), !changes.isEmpty {
      for change in changes { state.finish(change, with: refusal, at: .zero) }
    }
    let hanging = pass(names, at: .zero + .seconds(1))
    let new = pass(names + ["b"], at: .zero + .seconds(1))
    #expect(!hanging.isEmpty && new.map(\.action) == ["delete b"])
    for change in hanging { state.finish(change, with: refusal, at: .zero + .seconds(6)) }
    let next = pass(names, at: .zero + .seconds(20)).map(\.action)
    #expect(!next.isEmpty && Set(next).isDisjoint(with: hanging.map(\.action)))
  }

  @Test("A fight with another controller costs one write a second")
  mutating func fight() {
    var writes = 0
    for step in 0..<100 {
      let now = Instant.zero + .milliseconds(100 * step)
      for change in pass(["a"], at: now) {
        writes += 1
        state.finish(change, with: .written(.done), at: now)
      }
      _ = pass([], at: now)
    }
    #expect(writes == 10)
  }

  @Test("A namespace with many changes delays no other")
  mutating func turns() {
    let started = pass((0..<100).map { "a\($0)" } + ["shop"], at: .zero)
    #expect(started.count == 32 && started.contains { $0.namespace == "shop" })
  }
}
