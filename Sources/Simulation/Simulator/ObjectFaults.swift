// Faults of the datastore's files, in a world with objects.
//
// No design survives every loss: if the only other copy of a write is switched off, nobody can know
// that it existed. So a disk forgets only while another node runs that has all it had, and other
// faults pause until its node has been up for three seconds. Nodes that are down may stay down.

import Datastore
import Membership
import Raft
import Replication

/// Makes the datastores' disks forget, fill up, slow down or go wrong.
struct ObjectFaults {
  unowned let world: World
  private var now: UInt64 { world.now }
  private var nodes: [SimulatedNode] { world.nodes }
  private var truth: Cluster { world.truth }

  private enum Loss: CaseIterable { case snapshot, oldCopy, shortLog, wrongObject }

  func schedule() {
    guard let objects = world.objects else { return }
    objects.after(objects.dice.between(second / 2, 3 * second)) {
      guard world.injectsFaults else { return }
      schedule()
      let running = nodes.filter { objects.nodes[$0.index].replica != nil }
      guard !world.faultsPause, let victim = objects.dice.pick(running) else { return }
      // A third of the worlds stay calm enough for many losses.
      switch objects.dice.below(world.options.seed % 9 < 3 ? 10 : 13) {
      case 10...: beginTrouble(at: victim, objects)
      case ..<4:
        for node in running {
          objects.nodes[node.index].oldCopy = objects.copyFiles(node.index)
          node.snapshot = world.copyDisk(of: node)
        }
      case ..<6:
        objects.nodes[victim.index].fullUntil = now + objects.dice.between(second, 15 * second)
      default:
        // Every other world calms down for a loss. The others are seldom calm enough.
        if world.options.seed % 2 == 0 { world.faultsPauseUntil = now + 2 * second }
        objects.after(1900 * millisecond) {
          guard world.injectsFaults, world.faultsPauseUntil <= now + 100 * millisecond else {
            return
          }
          for loss in [objects.dice.pick(Loss.allCases), .snapshot, .shortLog] {
            if let loss, begin(loss, at: victim, objects) { return }
          }
        }
      }
    }
  }

  private func beginTrouble(at victim: SimulatedNode, _ objects: DatastoreWorld) {
    guard let kind = objects.dice.pick(DatastoreTrouble.allCases) else { return }
    let length = objects.dice.spread(second / 2, 20 * second)
    world.trouble(
      victim, with: kind, until: now + length, isShared: objects.dice.chance(percent: 50))
    objects.after(length) {
      if world.injectsFaults { world.restartIfDatastoreEnded(victim) }
    }
  }

  /// Whether the datastore is calm, and another node has all that a node has committed.
  private func isCovered(_ victim: SimulatedNode, _ objects: DatastoreWorld) -> Bool {
    let members = nodes.filter { truth.isControlPlaneMember($0.id) }
    let running = members.filter(\.isUp)
    guard truth.joint == nil, truth.departure == nil, !world.workload.isDeparting(at: now),
      !world.isCatchingUp(), members.count == truth.controlPlane.count,
      members.allSatisfy({ !$0.isGone && $0.seen.changes.allSatisfy { $0 <= truth.lastIndex } }),
      running.contains(where: { $0 === victim }),
      let commit = objects.nodes[victim.index].replica?.raft.commitIndex
    else { return false }
    let isCalm = running.allSatisfy { node in
      let part = objects.nodes[node.index]
      return isSettled(node, objects) && part.fullUntil <= now && !part.isOdd
        && objects.isUntroubled(node.index)
        && !world.network.isCut(node.index, victim.index)
        && !world.network.isCut(victim.index, node.index)
    }
    return isCalm
      && running.contains { $0 !== victim && objects.nodes[$0.index].log.lastIndex >= commit }
  }

  /// Returns false if the loss is not tolerable now.
  private func begin(_ loss: Loss, at victim: SimulatedNode, _ objects: DatastoreWorld) -> Bool {
    let place = victim.index
    guard isCovered(victim, objects), let replica = objects.nodes[place].replica else {
      return false
    }
    let had = replica.position.index
    let isPossible =
      switch loss {
      case .snapshot, .oldCopy: objects.nodes[place].oldCopy?.lastIndex ?? had < had
      case .shortLog: replica.store.unflushedCount > 0
      // Only a majority of others can outvote it.
      case .wrongObject:
        nodes.allSatisfy { $0.isUp || $0.isGone }
          && replica.raft.configuration.voters != [replica.node]
      }
    guard isPossible else { return false }
    // Notes go round first, so that the others know what it has acknowledged up to now.
    world.faultsPauseUntil = now + 3 * second
    objects.nodes[place].unflushedUntil = world.faultsPauseUntil
    objects.after(2500 * millisecond) {
      guard world.injectsFaults, isCovered(victim, objects),
        let stored = try? DatastorePosition(decoding: objects.nodes[place].records.state.position),
        loss != .shortLog || stored.index < had
      else { return }
      let loss = loss == .snapshot && !mayPutBackSnapshot(of: victim) ? .oldCopy : loss
      world.writeTrace("fault: \(loss) at \(victim.name)")
      world.kill(victim)
      switch loss {
      case .snapshot:
        objects.count("snapshots put back")
        victim.snapshot.map { world.putBack($0, at: victim) }
        victim.earlierDisks = []
        fallthrough
      case .oldCopy: objects.nodes[place].oldCopy.map { objects.restoreFiles(place, to: $0) }
      case .shortLog: objects.cutLogShort(place)
      case .wrongObject: objects.alterObject(place)
      }
      objects.nodes[place].oldCopy = nil
      // Nobody restores a disk while an election in which it voted still goes on.
      world.schedule(.start(place), after: 2500 * millisecond)
      awaitDiscovery(at: victim, had: had, objects)
    }
    return true
  }

  /// Whether the membership can do without what a node's log got since its snapshot. If the node
  /// was the only voter then, it would lead before any peer could warn it.
  private func mayPutBackSnapshot(of victim: SimulatedNode) -> Bool {
    guard let image = victim.snapshot?.image, world.objects?.nodes[victim.index].oldCopy != nil
    else {
      return false
    }
    let disk = SimulatedDisk()
    disk.install(image)
    return truth.voters.count >= 3 && (try? disk.fold().voters.count) ?? 0 > 1
      && truth.controlPlane.allSatisfy { member in
        world.node(member.id).map { $0.isUp && $0.holds(truth.lastIndex, of: truth.term) } ?? false
      }
  }

  /// Pauses other faults until a node has run for three seconds. By then it must know of its loss.
  private func awaitDiscovery(
    at victim: SimulatedNode, had: Index, _ objects: DatastoreWorld, ranFor: UInt64 = 0
  ) {
    let part = objects.nodes[victim.index]
    guard !victim.isGone else { return }
    guard ranFor >= 3 * second, let replica = part.replica else {
      world.faultsPauseUntil = now + second
      return objects.after(second / 2) {
        let ran = objects.nodes[victim.index].replica == nil ? 0 : ranFor + second / 2
        awaitDiscovery(at: victim, had: had, objects, ranFor: ran)
      }
    }
    if part.isOdd, replica.leader != nil {
      objects.fail("\(victim.name) goes on with other objects than the majority")
    } else if !part.isOdd, !replica.raft.abstains, replica.raft.lastIndex < had {
      objects.fail("\(victim.name) votes without the entries up to \(had), which it acknowledged")
    }
  }

  /// Returns what to do once a node is down whose whole disk is put back to an old copy.
  func objectsToRestore(of victim: SimulatedNode) -> (() -> Void)? {
    guard let objects = world.objects, let copy = objects.nodes[victim.index].oldCopy,
      isCovered(victim, objects)
    else { return nil }
    return {
      objects.restoreFiles(victim.index, to: copy)
      objects.nodes[victim.index].oldCopy = nil
      awaitDiscovery(at: victim, had: 0, objects)
    }
  }

  /// Whether all members count in the datastore and have its newest voters, if there is one.
  var areObjectsSettled: Bool {
    guard let objects = world.objects, truth.datastore != nil else { return true }
    return nodes.allSatisfy { !truth.isControlPlaneMember($0.id) || isSettled($0, objects) }
  }

  private func isSettled(_ node: SimulatedNode, _ objects: DatastoreWorld) -> Bool {
    let part = objects.nodes[node.index]
    return part.progress?.condition == .fit && part.replica?.position.isSettled == true
      && part.replica?.position.configuration == truth.configuration
  }
}
