// Faults that last: a disk that stays slow, a datastore that stays down, a machine that stays away.
//
// They come to a cluster that has recovered from all other faults. Once they have stood still, the
// status is put to the test, and then an operator types what `muster recover` prints.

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
    beginFaults()
    beginWriting()
    defer { isWriting = false }
    world.run(for: 35 * second)
    if objects.dice.chance(percent: 60), let command = drawRiskyCommand() {
      world.writeTrace("the operator tries \(command.command)")
      world.ask(command.command, at: command.target, maxAttempts: 3)
      world.run(for: 35 * second)
    }
    testStatus()
    guard world.violation == nil else { return }
    AdvisedOperator(in: self).followAdvice()
  }

  // MARK: Faults

  private func beginFaults() {
    var victims = members
    // One node is spared, so that there is always a way back without a backup.
    victims.remove(at: objects.dice.below(victims.count))
    let hasThreeVoters = world.truth.voters.count >= 3
    var restored = hasThreeVoters && objects.dice.chance(percent: 25) ? victims.popLast() : nil
    if let node = restored, !makeOldCopy(of: node) { restored = nil }
    for node in victims where objects.dice.chance(percent: 65) {
      guard objects.dice.chance(percent: 75),
        let kind = objects.dice.pick(DatastoreTrouble.allCases)
      else {
        world.writeTrace("fault: \(node.name) is lost")
        world.lose(node)
        continue
      }
      let isPassing = kind == .failingSyncs && objects.dice.chance(percent: 50)
      world.trouble(
        node, with: kind, until: isPassing ? world.now + 5 * second : .max,
        isShared: objects.dice.chance(percent: 50))
    }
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

  /// Returns a command that could leave the only copy of the objects behind.
  private func drawRiskyCommand() -> Workload.DrawnCommand? {
    let all = world.truth.controlPlane
    let sound = all.filter {
      world.node($0.id).map { $0.isUp && objects.isUntroubled($0.index) } == true
    }
    guard let member = objects.dice.pick(objects.dice.chance(percent: 70) ? sound : all) else {
      return nil
    }
    let target = member.id.description
    return switch objects.dice.below(6) {
    case ..<2: (.removeNode(.init(target: target, force: true)), nil)
    case 2: (.leave(member.id), member.id)
    case 3: (.changeRole(.init(target: target, role: .worker)), nil)
    case 4: (.enterMaintenance(.init(target: target, duration: nil)), nil)
    default: (.changePolicy(PolicyChanged(voters: 1)), nil)
    }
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

  // MARK: The status

  /// Kills as many voters as some node says can be lost, and requires a write.
  private func testStatus() {
    guard world.violation == nil, let node = objects.dice.pick(members),
      let replica = node.running?.replica
    else { return }
    let status = HighAvailability(replica.cluster, observedHealth: replica.observedHealth)
    guard status.canLose > 0 else { return }
    objects.count("statuses tested")
    // It is worst to lose those that work.
    let voters = members.filter { world.truth.voters.contains($0.id) }
    let working = voters.filter { objects.isUntroubled($0.index) }
    let first = working.firstIndex { $0.isLeader && objects.dice.chance(percent: 50) } ?? 0
    let order =
      working[first...] + working[..<first] + voters.filter { !objects.isUntroubled($0.index) }
    let killed = order.prefix(status.canLose)
    world.writeTrace("\(node.name) says \(status.sentence); \(killed.map(\.name)) are killed")
    for node in killed { world.lose(node) }
    guard !takesWrites(), world.violation == nil else { return }
    world.violation = Violation(
      .tolerance,
      "\(node.name) says \(status.sentence), but without \(killed.map(\.name)) no write "
        + "succeeds:\n  \(objects.states)")
  }
}
