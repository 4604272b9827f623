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

  @Test(
    "Maintenance does not excuse that all servers stand still",
    arguments: [LongFault.Kind.pause, .sleep])
  func standstillBesideMaintenance(kind: LongFault.Kind) {
    let faults = [
      LongFault(.maintenance, at: 1, during: 20..<170), LongFault(kind, during: 25..<160),
    ]
    #expect(OwnerTrial(seed: 1, plan: FaultPlan(servers: 3, faults)).world.violation == nil)
  }

  @Test("Nor does planned work that has cost the quorum already")
  func standstillInPlannedOutage() {
    let faults = [
      LongFault(.maintenance, at: 0, during: 20..<100), LongFault(.reboot, at: 2, during: 60..<230),
      LongFault(.pause, during: 70..<200),
    ]
    #expect(OwnerTrial(seed: 1, plan: FaultPlan(servers: 3, faults)).world.violation == nil)
  }

  @Test(
    "Skipped time and wrong clocks hide no other fault",
    arguments: [
      // A server with an old log has an all-clear that is out of date.
      FaultPlan(
        servers: 5,
        [
          LongFault(.wrongClock(-3000), during: 34..<88),
          LongFault(.fullDisk, at: 1, during: 150..<300),
        ]),
      FaultPlan(
        servers: 3,
        [LongFault(.pause, during: 20..<160), LongFault(.wrongClock(-1600), during: 90..<200)]),
      FaultPlan(
        servers: 3,
        [LongFault(.pause, during: 20..<160), LongFault(.wrongClock(1600), during: 90..<200)]),
      FaultPlan(
        servers: 1,
        [LongFault(.sleep, during: 90..<250), LongFault(.wrongClock(4700), during: 10..<200)]),
      // The clock is corrected while the machine is off.
      FaultPlan(
        servers: 1,
        [LongFault(.powerCut, during: 100..<240), LongFault(.wrongClock(2619), during: 8..<160)]),
      // The sleep begins before the log has the jump.
      FaultPlan(
        servers: 1,
        [LongFault(.sleep, during: 23..<185), LongFault(.wrongClock(7348), during: 20..<245)]),
      FaultPlan(
        servers: 1, [LongFault(.sleep, during: 20..<160), LongFault(.fullDisk, during: 100..<230)]),
    ])
  func hiddenFaults(plan: FaultPlan) {
    #expect(OwnerTrial(seed: 1, plan: plan).world.violation == nil)
  }

  @Test("The reboot of the only voter does not excuse the other server's failed disk")
  func diskBesideOnlyVoter() {
    let faults = [
      LongFault(.reboot, at: 0, during: 27..<180), LongFault(.failingDisk, at: 1, during: 20..<230),
    ]
    #expect(OwnerTrial(seed: 1, plan: FaultPlan(servers: 2, faults)).world.violation == nil)
  }

  @Test("A server that is restarted after its alarm does not lose the all-clear")
  func restartInPlannedOutage() {
    let faults = [
      LongFault(.reboot, at: 0, during: 27..<200), LongFault(.failingDisk, at: 1, during: 20..<180),
    ]
    #expect(OwnerTrial(seed: 1, plan: FaultPlan(servers: 2, faults)).world.violation == nil)
  }

  @Test("A wrong time in the log does not prolong the other server's maintenance")
  func maintenanceAfterWrongClock() {
    let faults = [
      LongFault(.maintenance, at: 0, during: 97..<318),
      LongFault(.maintenance, at: 1, during: 105..<885),
      LongFault(.wrongClock(5205), at: 1, during: 67..<263),
    ]
    #expect(OwnerTrial(seed: 1, plan: FaultPlan(servers: 2, faults)).world.violation == nil)
  }

  @Test("A server whose full disk keeps the events from it speaks up if the leader cannot send")
  func onlySenderWithFullDisk() {
    let faults = [
      LongFault(.fullDisk, at: 1, during: 10..<150), LongFault(.noRoute, at: 0, during: 0..<150),
    ]
    #expect(OwnerTrial(seed: 1, plan: FaultPlan(servers: 2, faults)).world.violation == nil)
  }

  @Test("No all-clear comes before the log has what still fails after an outage")
  func earlyAllClear() {
    let faults = [
      LongFault(.pause, at: 2, during: 99..<286), LongFault(.fullDisk, at: 1, during: 110..<228),
      LongFault(.wrongClock(-4850), during: 86..<173),
    ]
    let trial = OwnerTrial(seed: 10_830_641, plan: FaultPlan(servers: 3, faults))
    #expect(trial.world.violation == nil)
  }

  @Test("The start of a server does not prolong another one's planned work")
  func startDuringReboot() {
    let faults = [
      LongFault(.maintenance, at: 0, during: 97..<351), LongFault(.reboot, at: 1, during: 96..<876),
    ]
    let world = OwnerTrial(seed: 10_840_311, plan: FaultPlan(servers: 2, faults)).world
    #expect(world.violation == nil)
  }

  @Test("Nor does a moment with a leader between two outages")
  func twoOutagesDuringReboot() {
    let faults = [
      LongFault(.maintenance, at: 2, during: 99..<231), LongFault(.reboot, at: 1, during: 55..<835),
      LongFault(.cut, at: 0, during: 14..<164),
    ]
    let world = OwnerTrial(seed: 10_850_055, plan: FaultPlan(servers: 3, faults)).world
    #expect(world.violation == nil)
  }

  @Test("Nor does a standstill of all servers that ends with a handover")
  func standstillDuringReboot() {
    #expect(OwnerTrial(seed: 10_850_546, plan: FaultPlan(seed: 10_850_546)).world.violation == nil)
  }

  @Test("An old all-clear in the log does not stand for that of a newer alarm")
  func oldAllClear() {
    let faults = [
      LongFault(.reboot, at: 0, during: 129..<909),
      LongFault(.maintenance, at: 1, during: 58..<838),
      LongFault(.wrongClock(6698), during: 23..<165),
    ]
    let world = OwnerTrial(seed: 10_840_530, plan: FaultPlan(servers: 2, faults)).world
    #expect(world.violation == nil)
  }

  @Test("The last server in line sends in time")
  func lastInLine() {
    let faults = [
      LongFault(.slowDisk, at: 0, during: 90..<268), LongFault(.fullDisk, at: 1, during: 116..<172),
      LongFault(.noRoute, at: 2, during: 0..<268),
    ]
    #expect(OwnerTrial(seed: 9_410_815, plan: FaultPlan(servers: 3, faults)).world.violation == nil)
  }

  @Test("A new leader does not ping before it knows of slow and full disks")
  func newLeader() {
    let faults = [
      LongFault(.powerCut, during: 26..<190), LongFault(.slowDisk, at: 1, during: 16..<242),
      LongFault(.fullDisk, at: 0, during: 46..<276),
    ]
    #expect(OwnerTrial(seed: 1578, plan: FaultPlan(servers: 3, faults)).world.violation == nil)
  }

  @Test("Nor does one that has just woken", arguments: [LongFault.Kind.pause, .sleep])
  func wokenLeader(kind: LongFault.Kind) {
    let faults = [
      LongFault(kind, during: 92..<226), LongFault(.failingDisk, at: 1, during: 125..<260),
      LongFault(.hangingDisk, at: 2, during: 146..<260),
    ]
    #expect(OwnerTrial(seed: 30657, plan: FaultPlan(servers: 3, faults)).world.violation == nil)
  }

  @Test("A leader that lasts for seconds between two outages does not vouch for that time")
  func briefLeader() {
    let faults = [
      LongFault(.powerCut, during: 12..<172), LongFault(.cut, at: 1, during: 32..<284),
      LongFault(.powerCut, at: 0, during: 180..<290),
    ]
    #expect(OwnerTrial(seed: 8_610_578, plan: FaultPlan(servers: 3, faults)).world.violation == nil)
  }

  @Test("Nor for a standby that it has found absent")
  func briefLeaderWithStandby() {
    let faults = [
      LongFault(.powerCut, during: 28..<189), LongFault(.maintenance, at: 0, during: 95..<240),
      LongFault(.maintenance, at: 1, during: 23..<257),
    ]
    #expect(OwnerTrial(seed: 9_410_048, plan: FaultPlan(servers: 2, faults)).world.violation == nil)
  }

  @Test("A server that is back from its reboot in time gives no message")
  func reboot() {
    let plan = FaultPlan(servers: 3, [LongFault(.reboot, at: 0, during: 20..<80)])
    let world = OwnerTrial(seed: 1, plan: plan).world
    #expect(world.violation == nil)
    #expect(world.nodes[0].boot > 1 && world.statistics.owner["messages"] == 0)
  }
}
