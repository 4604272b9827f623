import Membership
import Testing

@testable import Simulator

@Suite("The advice of recover") struct RecoveryAdviceTests {
  @Test(
    "It ends in a write although a survivor's disk is bad and has had no write to show it",
    arguments: [DatastoreTrouble.hangingSyncs, .slowSyncs])
  func unnoticedDisk(trouble: DatastoreTrouble) throws {
    var options = WorldOptions(seed: 1)
    options.controlPlane = 4
    options.workers = 0
    options.hasObjects = true
    options.requestInterval = 100 * millisecond
    options.duration = 3 * second
    let world = World(options, trace: nil)
    world.run(for: options.duration)
    world.heal()
    world.recover()
    let phase = try #require(LastingFaultPhase(in: world))
    let voters = phase.members.filter { world.truth.voters.contains($0.id) }
    try #require(voters.count == 3 && phase.members.count == 4)

    // The last voter has the newest objects, so it would be the one to recover on.
    let bad = try #require(voters.first { !$0.isLeader })
    for node in voters where node !== bad { world.lose(node) }
    world.run(for: 5 * second)
    world.trouble(bad, with: trouble, until: .max, isShared: false)
    phase.beginWriting()
    AdvisedOperator(in: phase).followAdvice()

    #expect(world.violation == nil)
    #expect(bad.isGone, "the cluster must not rest on that disk")
    #expect(phase.takesWrites())
  }
}
