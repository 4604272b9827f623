import Fakes
import FeatureKit
import Membership
import NodeKit
import Platform

/// Keepers with work to do, and the laws that they must keep. The laws know nothing of that work:
/// they compare the machine with what an undisturbed run leaves.
struct KeeperLaws: Sendable, CustomStringConvertible {
  let description: String
  /// The rounds that the work takes. Each is an hour, and gives each keeper at most one pass.
  var rounds = usualRounds
  /// Prepares a node, and returns the keepers.
  let prepare: @Sendable (FakeNode) async throws -> [any Keeper]

  private static let usualRounds = 3
  /// The calls that a keeper does without, at any fault or only at the one named last.
  private static let dispensable = [
    // The trial of the device. The real one follows, and fails in the same way if it has to.
    "PodNetworkFeature: ip link set muster0 up", "Networking: ip -force -batch - link del muster0",
    "encryption: ip link set muster0 up",
    "encryption: unshare --net ip link add muster1 type wireguard",
    // It repeats its record until that has come back to it, and the first one is enough.
    "encryption: append",
    // A lost node is expected to be silent.
    "watches: \(API.membershipState.path)",
    // If no API server answers a node, its Node turns NotReady, which fails `health`.
    "watches: watch hangs",
  ]

  private func play<Value>(_ body: (KeeperBench, FakeNode) async -> Value) async throws -> Value {
    try await FakeNode.with { node in
      let bench = KeeperBench(try await prepare(node), clock: node.machine.clock)
      node.machine.disturb(nil)
      let value = await body(bench, node)
      await bench.stop()
      return value
    }
  }

  static func settle(_ bench: KeeperBench, rounds: Int = usualRounds) async {
    for _ in 0..<rounds { await bench.leap(by: .seconds(3600)) }
  }

  /// Returns the broken laws, and the number of runs.
  /// - Parameter sample: about how many of the calls are disturbed, at even distances.
  func check(sample: Int = .max) async throws -> (violations: [String], runs: Int) {
    var violations: [String] = []
    let (goal, calls) = try await play { bench, node in
      let machine = node.machine
      await Self.settle(bench, rounds: rounds)
      let reference = (machine.state, machine.calls.value)
      violations += await reports(bench, node).map { "fails undisturbed: \($0)" }
      violations += await checkIdle(bench, machine)
      return reference
    }
    var runs = 1
    let distance = max(1, calls.count / sample)
    for (number, call) in calls.enumerated()
    where number.isMultiple(of: distance) && violations.count < 8 {
      for fault in FakeMachine.Fault.allCases where call.isProgram || !fault.isNoise {
        let found = try await play { await disturb(number, by: fault, $0, $1, goal: goal) }
        violations += found.map { "\($0), if call \(number) \(fault): \(call.name)" }
        runs += 1
      }
    }
    return (violations, runs)
  }

  /// Returns the problems that `status` shows.
  private func reports(_ bench: KeeperBench, _ node: FakeNode) async -> [String] {
    guard let rollout = await node.pausedRollout else { return bench.alerts }
    return bench.alerts + [rollout.position.problem]
  }

  private func checkIdle(_ bench: KeeperBench, _ machine: FakeMachine) async -> [String] {
    let before = machine.state
    machine.disturb(nil)
    await Self.settle(bench)
    // A trash with volumes is not idle: it counts their hours.
    let writes = machine.calls.value.filter { $0.isChange && !$0.name.hasSuffix("trash-ages.json") }
    var violations = (writes.map(\.name) + machine.differences(to: before)).map {
      "writes while idle: \($0)"
    }
    for days: Int64 in [400, -400, 0] {
      machine.clock.wallShift.replace(by: .seconds(days * 86_400))
      await Self.settle(bench)
      violations += Set(before.keys).subtracting(machine.state.keys).map {
        "deletes after a jump: \($0)"
      }
    }
    return violations
  }

  private func disturb(
    _ number: Int, by fault: FakeMachine.Fault, _ bench: KeeperBench, _ node: FakeNode,
    goal: [String: String]
  ) async -> [String] {
    let machine = node.machine
    let kept = Set(machine.state.keys).intersection(goal.keys)
    machine.disturb((number, fault))
    await Self.settle(bench, rounds: rounds + 1)
    let reported = await reports(bench, node)
    var violations = kept.subtracting(machine.state.keys).map { "deletes \($0)" }
    if reported.isEmpty, let open = machine.differences(to: goal).first {
      violations.append("claims success without \(open)")
    }
    let words = fault == .fails ? FakeMachine.words : "in time"
    let name = machine.calls.value.dropFirst(number).first?.name ?? ""
    let isDispensable = ["", " \(fault)"].contains {
      Self.dispensable.contains("\(self): \(name)\($0)")
    }
    if !fault.isNoise, !isDispensable, !reported.contains(where: { $0.contains(words) }) {
      violations.append("hides the failure behind \(reported)")
    }
    if fault == .warns { violations += reported.map { "fails at a notice: \($0)" } }

    machine.disturb(nil)
    await node.resumeRollout()
    await Self.settle(bench, rounds: rounds)
    let left = await reports(bench, node) + machine.differences(to: goal)
    return violations + left.prefix(1).map { "does not recover: \($0)" }
  }
}

extension FakeMachine {
  func differences(to other: [String: String]) -> [String] {
    let state = state
    return Set(state.keys).union(other.keys).filter { state[$0] != other[$0] }.sorted()
  }
}
