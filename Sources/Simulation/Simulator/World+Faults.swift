// Random faults, and their end.

import Basics
import Membership
import Raft
import Replication

extension World {
  func scheduleFault(_ kind: FaultKind) {
    let mean = options.interval(kind)
    guard mean > 0, injectsFaults else { return }
    schedule(.fault(kind), after: faultDice.between(mean / 2, mean + mean / 2))
  }

  func inject(_ kind: FaultKind) throws(Violation) {
    guard injectsFaults else { return }
    scheduleFault(kind)
    guard !faultsPause else { return }
    let up = nodes.filter(\.isUp)
    // Leaders are hit more often than other nodes.
    let leader = up.first(where: \.isLeader)
    let victim = faultDice.chance(percent: 35) ? leader ?? faultDice.pick(up) : faultDice.pick(up)
    guard let victim else { return }
    if ![.loss, .restoredDisk, .damage].contains(kind) { statistics.faults[kind.rawValue] += 1 }
    note(5, UInt64(kind.rawValue), UInt64(victim.index), 0) {
      "fault: \(kind.name) at \(victim.name)"
    }
    switch kind {
    case .crash:
      try crashForAWhile(victim)
    case .loss: try loseIfTolerable(victim)
    case .pause:
      victim.host.pausedUntil = now + faultDice.spread(5 * millisecond, 5 * second)
    case .partition: partition(round: victim)
    case .oneWay:
      guard let other = faultDice.pick(nodes.filter { $0.index != victim.index }) else { return }
      cut(
        faultDice.chance(percent: 50)
          ? [(victim.index, other.index)] : [(other.index, victim.index)])
    case .reset:
      guard let other = faultDice.pick(up.filter { $0.index != victim.index }) else { return }
      reset(victim, other)
    case .diskFull: victim.diskFullUntil = now + faultDice.spread(100 * millisecond, 8 * second)
    case .slowDisk: victim.diskSlowUntil = now + faultDice.spread(100 * millisecond, 4 * second)
    case .clockJump: jump(victim)
    case .restoredDisk, .damage: try damageDiskIfTolerable(victim, kind)
    }
  }

  func crashForAWhile(_ node: SimulatedNode) throws(Violation) {
    try crash(node)
    let downtime = options.downtime
    schedule(.start(node.index), after: faultDice.spread(downtime.lowerBound, downtime.upperBound))
  }

  /// Isolates this node, alone or with the leader and all nodes without a vote, splits the nodes at
  /// random, or makes this node the only bridge between two halves.
  func partition(round victim: SimulatedNode) {
    var inside = nodes.map { $0 === victim }
    let kind = faultDice.below(100)
    switch kind {
    case ..<40: break
    case ..<60:
      inside[(leader ?? victim).index] = true
      for node in nodes where truth.node(node.id)?.datastoreRole != .voter {
        inside[node.index] = true
      }
    default:
      for index in inside.indices where faultDice.chance(percent: 40) { inside[index] = true }
    }
    var pairs: [(Int, Int)] = []
    for a in nodes.indices where inside[a] {
      for b in nodes.indices where !inside[b] { pairs += [(a, b), (b, a)] }
    }
    if kind >= 90 { pairs.removeAll { $0.0 == victim.index || $0.1 == victim.index } }
    cut(pairs)
  }

  private func cut(_ pairs: [(Int, Int)]) {
    let noticed = faultDice.chance(percent: 40)
    for (from, to) in pairs {
      network.cut(from, to)
      network.close(from, to)
      guard noticed, nodes[to].isUp else { continue }
      let delay = faultDice.spread(millisecond, 2 * second)
      schedule(.linkClosed(peer: nodes[from].id), at: nodes[to], after: delay)
    }
    let length =
      faultDice.chance(percent: 20)
      ? faultDice.between(3 * second, 15 * second)
      : faultDice.spread(50 * millisecond, 15 * second)
    schedule(.restoreLinks(pairs), after: length)
  }

  /// Lets a node stand still for some nanoseconds.
  package func pause(_ node: SimulatedNode, for time: UInt64) { node.host.pausedUntil = now + time }

  /// Steps the wall clocks of all nodes.
  package func stepClocks(by step: Duration) {
    for node in nodes { node.clock.offset += step.wholeMilliseconds }
  }

  private func jump(_ node: SimulatedNode) {
    var size = faultDice.spread(10, faultDice.chance(percent: 5) ? 100_000_000 : 7_200_000)
    if faultDice.chance(percent: 5) { size = 365 * 86_400_000 }
    node.clock.offset += faultDice.chance(percent: 50) ? Int64(size) : -Int64(size)
  }

  /// Loses a machine for good, if the other nodes can go on without it in any case.
  private func loseIfTolerable(_ victim: SimulatedNode) throws(Violation) {
    let members = nodes.filter { truth.isControlPlaneMember($0.id) }
    guard members.count >= 4, truth.isControlPlaneMember(victim.id),
      members.allSatisfy({ $0.isUp && $0.running?.replica.cluster.lastIndex == truth.lastIndex }),
      truth.joint == nil, truth.departure == nil, truth.voters.count == 3,
      !workload.isDeparting(at: now), ObjectFaults(world: self).areObjectsSettled,
      !truth.nodes.contains(where: { workload.lostNodes.contains($0.id) }),
      members.allSatisfy({ $0.lostUpTo == nil && $0.running?.raft.abstains == false })
    else { return }
    workload.lostNodes.append(victim.id)
    statistics.faults[FaultKind.loss.rawValue] += 1
    try switchOff(victim)
  }

  /// Returns whether a node still lacks entries that its disk lost.
  func isCatchingUp() -> Bool {
    for node in nodes where node.diskBeforeLoss != nil {
      guard let running = node.running, !running.raft.abstains, node.lostUpTo == nil,
        running.replica.cluster.lastIndex >= (node.diskBeforeLoss?.lastIndex ?? 0)
      else { return true }
      node.diskBeforeLoss = nil
    }
    return false
  }

  /// Whether every node whose disk lost something knows it. None of them votes then, so another
  /// disk may be restored too, if one node still has everything.
  private var areLossesKnown: Bool {
    nodes.allSatisfy { node in
      node.diskBeforeLoss == nil
        || node.running?.raft.abstains == true && node.peerRecords.contains { $0.node == node.id }
    }
  }

  /// Restores an old state of a disk or damages its log, if other nodes have everything that is
  /// committed and all earlier losses are known.
  private func damageDiskIfTolerable(_ victim: SimulatedNode, _ kind: FaultKind) throws(Violation) {
    guard !isCatchingUp() || options.restoresMoreDisks && kind == .restoredDisk && areLossesKnown,
      victim.diskBeforeLoss == nil
    else { return }
    let members = nodes.filter { truth.isControlPlaneMember($0.id) }
    guard truth.voters.count >= 3, truth.joint == nil, truth.departure == nil,
      truth.isControlPlaneMember(victim.id), !workload.isDeparting(at: now),
      !truth.nodes.contains(where: { workload.lostNodes.contains($0.id) }),
      members.allSatisfy({
        $0.isUp && ($0.diskBeforeLoss != nil || $0.disk.syncedLast >= truth.lastIndex)
      }),
      members.contains(where: {
        $0 !== victim && $0.diskBeforeLoss == nil && $0.holds(truth.lastIndex, of: truth.term)
      }),
      // A change that is not committed yet may make this node indispensable.
      members.allSatisfy({ $0.seen.changes.allSatisfy { $0 <= truth.lastIndex } })
    else { return }
    statistics.faults[kind.rawValue] += 1
    let restoreObjects =
      kind == .restoredDisk ? ObjectFaults(world: self).objectsToRestore(of: victim) : nil
    try crash(victim)
    restoreObjects?()
    let whole = victim.disk.synced
    var image = whole
    if kind == .damage {
      let good = faultDice.below(Int(min(whole.hardState.commit, whole.lastIndex)))
      image.entries.removeSubrange(good...)
      image.hardState.commit = min(image.hardState.commit, Index(good))
      victim.lostUpTo = whole.lastIndex
    } else {
      let older = faultDice.chance(percent: 25) ? nil : faultDice.pick(victim.earlierDisks)
      image = older?.image ?? SimulatedDisk.Image()
      victim.diskBoot = older?.boot ?? 0
      victim.peerRecords = []
    }
    victim.earlierDisks = []
    victim.diskBeforeLoss = whole
    victim.disk.install(image)
    if try victim.disk.fold().voters == [victim.id] {
      // A node that is restored to when it was the only voter would lead without votes from others.
      // No peer could warn it in time, so its disk is emptied instead.
      image = SimulatedDisk.Image()
      victim.diskBoot = 0
      victim.disk.install(image)
    }
    note(10, UInt64(victim.index), whole.lastIndex, image.lastIndex) {
      "\(victim.name) had \(whole.lastIndex), has \(image.lastIndex), boot \(victim.diskBoot)"
    }
    schedule(.start(victim.index), after: faultDice.spread(millisecond, 2 * second))
  }

  /// Ends all faults: links and disks work again, and all nodes run.
  /// - Parameter absent: Nodes to stop, which stay down.
  package func heal(without absent: [SimulatedNode] = []) {
    injectsFaults = false
    objects?.faultsGoOn = false
    note(6, 0, 0, 0) { "healed" }
    restoreLinks()
    for node in absent { kill(node) }
    endTroubles()
    for node in nodes {
      node.diskFullUntil = 0
      node.diskSlowUntil = 0
      node.host.pausedUntil = 0
      if !node.isUp, !node.isGone, !absent.contains(where: { $0 === node }) {
        schedule(.start(node.index), after: 0)
      }
    }
  }
}
