// Holds what muster says against what then happens, once the lasting faults have stood still.

import Membership
import Projections
import Raft
import Replication

/// Tests the promises of the status, the choice of voters and elections. Each test is counted.
struct PromiseTrial {
  let phase: LastingFaultPhase
  var world: World { phase.world }
  var objects: DatastoreWorld { phase.objects }

  init(in phase: LastingFaultPhase) { self.phase = phase }

  /// - Parameter formerVoters: The voters before the faults began.
  func run(formerVoters: [NodeID]) {
    waitUntilStill()
    testVoters(former: formerVoters)
    let start = world.truth.lastIndex
    let fitness = Dictionary(uniqueKeysWithValues: phase.members.map { ($0.id, isFit($0)) })
    if phase.longestSync > 0, objects.dice.chance(percent: 50) { testElection() }
    testStatus(restarts: true)
    testAct()
    testStatus(restarts: false)
    testPromotions(after: start, fitness)
  }

  func fail(_ invariant: Invariant, _ text: String) {
    guard world.violation == nil else { return }
    world.violation = Violation(
      invariant, "\(text):\n  \(world.nodes.filter(\.isUp).map(\.roleAndTerm))\n  \(objects.states)"
    )
  }

  /// Runs until no event is committed, and no term or fitness changes, for longer than any damping.
  /// - Returns: Whether that happened within a few minutes.
  @discardableResult
  func waitUntilStill() -> Bool {
    var last: (UInt64, [Term], [NodeID: Fitness]?, Set<NodeID>?) = (0, [], nil, nil)
    var since = world.now
    for _ in 0..<300 where world.violation == nil {
      let observation = world.leader?.running?.replica.observation
      let current = (world.truth.lastIndex, terms, observation?.fitness, observation?.troubled)
      let recovers = phase.members.contains {
        world.truth.node($0.id)?.isSuspected == true && observation?[$0.id] == .fit
      }
      if current != last || recovers && world.truth.joint == nil {
        last = current
        since = world.now
      }
      let isMoving = observation == nil || world.truth.joint != nil
      if world.now >= since + 12 * second + (isMoving ? 12 : 2) * longestSync { return true }
      world.run(for: second)
    }
    return false
  }

  /// The longest time that a sync may take now, be it on a slow disk or in a troubled datastore.
  private var longestSync: UInt64 {
    let isTroubled = phase.members.contains { objects.has(.slowSyncs, $0.index) }
    return phase.longestSync + (isTroubled ? DatastoreWorld.longestSlowSync : 0)
  }

  /// Returns whether a node is fit, by what the world did to it; nil if it is near the limit.
  private func isFit(_ node: SimulatedNode) -> Bool? {
    if !objects.isUntroubled(node.index) || node.lastingSyncTime > 2100 * millisecond {
      return false
    }
    let counts = objects.nodes[node.index].progress?.condition == .fit
    return counts && node.lastingSyncTime < 1500 * millisecond ? true : nil
  }

  // MARK: Votes

  /// Requires that no unfit member votes beside a fit standby, and that no vote has moved if all
  /// disks are equally slow.
  private func testVoters(former: [NodeID]) {
    let truth = world.truth
    let members = phase.members
    if phase.longestSync > 0, members.allSatisfy({ $0.lastingSyncTime == phase.longestSync }) {
      objects.count("promises: equal disks keep their votes")
      if truth.voters != former { fail(.fitVoters, "all disks are alike, but votes have moved") }
    }
    let voters = members.filter { truth.voters.contains($0.id) }
    // Without a majority in the datastore, no vote can move.
    let working = voters.count {
      objects.isUntroubled($0.index) || objects.has(.slowSyncs, $0.index)
    }
    guard members.contains(where: { isFit($0) == false }), working > truth.voters.count / 2,
      world.leader?.running.map({ Verdict(truth, $0.replica.observation).acknowledgesWrites })
        == true,
      let standby = members.first(where: {
        isFit($0) == true && !truth.voters.contains($0.id)
      })
        ?? members.first(where: { isFit($0) == true && !former.contains($0.id) })
    else { return }
    guard !isOnlyLeaderOnTime(among: voters) else { return }
    objects.count("promises: unfit voters give way")
    if !truth.voters.contains(standby.id), let unfit = voters.first(where: { isFit($0) == false }) {
      fail(.fitVoters, "\(unfit.name) still votes, beside the fit \(standby.name)")
    }
  }

  /// Returns whether a change of voters waits for an unfit leader, and the clocks of all other
  /// voters differ from its own. It does not hand over to a wrong clock.
  private func isOnlyLeaderOnTime(among voters: [SimulatedNode]) -> Bool {
    guard world.truth.joint != nil, let leader = world.leader, isFit(leader) == false else {
      return false
    }
    return voters.allSatisfy { $0 === leader || abs($0.clock.offset - leader.clock.offset) > 5000 }
  }

  /// Requires that no member that was unfit has got a vote which a fit one could have taken.
  private func testPromotions(after start: UInt64, _ fitness: [NodeID: Bool?]) {
    var cluster = Cluster()
    for event in world.history {
      let before = cluster.voters
      guard cluster.evolve(event) == nil else { return }
      let promoted = cluster.voters.filter { !before.contains($0) }
      guard event.index > start, !promoted.isEmpty, fitness.values.contains(false) else { continue }
      objects.count("promises: votes go to fit members")
      let passedOver = cluster.controlPlane.first {
        fitness[$0.id] == true && $0.isHealthy && $0.maintenance == nil && $0.datastoreRole != nil
          && !before.contains($0.id) && $0.datastoreRole != .voter
          && world.node($0.id)?.isUp == true
      }
      if let passedOver, let unfit = promoted.first(where: { fitness[$0] == false }) {
        let names = "\(cluster.name(of: unfit)) a vote, and not the fit \(passedOver.name)"
        return fail(.fitVoters, "event \(event.index) gives the unfit \(names)")
      }
    }
  }

  // MARK: Elections

  /// Restarts the leader or all members. Requires that the cluster serves again, and that its
  /// leaders then stay.
  private func testElection() {
    guard world.violation == nil, let leader = world.leader else { return }
    objects.count("promises: elections on slow disks")
    let restarted = objects.dice.chance(percent: 50) ? [leader] : phase.members
    world.writeTrace("\(restarted.map(\.name)) restart")
    for node in restarted { world.kill(node) }
    world.run(for: second)
    for node in restarted { world.restart(node) }
    world.run(for: second)
    if !phase.serves() {
      fail(.election, "nothing is served after a restart of \(restarted.map(\.name))")
    }
    if !waitUntilStill() { fail(.election, "the cluster never comes to rest after a restart") }
    let before = terms
    world.run(for: 25 * second)
    if terms != before {
      fail(.election, "the terms \(before) have become \(terms) without a fault")
    }
  }

  /// The newest terms of the membership and of the datastore.
  private var terms: [Term] {
    let datastore = phase.members.compactMap { objects.nodes[$0.index].replica?.raft.term }
    return [world.truth.term, datastore.max() ?? 0]
  }

  // MARK: The status

  /// Kills as many voters as some node says can be lost, and requires that the cluster serves.
  /// - Parameter restarts: Whether the killed nodes come back afterwards.
  private func testStatus(restarts: Bool) {
    guard world.violation == nil, let node = objects.dice.pick(phase.members),
      let replica = node.running?.replica
    else { return }
    let status = HighAvailability(replica.cluster, observedHealth: replica.observedHealth)
    guard status.verdict.acknowledgesWrites else { return }
    objects.count(status.canLose > 0 ? "promises: can lose" : "promises: takes writes")
    if status.canLose > 0 { objects.counts["worlds that test can lose"] = 1 }
    // It is worst to lose those that work.
    let voters = phase.members.filter { world.truth.voters.contains($0.id) }
    let working = voters.filter { objects.isUntroubled($0.index) }
    let first = working.firstIndex { $0.isLeader && objects.dice.chance(percent: 70) } ?? 0
    let order =
      working[first...] + working[..<first] + voters.filter { !objects.isUntroubled($0.index) }
    let killed = order.prefix(status.canLose)
    world.writeTrace("\(node.name) says \(status.sentence); \(killed.map(\.name)) are killed")
    for node in killed { if restarts { world.kill(node) } else { world.lose(node) } }
    if !phase.serves() {
      fail(
        .tolerance,
        "\(node.name) says \(status.sentence), but without \(killed.map(\.name)) nothing is served")
    }
    guard restarts, !killed.isEmpty else { return }
    for node in killed { world.restart(node) }
    waitUntilStill()
  }
}
