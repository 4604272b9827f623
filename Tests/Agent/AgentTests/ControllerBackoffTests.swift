import Basics
import Testing

@testable import Agent
@testable import Membership

@Suite struct ControllerBackoffTests {
  /// Plays turns of ten seconds, and returns for how many seconds after the last a drain waits.
  private func delay(after turns: [Component], pause: Int = 0) -> Int {
    var backoff = ControllerBackoff()
    var now = Instant.zero + .seconds(1000)
    for (index, component) in zip(UInt64(1)..., turns) {
      var rollout = Rollout(RolloutPlan(.restart), at: index)
      rollout.position.step = RolloutStep(node: NodeID(1), joinIndex: 1, component: component)
      now += .seconds(pause)
      backoff.observe(rollout, at: now)
      now += .seconds(10)
      backoff.observe(nil, at: now)
    }
    return (0..<200).count { backoff.mayBeBehind(at: now + .seconds($0)) }
  }

  @Test("A drain waits only after many restarts of API servers in a row, with the same controllers")
  func delays() {
    let four = [Component](repeating: .apiserver, count: 4)
    #expect(delay(after: four) == 60)
    #expect(delay(after: four + [.scheduler]) == 50)
    #expect(delay(after: Array(four.dropLast())) == 0)
    #expect(delay(after: four + [.controllers]) == 0)
    #expect(delay(after: four, pause: 130) == 0)
  }
}
