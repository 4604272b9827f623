// The services of failover, as steps. They decide nothing: the rules are those of the agent.

import Basics
import Membership
import Raft
import Rules

extension FailoverWorld {
  var state: FailoverState { cluster.setup.failover }

  func startAgent(_ machine: Machine) {
    guard machine.isOn, !machine.hasAgent || now == 0 else { return }
    machine.hasAgent = true
    machine.signs = LastContacts(at: time(of: machine))
    machine.leases = AddressLeases(
      succession: bug == .successorDoesNotWait ? .seconds(2) : AddressLeases.succession)
    machine.outageJudge = OutageJudge()
    machine.placement = AddressPlacement()
    machine.failover = Reconciliation(FailoverController())
    machine.isRenewing = false
    beat(machine)
    comeBack(machine)
    if addressKind == .service { adoptServiceAddress(machine) }
    guard machine.isControlPlane else { return }
    detect(machine)
    findKubelets(machine)
    reconcile(machine)
    keepRenewing(machine)
    placeAddress(machine)
  }

  private func beat(_ machine: Machine) {
    for target in machines where target.isControlPlane && passes(machine, target) {
      guard target === machine || !dice.chance(percent: 5) else { continue }
      on(target) { target.signs.hear(machine.id, at: self.time(of: target)) }
    }
    on(machine, after: Outage.heartbeatInterval) { self.beat(machine) }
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
  func confirm(_ machine: Machine, then: @escaping (FailoverState?) -> Void) {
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

  private func findKubelets(_ machine: Machine) {
    let unreached = OutageJudge.unreached(in: cluster, machine.signs).map(\.id)
    guard !unreached.isEmpty else { return }
    on(machine, after: .seconds(1)) {
      for other in self.machines where other.hasKubelet && self.connects(machine, other) {
        machine.signs.reachable.insert(other.id)
      }
      self.findKubelets(machine)
    }
  }

  private func unready(among suspects: [NodeID]) -> Set<NodeID> {
    guard bug != .nodesAreIgnored else { return [] }
    return Set(suspects.filter { kubernetes.objects.isUnready(cluster.name(of: $0)) })
  }

  private func detect(_ machine: Machine) {
    func again() { on(machine, after: OutageJudge.lookInterval) { self.detect(machine) } }
    guard machine.leadsUntil > now else {
      machine.outageJudge = OutageJudge()
      return again()
    }
    let start = time(of: machine)
    let known = cluster
    let suspects = machine.outageJudge.suspects(
      among: machines.map(\.id), state, machine.signs, at: start)
    guard !suspects.isEmpty else { return again() }
    let witnesses = OutageJudge.witnesses(in: known, machine.signs, at: start).map(\.id)
    let peers = machines.filter { witnesses.contains($0.id) }
    var answers: OutageJudge.Answers = [:]
    var isOver: Bool = false
    func judge() {
      guard !isOver else { return }
      isOver = true
      let down = machine.outageJudge.judge(
        suspects, answers, &machine.signs, in: known, unready: unready(among: suspects),
        from: start,
        to: time(of: machine))
      machine.signs.missing.all(at: time(of: machine)).intersection(suspects).sorted()
        .forEach(requireLostLately)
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
        let waits = OutageJudge.waits(
          for: Set(witnesses).subtracting(answers.keys), suspects: suspects, machine.signs,
          from: start, to: self.time(of: machine))
        if !waits { self.on(machine, judge) }
      }
    }
    on(machine, after: OutageJudge.answerLimit, judge)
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
      self.on(peer, after: reached.count == suspects.count ? .zero : OutageJudge.probeLimit) {
        then(
          suspects.reduce(into: [:]) {
            $0[$1] = peer.signs.silence(of: $1, at: self.time(of: peer))
          })
      }
    }
  }

  // MARK: The floating address

  private func keepRenewing(_ machine: Machine) {
    func again() { on(machine, after: AddressPlacement.interval) { self.keepRenewing(machine) } }
    guard machine.leadsUntil > now, let holder = recordedHolder else {
      machine.placement = AddressPlacement()
      return again()
    }
    let start = time(of: machine)
    var isOver = false
    func note(hasRenewed: Bool) {
      guard !isOver else { return }
      isOver = true
      machine.placement.note(holder.id, hasRenewed: hasRenewed, askedAt: start)
      again()
    }
    renew(holder, for: machine) { note(hasRenewed: true) }
    on(machine, after: AddressPlacement.answerLimit) { note(hasRenewed: false) }
  }

  var recordedHolder: Machine? {
    let id = state.holders[Self.address]?.value.node
    return machines.first { $0.id == id }
  }

  private func placeAddress(_ machine: Machine) {
    on(machine, after: AddressPlacement.lookInterval) { self.placeAddress(machine) }
    guard machine.leadsUntil > now else { return }
    let eligible = machines.filter { $0.isControlPlane || addressKind == .service }
    // Now and then, a holder's agent is about to stop.
    let successors = machine.placement.successors(
      for: Self.address, among: eligible.map(\.id),
      isDeclined: hasFaults && dice.chance(percent: 2), state, machine.signs,
      at: time(of: machine))
    let fit = successors.compactMap { id in machines.first { $0.id == id } }
    guard let next = fit.first(where: { isRunning($0) && connects(machine, $0) }) else { return }
    machine.placement.note(next.id, hasRenewed: true, askedAt: time(of: machine))
    let last = state.holders[Self.address]?.index ?? 0
    let move = AddressHolder(address: Self.address, node: next.id, after: last)
    record(.addressAssigned(move), by: machine)
    if let former = recordedHolder {
      on(machine, after: .milliseconds(20)) { self.renew(former, for: machine) {} }
    }
  }

  /// The kernel removes the address up to a second late.
  func setAddress(on machine: Machine, for seconds: Int) {
    let lifetime = UInt64(seconds) * second + dice.below(second)
    machine.addressEnd = now + lifetime * 1000 / machine.clock.rate
    check()
  }

  private func renew(_ holder: Machine, for caller: Machine, then: @escaping () -> Void) {
    guard connects(caller, holder) else { return }
    let ended = caller.ended
    let stale = state
    on(holder) {
      guard !holder.isRenewing else { return }
      holder.isRenewing = true
      let start = self.time(of: holder)
      self.confirm(holder) { confirmed in
        holder.isRenewing = false
        guard let state = self.bug == .holderDoesNotConfirm ? stale : confirmed else { return }
        let now = self.time(of: holder)
        let lost = holder.leases.renew(
          state.grants(of: holder.id), ended: ended,
          api: self.addressKind == .api ? Self.address : nil, at: now)
        if !lost.isEmpty || state.grants(of: holder.id).isEmpty { self.dropAddress(holder) }
        if let grant = holder.leases.held[Self.address] {
          let lease = AddressLeases.lifetime(askedAt: start, now: now)
          if self.addressKind == .service {
            self.confirmServiceAddress(holder, under: grant, isInTime: lease != nil)
          } else if let lease {
            self.setAddress(on: holder, for: lease)
          }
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
