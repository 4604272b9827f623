// Scenarios 63 to 69: reads, handovers and clients.

import Basics
import Membership
import Raft

enum ClientScenarios {
  static let all: [Scenario] = [
    .withCores(
      "63-read-of-a-new-leader",
      "A leader commits an entry and dies before the others know. The next leader must not answer "
        + "a read before it has applied that entry."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      let index = try cores.propose(1, "x")
      cores.holds = { $0.kind == .append && $0.carriesAny { _ in true } == false }
      try cores.settle()
      try cores.expect(
        cores[1].commitIndex == index && cores[2].commitIndex < index, "only 1 knows of the commit")
      cores.crash(1)
      cores.dropInFlight()
      cores.now += 30
      cores.holds = { $0.acknowledged > 0 }
      try cores.elect(2)
      try cores.step(2, .readIndex(context: 5))
      try cores.advance(2)
      try cores.expect(cores.reads(2) == [], "2 does not answer yet")
      cores.holds = { _ in false }
      try cores.advance(2)
      try cores.expect(
        cores.reads(2) == [5] && cores[2].appliedIndex >= index,
        "2 answers once it has applied the entry")
    },
    .withCores(
      "64-same-context-twice",
      "A leader gets two reads with the same context, and late heartbeat responses for the first. "
        + "They must confirm the first read only."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      cores.holds = { $0.kind == .heartbeatResponse }
      try cores.step(1, .readIndex(context: 7))
      try cores.settle()
      try cores.step(1, .readIndex(context: 7))
      try cores.settle()
      try cores.deliver(.heartbeatResponse, from: 2, to: 1)
      try cores.work(1)
      try cores.expect(cores.reads(1) == [7], "the first read is confirmed")
      try cores.deliver(.heartbeatResponse, from: 3, to: 1)
      try cores.work(1)
      try cores.expect(
        cores.reads(1) == [7], "a second response to the first heartbeat changes nothing")
      try cores.deliver(.heartbeatResponse, from: 2, to: 1)
      try cores.work(1)
      try cores.expect(cores.reads(1) == [7, 7], "the second read needs a response of its own")
    },
    .withCores(
      "65-no-lease-reads",
      "A leader does not know yet that another one has taken over. It must not confirm a read: "
        + "there are no leases, and no other node is in its term."
    ) { cores in
      try cores.expect(
        Machine.Options(id: 1, seed: 1).readOnly == .safe, "reads need a quorum, not a lease")
      try cores.form([1, 2, 3], electing: 1)
      try cores.step(1, .transferLeader(to: 2))
      cores.holds = { $0.to == 1 }
      try cores.settle()
      try cores.expect(cores.leaders == [1, 2], "1 does not know of 2")
      try cores.replicate(2, "x")
      try cores.step(1, .readIndex(context: 5))
      try cores.settle()
      cores.holds = { _ in false }
      try cores.advance(3)
      try cores.expect(cores.reads(1) == [] && cores.leaders == [2], "1 does not confirm the read")
    },
    .withCores(
      "66-transfer-that-fails",
      "The target of a handover is cut off while reads go on. The leader must give up after an "
        + "election timeout and accept proposals again."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      cores.cut = [3]
      try cores.step(1, .transferLeader(to: 3))
      let refused = try cores.rejection { try cores.propose(1, "x") }
      try cores.expect(refused == .transferring(to: 3), "proposals are rejected meanwhile")
      for tick in 0..<15 as Range<UInt64> {
        try cores.step(1, .readIndex(context: tick + 1))
        try cores.advance(1)
      }
      try cores.expect(
        cores[1].transferTarget == nil && cores.leaders == [1], "1 gives up the handover")
      let index = try cores.replicate(1, "x")
      try cores.expect(cores[1].commitIndex == index, "1 commits again")
    },
    .withCores(
      "67-timeout-now",
      "The leader may order a handover only once the target has all entries. A late, repeated or "
        + "misdirected order must not elect a node that lacks committed entries."
    ) { cores in
      try cores.form([1, 2, 3], learners: [4], electing: 1)
      cores.holds = { $0.to == 2 }
      try cores.propose(1, "x")
      try cores.step(1, .transferLeader(to: 2))
      try cores.settle()
      try cores.expect(!cores.sent.contains { $0.kind == .timeoutNow }, "2 lacks an entry")
      try cores.deliver(.append, from: 1, to: 2)
      try cores.settle()
      let order = try cores.intercept(.timeoutNow, from: 1, to: 2)
      try cores.advance(12)
      try cores.expect(cores[1].transferTarget == nil, "1 gives up the handover")
      let index = try cores.replicate(1, "y")
      cores.dropInFlight()
      try cores.inject(order)
      cores.holds = { _ in false }
      try cores.settle()
      try cores.expect(cores[2].role != .leader, "2 asks late, lacks y, and is not elected")
      try cores.advance(60)
      let leader = cores.leaders.first ?? 0
      try cores.expect(cores[leader].term(at: index) == 1, "the leader has y")
      let term = cores[leader].term
      try cores.inject(order)
      try cores.inject(.init(from: leader, to: 4, term: term, .timeoutNow))
      try cores.advance(3)
      try cores.expect(
        cores.leaders == [leader] && cores[leader].term == term, "late orders change nothing")
    },
    .withCores(
      "68-leader-stopped-and-continued",
      "A leader's process is paused while another leader commits, and resumes with a pending read "
        + "and an old clock. It must not confirm the read."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      cores.cut = [1]
      try cores.elect(2, after: 30)
      let index = try cores.replicate(2, "x")
      try cores.expect(cores[2].commitIndex == index, "2 commits")
      cores.cut = []
      cores.now = 1
      try cores.step(1, .readIndex(context: 5))
      try cores.step(1, .tick)
      cores.now = 31
      try cores.advance(5)
      try cores.expect(cores.reads(1) == [], "1 does not confirm the read")
      try cores.expect(cores.leaders == [2], "1 follows 2")
    },
    .withReplicas(
      "69-token-redeemed-at-two-leaders",
      "Two joiners show the same single-use invitation, one to a leader that is cut off and one to "
        + "its successor. Only one may be admitted. An invitation must also expire if the leader's "
        + "clock is slow."
    ) { script, world in
      let token = world.drawToken(uses: 1)
      try script.expect(script.isCommitted(.issueToken(token)), "the invitation is issued")
      let old = try script.leader()
      world.isolate(old)
      func join(_ secret: Digest, at node: SimulatedNode) -> Int {
        world.ask(.join(.init(node: world.drawRecord(.worker), secret: secret)), at: node.id)
      }
      let before = old.disk.lastIndex
      let atOld = join(token.secrets[0].hash, at: old)
      try script.wait(until: "the old leader appends its join") { _ in old.disk.lastIndex > before }
      let atNew = join(token.secrets[0].hash, at: script.followers()[0])
      let state = script.answer(to: atNew)
      guard case .committed(let index, _) = state else {
        throw Violation(.expectation, "the answer to the second joiner is \(state)")
      }
      world.restoreLinks()
      try script.expect(
        script.answer(to: atOld) == .refused(code: "token-used"), "one joiner is refused")
      try script.expect(
        world.truth.token(token.id)?.redemptions.map(\.index) == [index], "one joiner is admitted")
      // The client has missed the answer, and asks again under the same id.
      world.workload.note(.open, of: atNew)
      world.attempt(atNew)
      try script.expect(script.answer(to: atNew) == state, "a retry gives the same answer")
      try script.settle()

      let ends = NodeClock.wall(at: world.now) + .seconds(20)
      let brief = world.workload.drawToken(uses: 0, expires: ends)
      try script.expect(script.isCommitted(.issueToken(brief)), "an invitation for 20 s is issued")
      world.run(for: 25 * second)
      try script.expectService("a later event moves the log's time on")
      let leader = try script.leader()
      for node in world.nodes where node.id != leader.id { node.clock.offset = -8_000 }
      world.isolate(leader)
      let late = join(brief.secrets[0].hash, at: script.followers()[0])
      try script.expect(
        script.answer(to: late) == .refused(code: "token-expired"), "the invitation has expired")
      world.restoreLinks()
    },
  ]
}
