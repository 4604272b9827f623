// Previews an operator's act, carries it out, and compares the two.

import Membership
import Projections
import Replication

extension PromiseTrial {
  private enum Act: CaseIterable {
    case leave, removal, demotion, maintenance, fewerVoters, failure, shutdown
  }

  func testAct() {
    let truth = world.truth
    let sound = phase.members.filter { objects.isUntroubled($0.index) }
    // It is worst to lose a voter that works.
    let voters = sound.map(\.id).filter(truth.voters.contains)
    let choice = objects.dice.chance(percent: 70) ? voters : truth.controlPlane.map(\.id)
    guard world.violation == nil, let act = objects.dice.pick(Act.allCases + [.maintenance]),
      let member = objects.dice.pick(choice).flatMap({ truth.node($0) }),
      let asked = objects.dice.pick(sound), let replica = asked.running?.replica,
      replica.cluster.lastIndex == truth.lastIndex, truth.joint == nil, truth.departure == nil
    else { return }
    var preview = WhatIfSimulation(truth, replica.observation)
    let hadQuorum = preview.verdict.quorumHeld
    world.writeTrace("the operator previews and tries a \(act) of \(member.name) on \(asked.name)")
    let command = begin(act, of: member, by: asked, &preview)
    preview.settle()
    // The leader holds some refusals back. They must arrive within the shortest default timeout.
    let number = command.map {
      world.ask(
        $0, at: act == .leave ? member.id : asked.id, maxAttempts: 200, timeout: 10 * second)
    }
    if act == .maintenance { testSwitchOff(of: member, askedOn: asked, &preview) }
    world.run(for: 60 * second + 20 * phase.longestSync) { world in
      number.map { world.operations[$0].state != .open } ?? true
    }
    guard waitUntilStill(), hadQuorum else { return }
    compare(
      preview, with: number.map { world.operations[$0].state }, "\(act) of \(member.name)",
      hadElection: world.truth.term != truth.term)
  }

  /// Simulates an act. Carries it out if it happens to a machine, and else returns its command.
  private func begin(
    _ act: Act, of member: Member, by asked: SimulatedNode, _ preview: inout WhatIfSimulation
  ) -> Command? {
    let target = member.id.description
    switch act {
    case .leave:
      preview.depart(member.id)
      return .leave(member.id)
    case .removal:
      preview.remove(member, forced: true, by: asked.id)
      return .removeNode(.init(target: target, force: true))
    case .demotion:
      preview.demote(member)
      return .changeRole(.init(target: target, role: .worker))
    case .maintenance:
      preview.setMaintenance(of: member, on: true)
      return .enterMaintenance(.init(target: target, duration: nil))
    case .fewerVoters:
      preview.change(PolicyChanged(voters: 1))
      return .changePolicy(PolicyChanged(voters: 1))
    case .failure, .shutdown:
      // The last member that works stays, so that there is a way back without a backup.
      guard let node = world.node(member.id), hasSoundMember(besides: node) else { return nil }
      if act == .failure {
        preview.lose([member])
      } else {
        preview.stop([member])
        world.post(.prepareToStop, to: node)
        world.run(for: 20 * second + 30 * phase.longestSync) { _ in
          node.running?.replica.isNeededToMoveOnlyVote != true
        }
      }
      world.lose(node)
      return nil
    }
  }

  private func hasSoundMember(besides node: SimulatedNode) -> Bool {
    phase.members.contains { $0 !== node && objects.isUntroubled($0.index) }
  }

  /// Waits as `maintenance enter` does. If that succeeds, kills the node and requires service.
  private func testSwitchOff(
    of member: Member, askedOn asked: SimulatedNode, _ preview: inout WhatIfSimulation
  ) {
    var said: VoteHandover?
    var graceEnd = world.now + 5 * second
    for _ in 0..<(600 + 300 * phase.longestSync / second) where said == nil {
      world.run(for: 100 * millisecond)
      guard let replica = asked.running?.replica, let member = replica.cluster.node(member.id)
      else { return }
      let cluster = replica.cluster
      let isPlanted = world.options.datastoreBug == .switchesOffByLog
      let handover = VoteHandover(
        member, cluster,
        isPlanted ? Observation(recorded: cluster, troubles: []) : replica.observation)
      if member.maintenance == nil || handover.outcome == .underWay {
        graceEnd = world.now + 5 * second
      } else if !handover.mayImprove || world.now >= graceEnd {
        said = handover
      }
    }
    guard let said, said.outcome == .done, world.truth.controlPlane.count > 1,
      let node = world.node(member.id)
    else { return }
    objects.count("promises: may be switched off")
    world.writeTrace("\(asked.name) says: \(said.sentence)")
    preview.lose([member])
    preview.settle()
    world.lose(node)
    if !phase.serves() { fail(.switchOff, "\"\(said.sentence)\", but then nothing is served") }
  }

  private func compare(
    _ preview: WhatIfSimulation, with state: ClientOperation.State?, _ act: String,
    hadElection: Bool
  ) {
    var refusal: String?
    if case .refused(let code)? = state { refusal = code }
    // A client's clock may be a year behind those of the nodes.
    guard refusal != "command-forgotten" else { return }
    objects.count("promises: previews")
    let expected = preview.verdict
    guard refusal == preview.refusals.last?.code else {
      return fail(.preview, "the \(act) ends as \(state as Any), not with \(preview.refusals)")
    }
    let truth = world.truth
    let actual = world.leader?.running.map { Verdict(truth, $0.replica.observation) }
    guard expected.acknowledgesWrites else {
      if actual?.acknowledgesWrites == true, refusal == nil, state == nil {
        fail(.preview, "the cluster goes on after the \(act), against the preview")
      }
      return
    }
    // Which of two equal voters stays depends on who leads, and a preview cannot know that.
    // Nor does a new leader wait for a standby whose syncs take a second.
    let hasSlowDisk =
      phase.longestSync >= second || phase.members.contains { objects.has(.slowSyncs, $0.index) }
    let namesVoters = truth.leader == preview.cluster.leader && !(hadElection && hasSlowDisk)
    if namesVoters { objects.count("promises: previews name the voters") }
    guard actual?.acknowledgesWrites == true, actual?.canLose == expected.canLose,
      truth.voters.count == preview.cluster.voters.count,
      !namesVoters || truth.voters == preview.cluster.voters
    else {
      let shown = preview.cluster.voters.map { truth.name(of: $0) }
      return fail(
        .preview,
        "the preview of the \(act) has the voters \(shown) and can lose \(expected.canLose), "
          + "but they are \(truth.voters.map { truth.name(of: $0) }) with \(actual as Any)")
    }
  }
}
