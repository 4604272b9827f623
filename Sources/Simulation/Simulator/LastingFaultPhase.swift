// Faults that last: a disk that stays slow, a datastore that stays down, a machine that stays away.
//
// They come to a cluster that has recovered from all other faults. Once they have stood still,
// muster's promises are put to the test (`PromiseTrial`), and then an operator types what
// `muster recover` prints.

import Datastore
import Membership
import Projections
import Raft
import Replication

/// The last phase of a world with objects.
final class LastingFaultPhase {
  unowned let world: World
  let objects: DatastoreWorld
  /// When the newest acknowledged write was sent.
  private var lastWrite: UInt64 = 0
  private var isWriting = false

  /// Returns nil unless the world has come through its faults with a datastore.
  init?(in world: World) {
    guard world.violation == nil, let objects = world.objects, world.truth.datastore != nil else {
      return nil
    }
    self.world = world
    self.objects = objects
  }

  var members: [SimulatedNode] {
    world.nodes.filter { $0.isUp && world.truth.isControlPlaneMember($0.id) }
  }

  func run() {
    world.writeTrace("standstill")
    resetPolicy()
    grow()
    beginWriting()
    defer { isWriting = false }
    let voters = world.truth.voters
    allowPassingFaults(false)
    switch objects.dice.below(10) {
    case ..<2: beginManyFaults()
    case ..<6: beginFewFaults()
    default: slowDownDisks()
    }
    world.run(for: 5 * second + 4 * longestSync)
    PromiseTrial(in: self).run(formerVoters: voters)
    guard world.violation == nil else { return }
    allowPassingFaults(true)
    for node in world.nodes { node.lastingSyncTime = 0 }
    AdvisedOperator(in: self).followAdvice()
  }

  // MARK: Preparation

  private func carryOut(_ command: Command) {
    let number = world.ask(command, maxAttempts: 10)
    world.run(for: 30 * second) { $0.operations[number].state != .open }
  }

  /// Ends what the workload has left that would change the roles at a time of its own.
  private func resetPolicy() {
    let delay = max(UInt32(world.options.damping / millisecond), Policy.allowedDelays.lowerBound)
    let voters: UInt32 = objects.dice.chance(percent: 80) ? 3 : 5
    carryOut(.changePolicy(PolicyChanged(voters: voters, suspectAfter: delay, recoverAfter: delay)))
    for member in world.truth.nodes where member.maintenance != nil {
      carryOut(.exitMaintenance(member.id.description))
    }
  }

  /// Adds servers, since a small cluster promises little.
  private func grow() {
    let size = objects.dice.pick([1, 2, 3, 4, 4, 4, 5, 5]) ?? 1
    let token = world.drawToken(uses: 0)
    carryOut(.issueToken(token))
    for _ in min(size, members.count)..<size {
      carryOut(.join(.init(node: world.drawRecord(.controlPlane), secret: token.secrets[0].hash)))
    }
    world.run(for: 3 * second)
    // A server that starts late is suspected, and its recovery may move a vote.
    world.run(for: 30 * second) { world in
      members.allSatisfy { world.truth.node($0.id)?.isSuspected == false }
    }
    world.settle(within: 30 * second)
  }

  // MARK: Faults

  /// A promise rests on each member's fitness, and does not foresee a further fault. Late frames
  /// make a member silent, and a log far shorter than a real one makes a slow member fall behind.
  private func allowPassingFaults(_ isAllowed: Bool) {
    world.isNetworkCalm = !isAllowed
    objects.keptEntries = isAllowed ? 0 : 200
  }

  /// The time of a sync on the slowest disk that `slowDownDisks` has left.
  var longestSync: UInt64 { members.map(\.lastingSyncTime).max() ?? 0 }

  /// Gives one, some or all members syncs of 0.3 to 5 s.
  private func slowDownDisks() {
    var victims = members
    let count = objects.dice.pick([1, 1 + objects.dice.below(victims.count), victims.count]) ?? 1
    let isEven = objects.dice.chance(percent: 60)
    var time: UInt64 = 0
    for _ in 0..<count {
      if time == 0 || !isEven { time = objects.dice.spread(300 * millisecond, 5 * second) }
      let node = victims.remove(at: objects.dice.below(victims.count))
      world.writeTrace("fault: each sync takes \(time / millisecond) ms at \(node.name)")
      node.lastingSyncTime = time
    }
    objects.count("worlds with slow disks")
  }

  /// Makes one or two members unfit, but never all.
  private func beginFewFaults() {
    var victims = members
    for _ in 0..<min(objects.dice.chance(percent: 70) ? 1 : 2, victims.count - 1) {
      beginFault(at: victims.remove(at: objects.dice.below(victims.count)))
    }
  }

  private func beginFault(at node: SimulatedNode) {
    guard objects.dice.chance(percent: 75), let kind = objects.dice.pick(DatastoreTrouble.allCases)
    else {
      world.writeTrace("fault: \(node.name) is lost")
      return world.lose(node)
    }
    let isPassing = kind == .failingSyncs && objects.dice.chance(percent: 50)
    world.trouble(
      node, with: kind, until: isPassing ? world.now + 5 * second : .max,
      isShared: objects.dice.chance(percent: 50))
  }

  private func beginManyFaults() {
    var victims = members
    // One node is spared, so that there is always a way back without a backup.
    victims.remove(at: objects.dice.below(victims.count))
    let hasThreeVoters = world.truth.voters.count >= 3
    var restored = hasThreeVoters && objects.dice.chance(percent: 25) ? victims.popLast() : nil
    if let node = restored, !makeOldCopy(of: node) { restored = nil }
    for node in victims where objects.dice.chance(percent: 65) { beginFault(at: node) }
    guard let restored, let copy = objects.nodes[restored.index].oldCopy else { return }
    world.writeTrace("fault: old copy at \(restored.name)")
    world.kill(restored)
    objects.restoreFiles(restored.index, to: copy)
    world.restart(restored)
  }

  /// Copies a node's files, and waits until all members know of a later write.
  private func makeOldCopy(of node: SimulatedNode) -> Bool {
    objects.nodes[node.index].oldCopy = objects.copyFiles(node.index)
    var isWritten = false
    objects.requestUntilAnswered(node.index) { isWritten = true }
    world.run(for: 5 * second)
    return isWritten
  }

  // MARK: Writes

  func beginWriting() {
    isWriting = true
    writeRegularly()
  }

  /// Writes as Kubernetes does: all the time, and through any node.
  private func writeRegularly() {
    objects.after(500 * millisecond) { [self] in
      guard isWriting else { return }
      writeRegularly()
      guard let node = objects.dice.pick(members) else { return }
      var request = ProtobufWriter()
      request.add(1, "last")
      let start = world.now
      objects.submit(.put, request, to: node.index) { [self] answer in
        if case .result = answer { lastWrite = max(lastWrite, start) }
      }
    }
  }

  /// Returns whether a new write is acknowledged before long.
  func takesWrites() -> Bool {
    let start = world.now
    return world.run(for: 40 * second) { _ in lastWrite > start }
  }

  /// Returns whether both Raft groups commit something new before long.
  func serves() -> Bool {
    guard let member = members.first.flatMap({ world.truth.node($0.id) }) else { return false }
    let start = world.now
    // What was in flight proves nothing.
    world.run(for: 2 * longestSync)
    let entries = objects.history.newestIndex
    let events = world.truth.lastIndex
    let number = world.ask(member.harmlessChange, maxAttempts: 100)
    // A client gives up after 7 s, which is not enough for several of the longest syncs.
    let needsAnswer = longestSync < 1500 * millisecond
    return world.run(for: 40 * second + 30 * longestSync) { world in
      // A wrong clock leads to a refusal, which needs a confirmed leader, too.
      let isRefused = if case .refused = world.operations[number].state { true } else { false }
      return (isRefused || world.truth.lastIndex > events)
        && (lastWrite > start || !needsAnswer && objects.history.newestIndex > entries + 1)
    }
  }
}
