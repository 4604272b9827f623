// Disasters, and what an operator does then: `recover`, `rejoin` and `restore`.
//
// The decisions are those of production: `RecoveryPlan`, the events and `DatastoreSuccession`. All
// survivors change to the new incarnation at the same moment, where real ones do so as they learn
// of it.

import Membership
import Projections
import Raft
import Replication

/// Brings disasters upon a world, and plays its operator.
struct Disasters {
  unowned let world: World
  private var now: UInt64 { world.now }
  private var nodes: [SimulatedNode] { world.nodes }
  private var truth: Cluster { world.truth }

  /// The log and the objects of a node whose state a leader confirmed.
  struct BackupContent {
    var entries: [Entry]
    var objects: DatastoreWorld.Export
  }

  func schedule() {
    guard let objects = world.objects else { return }
    objects.after(objects.dice.between(second, 4 * second)) {
      guard now + 5 * second < world.options.duration else { return }
      guard let backup = world.backup, !world.faultsPause, !world.isCatchingUp(),
        !objects.nodes.contains(where: \.isOdd),
        objects.dice.chance(percent: 50)
      else {
        takeBackup(objects)
        return schedule()
      }
      guard objects.dice.chance(percent: 70) else { return restore(backup, objects) }
      // The survivors differ if one of them was cut off before.
      if let node = objects.dice.pick(runningMembers) { world.partition(round: node) }
      world.faultsPauseUntil = now + 2 * second
      objects.after(objects.dice.below(2 * second)) { loseQuorum(objects) }
    }
  }

  private var runningMembers: [SimulatedNode] {
    nodes.filter { $0.isUp && truth.isControlPlaneMember($0.id) }
  }

  // MARK: Recovering

  private func loseQuorum(_ objects: DatastoreWorld) {
    var left = runningMembers
    var lost: [SimulatedNode] = []
    while Quorum.vote(truth.configuration, votes: { world.node(NodeID($0)).map(isLeft) ?? false })
      == .won
    {
      guard left.count > 1, let voter = objects.dice.pick(left.filter(isVoter)) else {
        return schedule()
      }
      left.removeAll { $0 === voter }
      lost.append(voter)
    }
    func isLeft(_ node: SimulatedNode) -> Bool { !node.isGone && !lost.contains { $0 === node } }
    func isVoter(_ node: SimulatedNode) -> Bool { truth.configuration.isVoter(node.id.rawValue) }
    world.writeTrace("disaster: \(lost.map(\.name)) are lost")
    for node in lost { world.lose(node) }
    for node in nodes {
      node.diskFullUntil = 0
      objects.nodes[node.index].fullUntil = 0
    }
    world.endTroubles()
    askOperator(after: 8 * second, until: now + 28 * second, objects)
  }

  private func askOperator(after delay: UInt64, until end: UInt64, _ objects: DatastoreWorld) {
    world.faultsPauseUntil = now + delay + 1
    objects.after(delay) {
      guard let obstacle = tryRecovery(objects) else { return }
      guard now >= end else { return askOperator(after: second / 4, until: end, objects) }
      world.violation = Violation(.liveness, "no recovery is possible: \(obstacle)")
    }
  }

  /// Runs `muster recover` on some node, and does as it says.
  /// - Returns: Why the operator has to try again; nil if the disaster is over.
  private func tryRecovery(_ objects: DatastoreWorld) -> String? {
    let survivors = nodes.filter { !$0.isGone && truth.isControlPlaneMember($0.id) }
    if let backup = world.backup, survivors.allSatisfy({ $0.isUp && planRecovery(on: $0) == nil }) {
      // The last survivors were departing, or had not fetched the log yet.
      restore(backup, objects)
      return nil
    }
    guard let own = objects.dice.pick(runningMembers), let (plan, tail) = planRecovery(on: own)
    else { return "no member runs" }
    let part = objects.nodes[own.index]
    guard own.host.writing.isEmpty, part.replica == nil || part.jobs.isEmpty else {
      return "a disk writes"
    }
    switch plan.finding {
    case .works, .cutOff:
      // A change of the voters was on its way.
      schedule()
    case .refused, .canElect: return plan.obstacle
    case .noObjects: world.backup.map { restore($0, objects) }
    case .newerElsewhere
    where objects.logEnd(own.index) == nil || objects.dice.chance(percent: 70):
      return plan.avoidableLoss
    // Only lost nodes knew of the datastore, and the operator does.
    case _ where tail.datastore == nil && truth.datastore != nil:
      world.backup.map { restore($0, objects) }
    case .newerElsewhere, .newerEventsElsewhere, .quorumLost:
      recover(own, plan, after: tail, objects)
    }
    return nil
  }

  func planRecovery(on own: SimulatedNode) -> (RecoveryPlan, tail: Cluster)? {
    guard let objects = world.objects, let tail = try? own.disk.fold(through: own.disk.lastIndex)
    else {
      return nil
    }
    var responses: [NodeID: RecoveryPlan.Response] = [:]
    for node in nodes where !world.network.isCut(own.index, node.index) {
      guard let replica = node.running?.replica, !world.network.isCut(node.index, own.index) else {
        continue
      }
      var inventory = NodeInventory(incarnation: replica.cluster.incarnation)
      inventory.hasLeader = replica.leader.flatMap(world.node)?.isLeader == true
      inventory.isStalled = replica.stalledElection != nil
      inventory.knownIndex = replica.highestKnownIndex
      let last = node.disk.lastIndex
      inventory.log = .init(term: node.disk.term(at: last) ?? 0, index: last)
      if node === own || objects.bug != .recoversOnAnyNode {
        inventory.objects = objects.logEnd(node.index)
      }
      if objects.bug != .advisesWithoutDatastore {
        inventory.datastore = part(of: node, objects)
        if inventory.mayServeRecovery, !takesWrites(node, objects) { inventory.datastore = .broken }
      }
      responses[node.id] = .holds(inventory)
    }
    return RecoveryPlan(on: own.id, applied: own.cluster, tail: tail, responses: responses)
      .map { ($0, tail) }
  }

  private func part(of node: SimulatedNode, _ objects: DatastoreWorld) -> DatastorePart? {
    let isBroken =
      objects.nodes[node.index].hasEnded || objects.has(.pause, node.index)
      || node.running?.replica.isDiskHanging == true
    return isBroken ? .broken : objects.nodes[node.index].replica?.part
  }

  /// Returns the outcome of the write with which a node tries its disk before a recovery.
  private func takesWrites(_ node: SimulatedNode, _ objects: DatastoreWorld) -> Bool {
    let troubles: [DatastoreTrouble] = [.slowSyncs, .hangingSyncs, .failingSyncs]
    return !troubles.contains { objects.has($0, node.index) } && now >= node.diskHangsUntil
  }

  func recover(
    _ own: SimulatedNode, _ plan: RecoveryPlan, after tail: Cluster, _ objects: DatastoreWorld
  ) {
    objects.count(plan.avoidableLoss == nil ? "recoveries" : "recoveries with --accept-loss")
    world.writeTrace("recover on \(own.name):\n\(plan.text)")
    let followers = plan.event.followers.compactMap(world.node)
    checkLosses(of: plan, on: own, followers, objects)
    let entries = own.disk.synced.entries
    let term = max(tail.term, own.disk.syncedState.term) + 1
    for node in nodes { world.kill(node) }
    let records = objects.recoveredRecords(of: own.index)
    begin(
      on: own, with: .clusterRecovered(plan.event), in: term, after: entries, followers: followers)
    objects.begin(with: records, on: own.index, founding: truth.lastIndex)
    for member in truth.lostNodes where objects.dice.chance(percent: 70) {
      objects.after(objects.dice.time(upTo: 5 * second)) { rejoin(member) }
    }
  }

  /// Checks that the plan names each node which has a committed write that the recovery gives up.
  private func checkLosses(
    of plan: RecoveryPlan, on own: SimulatedNode, _ followers: [SimulatedNode],
    _ objects: DatastoreWorld
  ) {
    let kept = objects.committedRevision(own.index)
    for node in followers where objects.committedRevision(node.index) > kept {
      if plan.avoidableLoss == nil || !plan.losses.contains(where: { $0.hasSuffix(node.name) }) {
        objects.fail("\(node.name) has writes after \(kept), and nobody accepted their loss")
      }
    }
    if kept < objects.history.newestRevision, plan.losses.isEmpty {
      objects.fail("the writes after \(kept) are lost, and the plan says that nothing is")
    }
  }

  /// A lost machine comes back, and joins under its name with a new key.
  private func rejoin(_ member: Member) {
    guard world.injectsFaults, !world.faultsPause else { return }
    let token = world.drawToken(uses: 1)
    world.ask(.issueToken(token))
    world.objects?.after(2 * second) {
      guard world.injectsFaults, !world.faultsPause else { return }
      world.objects?.count("rejoins")
      var record = world.drawRecord(.controlPlane)
      record.name = member.name
      record.endpoints = member.record.endpoints
      world.ask(.join(.init(node: record, secret: token.secrets[0].hash)))
    }
  }

  // MARK: Restoring

  private func takeBackup(_ objects: DatastoreWorld) {
    guard let node = objects.dice.pick(runningMembers), objects.nodes[node.index].replica != nil,
      world.backup == nil || objects.dice.chance(percent: 30)
    else { return }
    objects.confirm(node.index) { isCurrent in
      guard isCurrent, node.cluster.datastore != nil, let export = objects.export(node.index) else {
        return
      }
      world.backup = BackupContent(
        entries: Array(node.disk.synced.entries.prefix(Int(node.cluster.lastIndex))),
        objects: export)
    }
  }

  /// All machines are lost, and the operator accepts the loss of all that came after the backup.
  private func restore(_ backup: BackupContent, _ objects: DatastoreWorld) {
    objects.count("restores")
    for node in nodes { world.kill(node) }
    let own = world.addNode(world.drawRecord(.controlPlane))
    world.writeTrace("restore on \(own.name)")
    var image = SimulatedDisk.Image()
    image.entries = backup.entries
    own.disk.install(image)
    guard let old = try? own.disk.fold(through: image.lastIndex) else {
      return objects.fail("the backup's events do not fit")
    }
    let imported = ClusterImported(
      cluster: ClusterID(world.workload.dice.next()), first: own.record, source: old.id,
      sourceIndex: old.lastIndex, sourceHash: world.workload.drawDigest(), file: nil)
    begin(on: own, with: .clusterImported(imported), in: old.term + 1, after: backup.entries)
    objects.begin(with: backup.objects, on: own.index, founding: truth.lastIndex)
  }

  // MARK: A new incarnation

  /// Gives a node a log that ends with `event`, and its followers an empty one. All other machines
  /// are turned away. Every node is down.
  private func begin(
    on own: SimulatedNode, with event: Event, in term: Term, after entries: [Entry],
    followers: [SimulatedNode] = []
  ) {
    for number in world.operations.indices where world.operations[number].state == .open {
      world.workload.note(.abandoned, of: number, at: now)
    }
    for node in nodes {
      node.isGone = node !== own && !followers.contains { $0 === node }
      node.fencedBoot = node.boot
      if node !== own { node.eraseDisk() }
      world.objects?.eraseDisk(node.index)
    }
    do throws(Violation) {
      let tail = try own.disk.fold(through: Index(entries.count))
      let envelope = Envelope(
        time: max(NodeClock.wall(at: now), tail.lastTime),
        command: world.workload.drawID(at: NodeClock.wall(at: now)),
        fingerprint: 0, actor: "operator", event: event)
      var image = SimulatedDisk.Image()
      image.entries = entries
      image.entries.append(
        Entry(
          index: tail.lastIndex + 1, term: term, kind: .change,
          change: ConfigurationChange(of: event, in: tail), payload: envelope.encoded()))
      image.hardState = HardState(term: term, vote: 0, commit: image.lastIndex)
      own.eraseDisk()
      own.disk.install(image)
      try world.beginHistory(with: own)
    } catch { world.violation = error }
    for node in followers {
      node.lostUpTo = truth.lastIndex
      node.diskBeforeLoss = SimulatedDisk.Image()
      world.schedule(.start(node.index), after: world.faultDice.spread(millisecond, 2 * second))
    }
    world.schedule(.start(own.index), after: 100 * millisecond)
    schedule()
  }
}
