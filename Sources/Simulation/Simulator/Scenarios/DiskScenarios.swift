// The scenarios from 52 to 61 that need whole nodes.

import Membership

enum DiskScenarios {
  static let all: [Scenario] = [
    .withReplicas(
      "53-disk-put-back",
      "A voter's disk is restored to a state from before its last acknowledgement, and the leader "
        + "dies. The two remaining nodes must not elect a leader that lacks an acknowledged event."
    ) { script, world in
      let leader = try script.leader()
      let voter = script.followers()[0]
      let old = voter.disk.synced
      let token = world.drawToken(uses: 1)
      try script.expect(script.isCommitted(.issueToken(token)), "an invitation is acknowledged")
      try script.wait(until: "the voter has it") { _ in voter.disk.syncedLast > old.lastIndex }
      // The leader sends its report once a second.
      world.run(for: 2 * second)
      world.kill(voter)
      voter.disk.install(old)
      world.restart(voter)
      world.kill(leader)
      world.run(for: 10 * second)
      try script.expect(world.leader == nil, "there is no leader")
      world.restart(leader)
      try script.settle()
      try script.expect(voter.cluster.token(token.id) != nil, "the voter has the event again")
    },
    .withReplicas(
      "54-answer-and-own-disk",
      "A single node gets a request while its disk is full, and then slow. It must not confirm the "
        + "request before its disk has the event, which must survive a crash.", size: 1
    ) { script, world in
      let node = try script.leader()
      node.diskFullUntil = world.now + 3 * second
      let token = world.drawToken(uses: 1)
      let number = world.ask(.issueToken(token), at: node.id)
      world.run(for: 2 * second)
      try script.expect(world.operations[number].state == .open, "the request is not confirmed yet")
      node.diskSlowUntil = world.now + 10 * second
      guard case .committed(let index, _) = script.answer(to: number) else {
        throw Violation(.expectation, "the request is \(world.operations[number].state)")
      }
      try script.expect(
        node.disk.syncedLast >= index, "the answer came after the event was durable")
      world.kill(node)
      world.restart(node)
      try script.settle()
      try script.expect(
        node.cluster.token(token.id)?.index == index, "the event survives the crash")
    },
    .withReplicas(
      "61-disk-full-while-overwritten",
      "A former leader's disk is full when its uncommitted entries should be replaced. The log "
        + "must keep all old entries until it can write all new ones."
    ) { script, world in
      let old = try script.leader()
      world.isolate(old)
      let number = world.ask(.issueToken(world.drawToken(uses: 1)), at: old.id)
      try script.wait(until: "its log has a tail of its own") { world in
        old.disk.syncedLast > world.truth.lastIndex
      }
      let tail = old.disk.synced.entries
      try script.expectService("others go on", at: script.followers()[0].id)
      old.diskFullUntil = world.now + 20 * second
      world.restoreLinks()
      world.run(for: 10 * second)
      try script.expect(old.disk.synced.entries == tail, "the old entries are complete")
      old.diskFullUntil = 0
      _ = script.answer(to: number)
      try script.settle()
      try script.expect(
        old.disk.syncedLast == world.truth.lastIndex, "the new entries have replaced them")
    },
  ]
}
