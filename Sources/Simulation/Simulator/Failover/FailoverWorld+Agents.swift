// The services of failover, as steps.

import Membership
import Raft
import Replication

extension FailoverWorld {
  var state: FailoverState { cluster.setup.failover }

  func startAgent(_ machine: Machine) {
    guard machine.isOn, !machine.hasAgent || now == 0 else { return }
    machine.hasAgent = true
    machine.signs = SignsOfLife(at: time(of: machine))
    machine.signs.reachable = Set(machines.map(\.id))
    machine.leases = AddressLeases(
      succession: bug == .successorDoesNotWait ? .seconds(2) : AddressLeases.succession)
    (machine.watch, machine.placement, machine.isRenewing) = (OutageWatch(), .init(), false)
    beat(machine)
    comeBack(machine)
    guard machine.isControlPlane else { return }
    detect(machine)
    respond(machine)
    keepAddress(machine)
  }

  private func beat(_ machine: Machine) {
    for target in machines where target.isControlPlane && passes(machine, target) {
      guard target === machine || !dice.chance(percent: 5) else { continue }
      on(target) { target.signs.hear(machine.id, at: self.time(of: target)) }
    }
    on(machine, after: SignsOfLife.interval) { self.beat(machine) }
  }

  /// Sends an event to the log. It may arrive long after its sender has given up.
  func record(_ event: FailoverEvent, by machine: Machine) {
    guard reachesLeader(machine) else { return }
    after(dice.chance(percent: 3) ? dice.below(2 * second) : 5 * millisecond) {
      guard self.submit(.setUp(.failover(event))), case .down(let id, _) = event else { return }
      self.requireLost(id)
    }
  }

  /// Reads the state as a majority confirms it. The machine goes on with it a step later.
  private func confirm(_ machine: Machine, then: @escaping (FailoverState?) -> Void) {
    let answer = reachesLeader(machine) ? state : nil
    on(machine, after: answer == nil ? .seconds(1) : .zero) { then(answer) }
  }

  private func comeBack(_ machine: Machine) {
    guard !machine.hasKubelet else { return }
    confirm(machine) { state in
      let outage = state?.outages[machine.id]
      if state != nil && outage == nil || self.bug == .kubeletDoesNotAsk {
        return machine.hasKubelet = true
      }
      if outage != nil { self.record(.up(machine.id, fence: 0), by: machine) }
      self.on(machine, after: .seconds(1)) { self.comeBack(machine) }
    }
  }

  // MARK: Dead machines

  private func detect(_ machine: Machine) {
    func again() { on(machine, after: .milliseconds(250)) { self.detect(machine) } }
    guard machine.leadsUntil > now else {
      machine.watch = OutageWatch()
      return again()
    }
    let (start, known) = (time(of: machine), cluster)
    for other in machines
    where state.outages[other.id] != nil && machine.signs.isAlive(other.id, at: start) {
      record(.up(other.id, fence: 0), by: machine)
    }
    let suspects = machine.watch.suspects(
      among: machines.map(\.id), state, machine.signs, at: start)
    guard !suspects.isEmpty else { return again() }
    let peers = machines.filter {
      $0.isControlPlane
        && (state.outages[$0.id] == nil || machine.signs.hearsAgent($0.id, at: start))
    }
    var (answers, isOver): (OutageWatch.Answers, Bool) = ([:], false)
    func judge() {
      guard !isOver else { return }
      isOver = true
      let down = machine.watch.judge(
        suspects, answers, &machine.signs, in: known, unready: [], from: start,
        to: time(of: machine))
      for id in down {
        on(machine) { self.record(.down(id, since: Timestamp(milliseconds: 0)), by: machine) }
      }
      again()
    }
    for peer in peers where connects(machine, peer) {
      look(for: suspects, from: peer) { answer in
        guard self.connects(machine, peer) else { return }
        answers[peer.id] =
          self.bug == .witnessesAreIgnored || peer === machine
          ? [:] : answer.mapValues { self.time(of: machine) - $0 }
        if answers.count == peers.count { self.on(machine, judge) }
      }
    }
    on(machine, after: OutageWatch.answerLimit, judge)
  }

  private func look(
    for suspects: [NodeID], from peer: Machine, then: @escaping ([NodeID: Duration]) -> Void
  ) {
    on(peer) {
      let reached = self.machines.filter {
        suspects.contains($0.id) && self.connects(peer, $0)
          && ($0.hasAgent || $0.hasKubelet && self.bug != .kubeletIsIgnored)
      }
      for other in reached { peer.signs.note(other.id, at: self.time(of: peer)) }
      self.on(peer, after: reached.count == suspects.count ? .zero : OutageWatch.probeLimit) {
        then(
          suspects.reduce(into: [:]) {
            $0[$1] = peer.signs.silence(of: $1, at: self.time(of: peer))
          })
      }
    }
  }

  /// Sets and lifts the taints of fences. A write fails if the Node has changed since it was read.
  private func respond(_ machine: Machine) {
    on(machine, after: .milliseconds(500)) { self.respond(machine) }
    guard machine.leadsUntil > now else { return }
    let read = taintVersion
    confirm(machine) { state in
      guard let state, read == self.taintVersion, self.reachesLeader(machine) else { return }
      for other in self.machines {
        let fence = state.outages[other.id]?.fence
        if (fence != nil) != self.tainted.contains(other.id) {
          self.tainted.formSymmetricDifference([other.id])
          self.taintVersion += 1
          if fence != nil { self.requireFence(other) }
        } else if let fence, machine.signs.isAlive(other.id, at: self.time(of: machine)) {
          self.record(.up(other.id, fence: fence), by: machine)
        }
      }
    }
  }

  // MARK: The floating address

  private func keepAddress(_ machine: Machine) {
    func again() { on(machine, after: AddressPlacement.interval) { self.keepAddress(machine) } }
    guard machine.leadsUntil > now else {
      machine.placement = AddressPlacement()
      return again()
    }
    let (start, old) = (time(of: machine), state.holders[Self.address])
    let holder = machines.first { $0.id == old?.value.node }
    var isOver = false
    func place(hasRenewed: Bool) {
      guard !isOver else { return }
      isOver = true
      if let holder { machine.placement.note(holder.id, hasRenewed: hasRenewed, askedAt: start) }
      // Now and then, a holder's agent is about to stop.
      let successors = machine.placement.successors(
        for: Self.address, among: machines.filter(\.isControlPlane).map(\.id),
        isDeclined: movesOften && dice.chance(percent: 3), state, machine.signs,
        at: time(of: machine))
      let fit = machines.filter { isRunning($0) && connects(machine, $0) }.map(\.id)
      if let next = successors.first(where: fit.contains) {
        let move = AddressHolder(address: Self.address, node: next, after: old?.index ?? 0)
        record(.addressAssigned(move), by: machine)
        if let holder {
          on(machine, after: .milliseconds(20)) { self.renew(holder, for: machine) {} }
        }
      }
      again()
    }
    if let holder { renew(holder, for: machine) { place(hasRenewed: true) } }
    on(machine, after: AddressPlacement.answerLimit) { place(hasRenewed: false) }
  }

  private func renew(_ holder: Machine, for caller: Machine, then: @escaping () -> Void) {
    guard connects(caller, holder) else { return }
    let (ended, stale) = (caller.ended, state)
    on(holder) {
      guard !holder.isRenewing else { return }
      holder.isRenewing = true
      let start = self.time(of: holder)
      self.confirm(holder) { confirmed in
        holder.isRenewing = false
        guard let state = self.bug == .holderDoesNotConfirm ? stale : confirmed else { return }
        let now = self.time(of: holder)
        let lost = holder.leases.renew(state.grants(of: holder.id), ended: ended, at: now)
        if !lost.isEmpty { holder.addressEnd = 0 }
        if !holder.leases.held.isEmpty,
          let seconds = AddressLeases.lifetime(askedAt: start, now: now)
        {
          let lifetime = UInt64(seconds) * second + self.dice.below(second)
          holder.addressEnd = self.now + lifetime * 1000 / holder.clock.rate
          self.check()
        }
        let released = holder.leases.released
        guard self.connects(caller, holder) else { return }
        self.on(caller) {
          caller.ended = (caller.ended + released.suffix(1)).suffix(8)
          then()
        }
      }
    }
  }
}
