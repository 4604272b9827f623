// What goes wrong, and what has to hold all the same.

import Membership
import Raft
import Rules

extension FailoverWorld {
  func injectFault() {
    let holder = machines.first { $0.addressEnd > now }
    guard let victim = dice.pick([holder, leader].compactMap(\.self) + machines),
      let other = dice.pick(machines.filter { $0 !== victim })
    else { return }
    let length = dice.spread(second, 40 * second)
    func cut(_ from: Machine, _ to: Machine) {
      if from !== to { from.cuts[Int(to.id.rawValue)] = now + length }
    }
    switch dice.below(8 as Int) {
    case 0: switchOff(victim, for: length)
    case 1:
      endAgent(victim)
      after(length) { self.startAgent(victim) }
    case 2:
      victim.pausedUntil = max(victim.pausedUntil, now + length)
      guard victim.isControlPlane else { return }
      let start = lastPause.end + 3 * second > now ? lastPause.start : now
      lastPause = (start, max(lastPause.end, victim.pausedUntil))
    case 3: dice.chance(percent: 50) ? cut(victim, other) : cut(other, victim)
    case 4: isolate(victim, for: length)
    case 5: for machine in machines { cut(machine, victim) }
    default: fence()
    }
  }

  /// Loses all packets that a machine sends.
  func isolate(_ victim: Machine, for length: UInt64) {
    for other in machines where other !== victim {
      victim.cuts[Int(other.id.rawValue)] = now + length
    }
  }

  /// The other faults are shorter than the time that the hook gives a machine to boot.
  func cutOffUntilHookRuns() {
    run(until: now + 60 * second)
    guard let victim = dice.pick(machines.filter { !$0.pods.isEmpty }) else { return }
    isolate(victim, for: 340 * second)
    run(until: now + 340 * second)
  }

  func endAgent(_ machine: Machine) {
    machine.hasAgent = false
    machine.run += 1
    machine.pausedUntil = 0
  }

  func switchOff(_ machine: Machine, for length: UInt64) {
    guard machine.isOn else { return }
    endAgent(machine)
    machine.isOn = false
    machine.hasKubelet = false
    machine.pods = []
    machine.addressEnd = 0
    machine.service = ServiceAddressState()
    after(length) {
      machine.isOn = true
      self.startAgent(machine)
    }
  }

  /// An operator cuts the power of a machine that is down, perhaps briefly, and says so late.
  private func fence() {
    guard let machine = dice.pick(machines.filter { state.outages[$0.id] != nil }),
      let index = state.outages[machine.id]?.index
    else { return }
    let length = dice.spread(second, 30 * second)
    var delay = dice.below(dice.chance(percent: 50) ? second : 40 * second)
    switchOff(machine, for: length)
    if dice.chance(percent: 25) {
      // When the word arrives, the machine runs again, but is cut off.
      after(length + 5 * second) { self.isolate(machine, for: 20 * second) }
      delay = length + 20 * second
    }
    after(delay) {
      let current = self.bug == .fenceOutlastsOutage ? self.state.outages[machine.id]?.index : nil
      self.submit(.setUp(.failover(.fenced(machine.id, outage: current ?? index))))
    }
  }

  // MARK: Invariants

  func check() {
    let holders = machines.filter { $0.addressEnd > now }
    if addressKind == .service {
      machines.forEach(checkServiceAddress)
    } else if holders.count > 1 {
      fail("\(holders.map { cluster.name(of: $0.id) }) have the address")
    }
    let outages = state.outages
    for machine in machines {
      if machine.hasKubelet, outages[machine.id]?.fence != nil {
        fail("\(cluster.name(of: machine.id)) is fenced, and runs its kubelet")
      }
      // Any majority of the voters has a node that reaches it.
      let reach = voters.count { connects($0, machine) && (machine.hasAgent || machine.hasKubelet) }
      if 2 * reach <= voters.count { machine.lastLost = now }
    }
  }

  /// A verdict may be two seconds on its way, or as long as a leader is paused.
  func requireLost(_ id: NodeID) {
    let earliest = lastPause.end + 3 * second > now ? min(now, lastPause.start) : now
    guard let machine = machines.first(where: { $0.id == id }),
      machine.lastLost.map({ $0 + 5 * second < earliest }) ?? true
    else { return }
    fail("\(cluster.name(of: id)) is marked, but is healthy and reachable")
  }

  /// A verdict holds for a while if no survey can repeat it.
  func requireLostLately(_ id: NodeID) {
    let earliest = lastPause.end + 3 * second > now ? min(now, lastPause.start) : now
    guard let machine = machines.first(where: { $0.id == id }),
      machine.lastLost.map({ $0 + 10 * second < earliest }) ?? true
    else { return }
    fail("\(cluster.name(of: id)) is missing, but is healthy and reachable")
  }

  /// Before any fault, a machine other than the leader loses power.
  func requireQuickSuspicion() {
    guard let leader, let victim = dice.pick(machines.filter { $0 !== leader }) else {
      return fail("the cluster has no leader")
    }
    run(until: now + dice.below(second))
    switchOff(victim, for: 4 * second)
    run(until: now + 3 * second)
    if leader.signs.missing.all(at: time(of: leader)) != [victim.id] {
      fail("a dead machine is not missing after 3 s")
    }
    run(until: now + 5 * second)
    if !leader.signs.missing.all(at: time(of: leader)).isEmpty || !state.outages.isEmpty {
      fail("a machine that was away for 4 s is still missing, or down")
    }
  }

  func requireFence(of name: String) {
    guard let id = cluster.node(named: name)?.id, state.outages[id]?.fence == nil else { return }
    fail("\(name) got the taint without a fence")
  }

  /// Once the faults are over, all is whole. Then the holder dies.
  func requireFailover() {
    let isTainted = kubernetes.nodes.contains { $0.has(.outOfService) }
    guard state.outages.isEmpty, !isTainted, machines.allSatisfy(\.hasKubelet),
      let holder = machines.first(where: { $0.addressEnd > now })
    else { return fail("the cluster is not whole again") }
    let start = now
    switchOff(holder, for: 13 * second)
    let seconds: UInt64 = addressKind == .api ? 10 : 7
    run(until: start + seconds * second)
    if !machines.contains(where: { $0.addressEnd > now }) {
      fail("the address has not moved in \(seconds) s")
    }
    run(until: start + 12 * second)
    if Array(state.outages.keys) != [holder.id] { fail("a dead machine is not down after 12 s") }
  }

  /// A worker and two voters lose power. One voter returns and leads: it has never reached the
  /// worker, which the third voter remembers.
  func requireVerdictOfLateLeader() {
    run(until: now + 10 * second)
    guard violation == nil, let worker = machines.last else { return }
    switchOff(worker, for: 100 * second)
    switchOff(voters[0], for: 5 * second)
    switchOff(voters[1], for: 10 * second)
    run(until: now + 5 * second)
    leader = voters[0]
    run(until: now + SimulatedKubernetes.nodeGrace + 10 * second)
    if state.outages[worker.id] == nil { fail("a leader that started late finds no machine down") }
  }
}
