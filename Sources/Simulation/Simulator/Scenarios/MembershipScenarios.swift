// Scenarios 30 to 44: membership.

import Membership
import Raft
import Replication

enum MembershipScenarios {
  private static let three = Configuration(voters: [1, 2, 3])

  static let all: [Scenario] = [
    .withCores(
      "30-changes-across-leaders",
      "A leader of four adds a node and dies; the next leader removes the old one. It must first "
        + "apply the pending change, and the old leader must not find another majority."
    ) { cores in
      try cores.form([1, 2, 3, 4])
      try cores.add(5, Configuration(voters: [1, 2, 3, 4]))
      try cores.elect(1)
      cores.cut = [3, 4]
      let index = try cores.change(1, [.addVoter(5)])
      try cores.settle()
      cores.cut = [1]
      cores.now += 30
      cores.holds = { $0.acknowledged > 0 }
      try cores.elect(2)
      let early = try cores.rejection { try cores.change(2, [.remove(1)]) }
      try cores.expect(early == .changeInFlight(index), "2 must apply the change in its log first")
      cores.holds = { _ in false }
      try cores.advance(1)
      try cores.expect(cores[2].configuration.voters.count == 5, "there are five voters")
      try cores.change(2, [.remove(1)])
      try cores.advance(1)
      try cores.expect(cores[2].configuration.voters == [2, 3, 4, 5], "2 has removed 1")
      cores.cut = []
      try cores.campaign(1)
      try cores.advance(5)
      try cores.expect(cores.leaders == [2], "2 still leads")
    },
    .withCores(
      "30-change-that-one-has",
      "A leader of four adds a node, but no other node hears of it, and the next leader removes "
        + "the old one. The old leader must not win with the vote of the node that it added."
    ) { cores in
      try cores.form([1, 2, 3, 4])
      try cores.add(5, Configuration(voters: [1, 2, 3, 4]))
      try cores.elect(1)
      cores.cut = [2, 3, 4]
      try cores.change(1, [.addVoter(5)])
      try cores.settle()
      try cores.expect(cores[1].configuration.voters == [1, 2, 3, 4], "1 still counts four voters")
      cores.cut = [1]
      try cores.elect(2, after: 30)
      try cores.change(2, [.remove(1)])
      try cores.settle()
      try cores.expect(cores[2].configuration.voters == [2, 3, 4], "the others count three voters")
      cores.cut = [2, 3, 4]
      try cores.advance(60)
      try cores.expect(cores[1].role != .leader, "1 and 5 alone elect nobody")
      cores.cut = []
      try cores.advance(60)
      try cores.expect(cores.leaders.count == 1 && cores.leaders != [1], "another node leads")
    },
    .withCores(
      "31-campaign-with-an-unapplied-change",
      "A node has not applied a committed change to five voters. It must not campaign with the old "
        + "configuration."
    ) { cores in
      try cores.form([1, 2, 3])
      for id in [4, 5] as [PeerID] { try cores.add(id, three) }
      try cores.elect(1)
      cores.busy = [3]
      try cores.change(1, [.addVoter(4), .addVoter(5)], .jointExplicit)
      try cores.advance(2)
      try cores.expect(cores[1].configuration.isJoint, "1 is in the joint configuration")
      try cores.expect(cores[3].configuration == three, "3 has not applied the joint configuration")
      cores.crash(1)
      cores.now += 30
      try cores.campaign(3)
      try cores.step(3, .receive(.init(from: 1, to: 3, term: cores[3].term, .timeoutNow)))
      try cores.settle()
      try cores.expect(cores[3].role == .follower, "3 does not campaign, even when told to")
      cores.busy = []
      try cores.settle()
      try cores.elect(3)
      try cores.expect(cores[3].configuration.isJoint, "3 is elected in the joint configuration")
    },
    .withCores(
      "32-two-changes-in-flight",
      "A second configuration change is proposed while one is uncommitted, while one is committed "
        + "but not applied, and in one batch with another. It must always be rejected."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      cores.busy = [1]
      cores.loses = { $0.acknowledged > 1 }
      let index = try cores.change(1, [.addLearner(4)])
      let wanted = Rejection.changeInFlight(index)
      let first = try cores.rejection { try cores.change(1, [.addLearner(5)]) }
      try cores.expect(first == wanted, "rejected while the first is uncommitted")
      cores.loses = { _ in false }
      try cores.advance(2)
      try cores.expect(cores[1].commitIndex >= index, "it is committed")
      let second = try cores.rejection { try cores.change(1, [.addLearner(5)]) }
      try cores.expect(second == wanted, "rejected while the first is unapplied")
      cores.busy = []
      try cores.settle()
      let last = cores[1].lastIndex
      let batch = try cores.rejection {
        let changes = [.addLearner(5), .addLearner(6)].map { ConfigurationChange(steps: [$0]) }
        try cores.propose(1, changes.map { Entry(kind: .change, change: $0) })
      }
      try cores.expect(batch == .changeInFlight(last + 1), "rejected as a batch")
      try cores.expect(cores[1].lastIndex == last, "nothing of the batch is appended")
    },
    .withCores(
      "33-truncated-change",
      "The next leader overwrites an uncommitted configuration change. No node may have used it, "
        + "so that there is nothing to roll back, not even in a snapshot."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      cores.cut = [2, 3]
      let index = try cores.change(1, [.remove(3)])
      try cores.settle()
      try cores.expect(cores[1].configuration == three, "1 does not use the change")
      try cores.expect(
        cores.disk(1).snapshot()?.configuration == three, "the snapshot of 1 does not contain it")
      cores.cut = [1]
      try cores.elect(2, after: 30)
      cores.cut = []
      try cores.advance(2)
      try cores.expect(cores[1].term(at: index) == cores[2].term, "the change is overwritten")
      let same = [1, 2, 3].allSatisfy { cores[$0].configuration == three }
      try cores.expect(same, "all nodes have the old voters")
    },
    .withCores(
      "34-voter-that-does-not-know",
      "A learner has become a voter and does not know it when the leader dies. It must vote when "
        + "it is asked, or there is no quorum."
    ) { cores in
      try cores.form([1, 2], learners: [3], electing: 1)
      cores.cut = [3]
      try cores.change(1, [.addVoter(3)])
      try cores.advance(1)
      try cores.expect(cores[2].configuration.voters == [1, 2, 3], "2 knows of the new voter")
      try cores.expect(cores[3].configuration.learners == [3], "3 does not know that it is a voter")
      cores.crash(1)
      cores.cut = []
      try cores.elect(2, after: 30)
    },
    .withCores(
      "35-leader-removes-itself",
      "A leader removes itself. It must lead until the others have committed that, then step down "
        + "and not disturb the next election."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      try cores.change(1, [.remove(1)])
      try cores.settle()
      try cores.expect(cores[1].role == .follower, "1 has stepped down")
      try cores.expect(
        try cores.rejection { try cores.propose(1, "x") } != nil, "1 rejects proposals")
      try cores.advance(60)
      try cores.expect(cores.leaders.count == 1 && cores.leaders != [1], "another node leads")
      try cores.expect(cores[1].term <= 2, "1 does not disturb it")
    },
    .withReplicas(
      "36-leader-of-two-leaves",
      "The leader of a cluster of two leaves, and is gone as soon as the other node can do without "
        + "it. It must have handed over before, so that the other node knows this and goes on "
        + "alone.",
      size: 2
    ) { script, world in
      let old = try script.leader()
      world.ask(.leave(old.id), at: old.id)
      try script.wait(until: "the configuration is joint") { $0.truth.joint != nil }
      try script.wait(until: "the configuration is not joint") { $0.truth.joint == nil }
      world.lose(old)
      try script.wait(10 * second, until: "it has left") { $0.truth.departed(old.id) != nil }
      let events = world.history.map(\.envelope.event)
      let elected = events.lastIndex { $0.leader.map { $0 != old.id } ?? false } ?? .max
      let settled = events.lastIndex { if case .rolesSettled = $0 { true } else { false } } ?? 0
      try script.expect(elected < settled, "the successor led before the joint configuration ended")
      try script.expectService("the successor carries out requests")
    },
    .withCores(
      "37-who-counts",
      "Learners acknowledge entries, which must not count. In a joint configuration that makes "
        + "them voters, both halves must have a majority."
    ) { cores in
      try cores.form([1, 2, 3], learners: [4, 5], electing: 1)
      cores.cut = [2, 3]
      let index = try cores.replicate(1, "x")
      try cores.expect(cores[1].progress(of: 4)?.match == index, "the learners have the entry")
      try cores.expect(cores[1].commitIndex < index, "the entry is not committed")
      cores.cut = []
      try cores.advance(2)
      try cores.change(1, [.addVoter(4), .addVoter(5)], .jointExplicit)
      try cores.advance(1)
      cores.cut = [2, 3]
      let second = try cores.replicate(1, "y")
      try cores.expect(cores[1].commitIndex < second, "a majority of one half is not enough")
      cores.cut = [2, 4]
      cores.loses = { $0.to == 4 || $0.to == 2 }
      try cores.advance(1)
      try cores.expect(cores[1].commitIndex >= second, "with 3 both halves have a majority")
    },
    .withCores(
      "38-change-nobody-has",
      "An isolated leader proposes to remove the other nodes. The change must count in the old "
        + "configuration, and so not be committed."
    ) { cores in
      try cores.form([1, 2], electing: 1)
      cores.cut = [2]
      let index = try cores.change(1, [.remove(2)])
      try cores.advance(5)
      try cores.expect(cores[1].commitIndex < index, "the change is not committed")
      try cores.expect(cores[1].configuration.voters == [1, 2], "the change is not in use")
    },
    .withCores(
      "39-fresh-progress",
      "A node is removed, and its id returns with an empty disk. Its old acknowledgements must not "
        + "count. (Muster never uses an id again: see 42.)"
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      try cores.replicate(1, "a", "b", "c")
      try cores.change(1, [.remove(3)])
      try cores.settle()
      cores.crash(3)
      try cores.change(1, [.addLearner(3)])
      try cores.settle()
      try cores.expect(cores[1].progress(of: 3)?.match == 0, "the match index of 3 is 0")
      try cores.add(3, three)
      try cores.advance(3)
      try cores.expect(cores[3].lastIndex == cores[1].lastIndex, "3 has all entries")
    },
    .withReplicas(
      "40-joint-configuration-left-behind",
      "The leader dies just after the configuration became joint. The next leader must leave the "
        + "joint configuration.", size: 2
    ) { script, world in
      let record = world.drawRecord(.controlPlane)
      let number = world.ask(.join(.init(node: record, secret: script.secret)))
      try script.wait(until: "the configuration is joint") { $0.truth.joint != nil }
      let old = try script.leader()
      world.kill(old)
      world.run(for: 5 * second)
      if !old.isUp { world.restart(old) }
      _ = script.answer(to: number)
      try script.settle()
      try script.expect(
        script.roles == [.voter: 3] && world.truth.joint == nil, "there are three voters")
    },
    .withReplicas(
      "41-never-a-fourth-voter",
      "One of three voters is dead and a fourth node joins. It must become a learner first and "
        + "then replace the dead voter in one joint change, so that no step needs three of four "
        + "votes."
    ) { script, world in
      let leader = try script.leader()
      guard let dead = script.followers().first else {
        throw Violation(.expectation, "it is alone")
      }
      world.lose(dead)
      let new = try script.addNode()
      try script.wait(until: "it votes") { $0.truth.node(new.id)?.datastoreRole == .voter }
      try script.settle()
      var state = Cluster()
      var roles: [DatastoreRole] = []
      for event in world.history {
        _ = state.evolve(event)
        for voters in [state.voters, state.outgoingVoters] {
          try script.expect(
            voters.count != 2 && voters.count < 4, "event \(event.index): \(voters.count) voters")
        }
        if let role = state.node(new.id)?.datastoreRole, roles.last != role { roles.append(role) }
      }
      try script.expect(roles == [.standby, .voter], "it was a standby first")
      try script.expect(world.truth.voters.contains(leader.id), "the leader is still a voter")
    },
    .withReplicas(
      "42-one-store-of-members",
      "A node is removed and all others restart. The log is the only record of the members, so the "
        + "node must stay removed, and its id and key must not be accepted again.", size: 4
    ) { script, world in
      let gone = script.followers()[0]
      world.lose(gone)
      world.run(for: 8 * second)
      try script.expect(
        script.isCommitted(.removeNode(.init(target: gone.name, force: true))),
        "the node is removed")
      try script.settle()
      for node in world.nodes where node.isUp {
        world.kill(node)
        world.restart(node)
      }
      try script.settle()
      for node in world.nodes where node.isUp {
        let raft = node.running?.raft.configuration
        try script.expect(
          raft == node.cluster.configuration && raft?.contains(gone.id.rawValue) == false,
          "\(node.name): the configuration matches the events")
      }
      let again = script.outcome(.join(.init(node: gone.record, secret: script.secret)))
      try script.expect(again == .refused(code: "key-departed"), "it cannot join again: \(again)")
    },
    .withReplicas(
      "43-one-role-keeper",
      "A node waits for its first role when the leader is cut off. The old leader and its "
        + "successor both assign one, each in its own log. Only one assignment may be committed."
    ) { script, world in
      let record = world.drawRecord(.controlPlane)
      world.ask(.join(.init(node: record, secret: script.secret)))
      try script.wait(until: "it has joined") { $0.truth.node(record.id) != nil }
      let old = try script.leader()
      try script.expect(
        world.truth.node(record.id)?.datastoreRole == nil, "the new node has no role")
      world.isolate(old)
      func isGiven(_ event: Event) -> Bool {
        guard case .roleAssigned(let roles) = event else { return false }
        return roles.cause == .joined && roles.assignments.contains { $0.node == record.id }
      }
      try script.wait(until: "the old leader assigns a role") { world in
        old.disk.synced.entries.dropFirst(world.history.count).contains { entry in
          (try? RecordedEvent(decoding: entry)).map { isGiven($0.envelope.event) } ?? false
        }
      }
      try script.wait(until: "the successor assigns a role") { world in
        world.history.last { isGiven($0.envelope.event) }.map { $0.envelope.actor != old.name }
          ?? false
      }
      world.restoreLinks()
      try script.settle()
      try script.expect(
        world.history.count { isGiven($0.envelope.event) } == 1, "the new node got its role once")
      try script.expect(script.roles == [.voter: 3, .standby: 1], "the new node is a standby")
    },
    .withReplicas(
      "44-one-handover",
      "A leader in a cluster with standbys is told twice to hand over. One voter must take over, "
        + "once, and never a standby.", size: 5
    ) { script, world in
      let old = try script.leader()
      let term = old.running?.raft.term ?? 0
      for _ in 0..<2 { world.post(.handOver, to: old) }
      try script.wait(until: "another leads") { $0.leader.map { $0.id != old.id } ?? false }
      world.post(.handOver, to: old)
      world.run(for: 5 * second)
      let successor = try script.leader()
      try script.expect(successor.running?.raft.term == term + 1, "there was one election")
      try script.expect(
        world.truth.node(successor.id)?.datastoreRole == .voter, "the new leader is a voter")
    },
  ]
}

extension Event {
  /// The new leader, if this event is an election.
  fileprivate var leader: NodeID? {
    if case .leaderElected(let elected) = self { elected.node } else { nil }
  }
}
