import Basics
import Membership
import Projections
import Simulator
import Testing

@Suite("A silent log is no evidence")
struct SilenceTests {
  private func notes(_ world: World) -> [Trouble] {
    world.history.compactMap {
      if case .trouble(.ended(let note, _)) = $0.envelope.event, note.isNote { note } else { nil }
    }
  }

  /// Returns whether the quorum held at a time; nil if that is unknown.
  private func quorumHeld(_ world: World, at time: Timestamp) -> Bool? {
    var held: Bool?
    world.replayPast(at: [time]) { held = $1.quorumHeld }
    return held
  }

  @Test("A majority that stands still is an outage", arguments: 1...5, [1, 2, 3])
  func standstill(seed: UInt64, paused: Int) throws {
    let script = try ScriptedWorld(seed: seed, size: paused == 1 ? 1 : 3)
    let world = script.world
    world.run(for: 30 * second)
    let (leader, begin) = (try script.leader(), world.now)
    for node in ([leader] + world.nodes.filter { $0 !== leader }).prefix(paused) {
      world.pause(node, for: 30 * second)
    }
    world.run(for: 70 * second)
    #expect(quorumHeld(world, at: NodeClock.wall(at: begin + 15 * second)) == false)
    #expect(quorumHeld(world, at: NodeClock.wall(at: world.now)) == true)
  }

  @Test("One server of three that stands still is none", arguments: 1...3, [true, false])
  func loneStandstill(seed: UInt64, leads: Bool) throws {
    let script = try ScriptedWorld(seed: seed, size: 3)
    let world = script.world
    world.run(for: 30 * second)
    let leader = try script.leader()
    world.pause(try #require(world.nodes.first { ($0 === leader) == leads }), for: 30 * second)
    world.run(for: 100 * second)
    #expect(notes(world) == [])
  }

  @Test("The time that the clocks skip is unknown", arguments: 1...5, [1, 3])
  func jump(seed: UInt64, size: Int) throws {
    let world = try ScriptedWorld(seed: seed, size: size).world
    world.run(for: 30 * second)
    let before = NodeClock.wall(at: world.now)
    world.stepClocks(by: .seconds(10_800))
    world.run(for: 60 * second)
    #expect(notes(world).map(\.key.condition) == [Trouble.clockJumped])
    #expect(quorumHeld(world, at: before + .seconds(5400)) == nil)
    #expect(quorumHeld(world, at: before + .seconds(10_850)) == true)
  }

  @Test("A jump stays unknown if all servers die soon after it", arguments: [1, 3], [true, false])
  func deathAfterJump(size: Int, hasEvent: Bool) throws {
    let script = try ScriptedWorld(seed: 1, size: size)
    let world = script.world
    world.run(for: 30 * second)
    let before = NodeClock.wall(at: world.now)
    world.stepClocks(by: .seconds(600))
    world.run(for: 3 * second)
    if hasEvent { #expect(script.isCommitted(.issueToken(world.drawToken(uses: 0)))) }
    world.run(for: 2 * second)
    for node in world.nodes { world.kill(node) }
    world.heal()
    world.run(for: 60 * second)
    #expect(quorumHeld(world, at: before + .seconds(300)) == nil)
    #expect(quorumHeld(world, at: before + .seconds(660)) == true)
  }

  @Test("A sleep stays unknown if the clock was wrong after it")
  func sleepAndWrongClock() throws {
    let world = try ScriptedWorld(seed: 1, size: 1).world
    world.run(for: 30 * second)
    let before = NodeClock.wall(at: world.now)
    world.stepClocks(by: .seconds(300 + 7200))
    world.run(for: 10 * second)
    world.stepClocks(by: .seconds(-7200))
    world.run(for: 60 * second)
    #expect(quorumHeld(world, at: before + .seconds(150)) == nil)
    #expect(quorumHeld(world, at: before + .seconds(360)) == true)
  }

  @Test("The time that a clock without a battery shows twice is unknown", arguments: [1, 3])
  func bootWithOldTime(size: Int) throws {
    let world = try ScriptedWorld(seed: 1, size: size).world
    world.run(for: 30 * second)
    let cut = NodeClock.wall(at: world.now)
    for node in world.nodes { world.cutPower(of: node) }
    world.run(for: 200 * second)
    world.stepClocks(by: .seconds(-200))
    world.heal()
    world.run(for: 40 * second)
    world.stepClocks(by: .seconds(200))
    world.run(for: 60 * second)
    #expect(quorumHeld(world, at: cut + .seconds(25)) == nil)
    #expect(quorumHeld(world, at: NodeClock.wall(at: world.now)) == true)
  }

  @Test("A server that wakes during an outage does not shorten it", arguments: 1...3)
  func wakingInOutage(seed: UInt64) throws {
    let script = try ScriptedWorld(seed: seed, size: 3)
    let world = script.world
    let leader = try script.leader()
    let others = world.nodes.filter { $0 !== leader }
    world.kill(others[0])
    world.run(for: 30 * second)
    let begin = NodeClock.wall(at: world.now)
    world.pause(others[1], for: 60 * second)
    world.run(for: 20 * second)
    world.isolate(leader)
    world.run(for: 60 * second)
    world.heal()
    world.run(for: 30 * second)
    #expect(quorumHeld(world, at: begin + .seconds(30)) == false)
  }

  @Test("A clock that is ahead for seconds leaves the log's time alone")
  func briefJump() throws {
    let world = try ScriptedWorld(seed: 1, size: 1).world
    world.run(for: 30 * second)
    world.stepClocks(by: .seconds(7200))
    world.run(for: 15 * second)
    world.stepClocks(by: .seconds(-7200))
    world.run(for: 60 * second)
    #expect(notes(world) == [] && world.truth.lastTime < NodeClock.wall(at: world.now))
  }

  @Test("After a boot with a clock that was ahead, no time is called an outage")
  func bootAhead() throws {
    let world = try ScriptedWorld(seed: 1, size: 1).world
    world.run(for: 30 * second)
    world.kill(world.nodes[0])
    world.stepClocks(by: .seconds(7200))
    world.heal()
    world.run(for: 10 * second)
    world.stepClocks(by: .seconds(-7200))
    world.run(for: 60 * second)
    #expect(notes(world).map(\.key.condition) == [Trouble.crashed, Trouble.clockSetBack])
    #expect(quorumHeld(world, at: NodeClock.wall(at: world.now)) == nil)
  }
}
