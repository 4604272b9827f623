// Liveness: after the faults the cluster must recover by itself.

import Basics
import Membership
import Projections
import Raft
import Replication

extension World {
  /// Runs a whole world: faults, their end, recovery, and one more request.
  package static func run(_ options: WorldOptions, trace: ((String) -> Void)? = nil) -> World {
    let world = World(options, trace: trace)
    world.run(for: options.duration)
    world.run(for: 30 * second) { !$0.faultsPause }
    let outage = MinorityOutage(world: world)
    let absent = outage.chooseAbsentNodes()
    world.heal(without: absent)
    if !absent.isEmpty {
      outage.checkServiceWithout(absent)
      world.heal()
    }
    world.recover()
    world.playLongOutage()
    if let phase = LastingFaultPhase(in: world) { phase.run() }
    world.checkPast()
    world.statistics.objects = world.objects?.counts ?? [:]
    return world
  }

  /// How long recovery may take: two rounds of suspicion and recovery, the longer recovery of a
  /// node that flapped, a removal that waits for the last contact to expire, and a minute for
  /// everything else.
  package var recoveryTimeout: UInt64 { 60 * second + 13 * options.damping }

  /// Goes on without a join or a lost entry that was never committed, as an operator would after
  /// reading `status`. No node can know that, so a unanimous election would wait in vain.
  private func abandonUncommitted() {
    let asking = nodes.first { node in
      node.running?.raft.possibleMembers.contains { indexes[NodeID($0)] == nil } ?? false
        || node.running?.replica.stalledElection?.lostIndex ?? 0 > truth.lastIndex
    }
    if violation == nil, nodes.allSatisfy({ !$0.isLeader }), let asking {
      acceptLoss(at: asking)
    }
  }

  /// Waits until the cluster has recovered, then checks that it carries out one more request.
  package func recover() {
    guard violation == nil else { return }
    let healed = now
    if !settle(within: recoveryTimeout / 4) { abandonUncommitted() }
    guard settle(within: healed + recoveryTimeout - now) else {
      if violation == nil {
        violation = Violation(
          .liveness,
          "\(recoveryTimeout / second) s after healing \(unsettledReason ?? "")"
            + (objects.map { ". The datastore:\n  \($0.states)" } ?? ""))
      }
      return
    }
    statistics.recovery = now - healed
    statistics.longestRecovery = now - healed
    guard let member = truth.controlPlane.first else { return }
    // A removed node that does not know it may hold the request until its deadline.
    let state = askForChange(of: member, within: 60 * second)
    if violation == nil {
      // If most clocks are a year ahead, the ids of a client with a correct clock look too old.
      let isBehind = truth.lastTime > NodeClock.wall(at: now) + .seconds(3600)
      switch state {
      case .committed: settle(within: 10 * second)
      case .refused(code: "command-forgotten") where isBehind: settle(within: 10 * second)
      default: violation = Violation(.liveness, "a request of a recovered cluster: \(state)")
      }
    }
    recoverObjects()
    awaitHealthAgreement()
    guard violation == nil else { return }
    do throws(Violation) {
      for node in nodes where node.isUp && truth.node(node.id)?.isActive == true {
        try invariants.checkEqual(node)
      }
    } catch { violation = error }
  }

  /// Makes a request that any working cluster commits, and waits for its outcome.
  func askForChange(of member: Member, within limit: UInt64) -> ClientOperation.State {
    let number = ask(member.harmlessChange)
    run(for: limit) { $0.operations[number].state != .open }
    return operations[number].state
  }

  /// Runs until the cluster has settled.
  @discardableResult
  package func settle(within limit: UInt64) -> Bool {
    let end = now + limit
    while violation == nil {
      if unsettledReason == nil { return true }
      if now >= end { return false }
      run(for: 100 * millisecond)
    }
    return false
  }

  /// Why the cluster has not settled yet; nil if it has.
  package var unsettledReason: String? {
    if let open = workload.operations.first(where: { $0.state == .open }) {
      return "\(open.request.command) is open after \(open.attempts) attempts"
    }
    let leaders = nodes.filter { node in
      node.isLeader && nodes.allSatisfy { ($0.running?.raft.term ?? 0) <= node.cluster.term }
    }
    guard let leader = leaders.first, leaders.count == 1 else {
      return "there are \(leaders.count) leaders: \(nodes.map(\.roleAndTerm))"
    }
    if truth.joint != nil { return "the configuration is joint" }
    if let departure = truth.departure { return "\(truth.name(of: departure.node)) is departing" }
    for member in truth.controlPlane where !workload.lostNodes.contains(member.id) {
      guard let node = node(member.id), node.isUp else { return "\(member.name) is down" }
      guard node.cluster.lastIndex == truth.lastIndex else {
        return "\(member.name) has applied \(node.cluster.lastIndex) of \(truth.lastIndex)"
      }
    }
    let alive = Set(truth.nodes.map(\.id)).subtracting(workload.lostNodes)
    let ideal = Observation(fit: alive)
    if let wanted = RolePolicy.next(truth, leader: leader.id, observation: ideal) {
      return "the roles should change: \(wanted)"
    }
    return nil
  }
}

extension Member {
  /// A command that any working cluster commits.
  var harmlessChange: Command {
    .refreshEndpoints(
      EndpointRefreshed(
        node: id, endpoints: record.endpoints, apiserverReady: !apiserverReady,
        version: record.versionField))
  }
}

/// Keeps a minority of the voters away after the faults, which must not stop the others.
private struct MinorityOutage {
  let world: World
  private var truth: Cluster { world.truth }

  /// Returns a minority of the voters that every node's configuration can do without; empty in most
  /// worlds.
  func chooseAbsentNodes() -> [SimulatedNode] {
    guard world.violation == nil, world.faultDice.chance(percent: world.options.absenceShare) else {
      return []
    }
    let present = world.nodes.filter { !$0.isGone }
    let views =
      present.compactMap { $0.running?.raft.configuration ?? (try? $0.disk.fold())?.configuration }
      + [truth.configuration]
    var candidates = present
    // A change that is not committed yet may make an absent node indispensable.
    guard truth.joint == nil, truth.departure == nil,
      world.nodes.allSatisfy({ $0.diskBeforeLoss == nil }),
      !world.workload.isDeparting(at: world.now),
      present.allSatisfy({ $0.seen.changes.allSatisfy { $0 <= truth.lastIndex } })
    else { return [] }
    var absent: [SimulatedNode] = []
    while !candidates.isEmpty {
      let one = candidates.remove(at: world.faultDice.below(candidates.count))
      let rest = Set(present.map(\.id)).subtracting((absent + [one]).map(\.id))
      let suffices = views.allSatisfy { view in
        Quorum.vote(view) { rest.contains(NodeID($0)) } == .won
      }
      if suffices, truth.node(one.id)?.datastoreRole == .voter { absent.append(one) }
    }
    return absent
  }

  /// Checks that the other nodes serve requests without the absent ones.
  func checkServiceWithout(_ absent: [SimulatedNode]) {
    let ids = absent.map(\.id)
    guard let member = truth.controlPlane.first(where: { !ids.contains($0.id) }) else { return }
    let state = world.askForChange(of: member, within: world.recoveryTimeout)
    guard world.violation == nil, state == .open else { return }
    world.violation = Violation(
      .liveness,
      "without \(absent.map(\.name)) no request is served, \(world.recoveryTimeout / second) s "
        + "after healing: \(world.nodes.map(\.roleAndTerm))")
  }
}
