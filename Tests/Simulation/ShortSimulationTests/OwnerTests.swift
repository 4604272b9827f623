import Simulator
import Testing

/// `muster-sim --owner` draws many more plans, and `AlarmBugTests` test the observer.
@Suite("The owner hears of each fault, and of its end")
struct OwnerTests {
  @Test("A power cut and a cut overlap, and cost the quorum")
  func overlap() {
    let faults = [
      LongFault(.powerCut, at: 0, during: 5..<150), LongFault(.cut, at: 1, during: 20..<155),
    ]
    let world = OwnerTrial(seed: 1, plan: FaultPlan(servers: 3, faults)).world
    #expect(world.violation == nil)
    #expect(world.statistics.owner["alarms due"] == 3)
  }

  @Test("Maintenance does not excuse the outage that a hanging disk adds")
  func diskBesideMaintenance() {
    let faults = [
      LongFault(.maintenance, at: 1, during: 20..<200),
      LongFault(.hangingDisk, at: 0, during: 40..<190),
    ]
    #expect(OwnerTrial(seed: 1, plan: FaultPlan(servers: 3, faults)).world.violation == nil)
  }

  @Test("A server that is back from its reboot in time gives no message")
  func reboot() {
    let plan = FaultPlan(servers: 3, [LongFault(.reboot, at: 0, during: 20..<80)])
    let world = OwnerTrial(seed: 1, plan: plan).world
    #expect(world.violation == nil)
    #expect(world.nodes[0].boot > 1 && world.statistics.owner["messages"] == 0)
  }
}
