import Basics
import Membership
import Projections
import Replication
import Simulator
import Testing

@Suite("The log records trouble")
struct TroubleTests {
  private func troubles(_ world: World) -> [TroubleEvent] {
    world.history.compactMap {
      if case .trouble(let event) = $0.envelope.event { event } else { nil }
    }
  }

  private func answers(_ world: World, at times: UInt64...) -> [String] {
    var answers: [String] = []
    world.replayPast(at: times.map { NodeClock.wall(at: $0) }) { answers.append($1.answer) }
    return answers
  }

  @Test("A healthy cluster appends nothing, and a handover only its election")
  func healthy() throws {
    let script = try ScriptedWorld(seed: 1, size: 3)
    let world = script.world
    let count = world.history.count
    world.run(for: 120 * second)
    world.handOver(try script.leader())
    world.run(for: 30 * second)
    let events = world.history[count...].map(\.envelope.event)
    guard case .leaderElected(let elected)? = events.first else {
      Issue.record("there was no election: \(events)")
      return
    }
    #expect(events.count == 1 && elected.cause == .handover)
    #expect(answers(world, at: 100 * second) == ["yes"])
  }

  @Test("A dead leader's trouble begins with its death, and ends with its return", arguments: 1...3)
  func deadLeader(seed: UInt64) throws {
    let script = try ScriptedWorld(seed: seed, size: 3)
    let world = script.world
    world.run(for: 30 * second)
    let (leader, death) = (try script.leader(), world.now)
    world.kill(leader)
    world.run(for: 40 * second)
    world.restart(leader)
    world.run(for: 30 * second)
    guard case .ended(let trouble, let end)? = troubles(world).last else {
      Issue.record("no trouble has ended: \(troubles(world))")
      return
    }
    #expect(troubles(world).count == 2 && trouble.node == leader.id && trouble.fitness == .silent)
    // The clocks are up to 2 s off.
    #expect((trouble.since - NodeClock.wall(at: death)).magnitude < .seconds(4))
    #expect((end - trouble.since - .seconds(40)).magnitude < .seconds(4))
    #expect(
      answers(world, at: death - 10 * second, death + 5 * second, world.now) == [
        "yes", "no", "yes",
      ])
  }

  @Test(
    "An outage is recorded afterwards, and is unknown if no server saw it begin", arguments: [2, 3])
  func outage(killed: Int) throws {
    let script = try ScriptedWorld(seed: 1, size: 3)
    let world = script.world
    world.run(for: 120 * second)
    let begin = world.now
    for node in world.nodes.prefix(killed) { world.kill(node) }
    world.run(for: 60 * second)
    world.heal()
    world.run(for: 30 * second)
    let conditions = troubles(world).map(\.trouble.key.condition).sorted()
    let witnesses = killed == 2 ? [Trouble.noLeader] : [Trouble.crashed]
    #expect(conditions == [Trouble.crashed, Trouble.crashed] + witnesses)
    #expect(
      answers(world, at: begin - 65 * second, begin + 30 * second, world.now)
        == ["yes", killed == 2 ? "no" : "unknown", "yes"])
    world.checkPast()
    #expect(world.violation == nil)
  }

  @Test("A crash after a long quiet time leaves a minute unknown at most")
  func quietCrash() throws {
    let world = try ScriptedWorld(seed: 1, size: 3).world
    world.run(for: 630 * second)
    let crash = NodeClock.wall(at: world.now)
    for node in world.nodes { world.kill(node) }
    world.run(for: 15 * second)
    world.heal()
    world.run(for: 30 * second)
    let beginnings = troubles(world).map(\.trouble.since)
    // The clocks are up to 2 s off.
    #expect(beginnings.count == 3 && beginnings.allSatisfy { crash - $0 < .seconds(65) })
  }

  @Test("A server without a leader is the last of a shutdown only if it is stopped soon")
  func stoppedLast() throws {
    let world = try ScriptedWorld(seed: 1, size: 3).world
    func marks() -> [Bool?] {
      let contact = world.nodes[2].running?.replica.contactAtStop
      return [contact?.wasStopped, contact?.wasStoppedLast]
    }
    world.run(for: 10 * second)
    #expect(marks() == [true, false])
    for node in world.nodes.prefix(2) { world.kill(node) }
    world.run(for: 60 * second)
    #expect(marks() == [false, true])
    world.run(for: 600 * second)
    #expect(marks() == [false, false])
  }

  @Test("A worker's trouble begins when its machine went down, and ends with its next contact")
  func downWorker() throws {
    let script = try ScriptedWorld(seed: 1)
    let world = script.world
    let token = world.drawToken(uses: 0)
    let worker = world.drawRecord(.worker)
    let secret = try #require(token.secrets.first { $0.roles.contains(.worker) }).hash
    try #require(script.isCommitted(.issueToken(token)))
    try #require(script.isCommitted(.join(.init(node: worker, secret: secret))))
    let leader = try script.leader()
    func keepContact(for seconds: Int) {
      for _ in 0..<seconds {
        world.post(.workerContact(worker.id), to: leader)
        world.run(for: second)
      }
    }
    keepContact(for: 60)
    let death = world.truth.lastTime + .seconds(60)
    try #require(script.isCommitted(.setUp(.failover(.down(worker.id, since: death)))))
    world.run(for: 13 * second)
    #expect(troubles(world).map(\.trouble.since) == [death])
    keepContact(for: 10)
    #expect(world.truth.troubles.open.isEmpty)
  }

  @Test(
    "However short a stop of Kubernetes was, it excuses the start, also under the next leader",
    arguments: ["muster stop", "muster reboot", "a restart of the agent"])
  func shortStop(work: String) throws {
    let script = try ScriptedWorld(seed: 1, size: 3)
    let world = script.world
    world.run(for: 130 * second)
    let leader = try script.leader()
    let node = try #require(world.nodes.first { $0.id != leader.id })
    func advance(to stage: RolloutPosition.Stage, _ step: RolloutStep?) throws {
      guard let after = world.truth.setup.openRollout?.positionIndex else { return }
      let position = RolloutPosition(after: after, stage: stage, step: step)
      try #require(script.isCommitted(.setUp(.rolloutAdvanced(position))))
    }
    if work == "muster reboot" {
      try #require(script.isCommitted(.setUp(.settingsRecorded([]))))
      try #require(script.isCommitted(.setUp(.rolloutBegun(RolloutPlan(.reboot)))))
    }
    try advance(to: .running, RolloutStep(try #require(world.truth.node(node.id)), nil))
    let away = Alert(ConditionID(kind: Trouble.away), of: node.name, text: "it stops", fix: "")
    // A machine may be off before it has reported that Kubernetes is stopped.
    world.post(
      .alerts([away] + (work == "muster stop" ? [.stopped(on: node.name)] : [])), to: leader)
    world.run(for: 5 * second)
    world.post(.alerts([]), to: leader)
    try advance(to: .finished, nil)
    world.handOver(leader)
    world.run(for: 5 * second)
    let start = Alert(.components, of: node.name, text: "kube-proxy still starts", fix: "")
    world.post(.alerts([start]), to: try script.leader())
    world.run(for: 15 * second)
    let open = try #require(world.truth.troubles[.init("components", of: node.name)])
    let stopsKubernetes = work != "a restart of the agent"
    #expect(open.trouble.isPlanned == stopsKubernetes)
    #expect(
      troubles(world).contains { $0.trouble.key.condition == Trouble.away } == stopsKubernetes)
  }

  @Test("A node that takes its start for its last contact makes the past look better")
  func plantedBug() {
    var options = WorldOptions(seed: 1)
    options.plantedBug = .datesContactAtStart
    let world = World(options)
    world.run(for: 5 * second)
    world.kill(world.nodes[0])
    world.run(for: 30 * second)
    world.heal()
    world.run(for: 5 * second)
    world.checkPast()
    #expect(world.violation?.invariant == .honestPast)
  }

  @Test("Conditions that flap append few events, which say that they are summaries")
  func flapping() throws {
    let script = try ScriptedWorld(seed: 1)
    let world = script.world
    let leader = try script.leader()
    world.run(for: 60 * second)
    for round in 0..<30 {
      let alerts = (0..<20).map { number in
        Alert(
          "site", of: "site-\(number == 0 ? 0 : round * 20 + number)", text: "it fails", fix: "")
      }
      world.post(.alerts(alerts), to: leader)
      world.run(for: 15 * second)
      world.post(.alerts([]), to: leader)
      world.run(for: 14 * second)
    }
    #expect(troubles(world).count < 50)
    let open = world.truth.troubles.open.map(\.trouble)
    #expect(open.map(\.key.subject).sorted() == [Trouble.many, "site-0"])
    #expect(open.filter(\.isSummary) == open)
    world.run(for: 610 * second)
    #expect(world.truth.troubles.open.isEmpty)
  }
}
