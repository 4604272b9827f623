// Keeps the machines in the state that the plan asks for, and announces planned work.

import Membership
import Raft

extension OwnerTrial {
  /// The seconds by which planned work begins before its machine is off, and outlasts its return.
  private static let workMargin: UInt64 = 20

  func has(_ kind: LongFault.Kind, _ node: SimulatedNode) -> Bool {
    faults.contains { $0.kind == kind && $0.server ?? node.index == node.index }
  }

  func isPaused(_ node: SimulatedNode) -> Bool { has(.pause, node) || has(.sleep, node) }

  func hasBadDisk(_ node: SimulatedNode) -> Bool {
    faults.contains { $0.kind.isOfDisk && has($0.kind, node) }
  }

  func isAtPlannedWork(_ node: SimulatedNode) -> Bool {
    has(.maintenance, node) || has(.reboot, node)
  }

  /// Begins and ends the faults of this second.
  func applyFaults() {
    if time.isMultiple(of: 5) { announceWork() }
    let before = faults
    let due = plan.faults.filter { $0.time.contains(time) }
    // While all machines are off or stand still, none returns from its work.
    let isAllStill = due.contains { $0.server == nil && $0.kind.stopsMachine }
    faults = plan.faults.filter { fault in
      guard fault.kind.isPlanned else { return due.contains(fault) }
      return isAllStill ? before.contains(fault) : due.contains(fault) && isAtWork(fault)
    }
    guard faults != before else { return }
    let begun = faults.filter { !before.contains($0) }
    if begun.contains(where: \.kind.isPlanned) {
      hasWrittenSinceShutdown = false
      uninformed += world.nodes.filter { !$0.isUp }
    }
    if !hasWrittenSinceShutdown { unwrittenDisks += begun.filter(\.kind.isOfDisk) }
    world.restoreLinks()
    for node in world.nodes {
      if has(.cut, node) { world.isolate(node) }
      setClock(of: node)
      setDisk(of: node)
      if has(.powerCut, node) {
        world.cutPower(of: node)
      } else if isAtPlannedWork(node) {
        world.shutDown(node)
      } else if !isPaused(node) {
        world.restart(node)
      }
    }
  }

  func passSecond() {
    let paused = world.nodes.filter { $0.isUp && isPaused($0) }
    for node in paused { world.pause(node, for: second + millisecond) }
    world.run(for: second)
    for node in paused where has(.sleep, node) { node.clock.start += second }
  }

  private func setClock(of node: SimulatedNode) {
    node.clock.offset = 0
    for fault in faults where fault.server ?? node.index == node.index {
      if case .wrongClock(let seconds) = fault.kind { node.clock.offset += seconds * 1000 }
    }
  }

  private func setDisk(of node: SimulatedNode) {
    let troubles: [(fault: LongFault.Kind, trouble: DatastoreTrouble)] = [
      (.hangingDisk, .hangingSyncs), (.slowDisk, .slowSyncs), (.failingDisk, .failingSyncs),
    ]
    world.objects?.nodes[node.index].trouble = nil
    world.objects?.nodes[node.index].staysFull = has(.fullDisk, node)
    node.diskFullUntil = has(.fullDisk, node) ? .max : 0
    node.diskSlowUntil = 0
    node.diskHangsUntil = 0
    if let trouble = troubles.first(where: { has($0.fault, node) })?.trouble {
      world.trouble(node, with: trouble, until: .max, isShared: true)
    } else if !isPaused(node), world.objects?.nodes[node.index].hasEnded == true {
      // Only a restart mends that.
      world.kill(node)
    }
  }

  // MARK: Planned work

  /// Returns whether muster has accepted the work, so that its machine may be switched off.
  private func isAtWork(_ work: LongFault) -> Bool {
    guard let node = work.server.map({ world.nodes[$0] }) else { return false }
    return work.kind == .reboot
      ? world.truth.setup.openRollout?.position.step?.node == node.id
      : world.truth.node(node.id)?.maintenance != nil
  }

  private func announceWork() {
    guard announcement.map({ world.operations[$0].state }) != .open, let leader = world.leader,
      let command = nextAnnouncement
    else { return }
    announcement = ask(command, at: leader)
  }

  /// The next command that brings the cluster's planned work in line with the plan.
  private var nextAnnouncement: Command? {
    let works = plan.faults.filter {
      time + Self.workMargin >= $0.time.lowerBound && time < $0.time.upperBound + Self.workMargin
    }
    let turn = works.first { $0.kind == .reboot }?.server.flatMap {
      world.truth.node(world.nodes[$0].id)
    }
    if let rollout = world.truth.setup.openRollout {
      if turn == nil || turn?.id != rollout.position.step?.node {
        let position = RolloutPosition(
          after: rollout.positionIndex, stage: turn == nil ? .finished : .running,
          step: turn.map { RolloutStep($0, nil) })
        return .setUp(.rolloutAdvanced(position))
      }
    } else if turn != nil {
      return .setUp(.rolloutBegun(RolloutPlan(.reboot)))
    }
    for node in world.nodes {
      let isWanted = works.contains { $0.kind == .maintenance && $0.server == node.index }
      guard isWanted != (world.truth.node(node.id)?.maintenance != nil) else { continue }
      return isWanted
        ? .enterMaintenance(.init(target: node.name, duration: nil)) : .exitMaintenance(node.name)
    }
    return nil
  }
}
