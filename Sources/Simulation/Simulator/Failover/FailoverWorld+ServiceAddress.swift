// The steps of `HeldAddresses` for the address of a Service, and what must hold for it.

import Basics
import Membership
import Raft
import Rules

/// What a machine knows of a Service's address, and what the invariants remember of that machine.
struct ServiceAddressState {
  var hold: ServiceAddressHold?
  var since = Instant.zero
  var isListening = false
  var isClaimed = false

  /// The index of the grant under which its kernel has the address.
  var grant: UInt64?
  /// The last moments at which its agent did not run, at which it could not ask a majority, and
  /// at which it could not hear a successor that is being renewed.
  var lastStopped: UInt64 = 0
  var lastCutOff: UInt64 = 0
  var lastDeaf: UInt64 = 0
  /// The last moment at which the log had no other holder.
  var lastEntitled: UInt64 = 0
}

extension FailoverWorld {
  /// How long a former holder may answer beside its successor, if it can ask or can listen.
  private static let overlapIfAsking = 8 * second
  private static let overlapIfListening = 25 * second

  /// A new agent takes over what the kernel has.
  func adoptServiceAddress(_ machine: Machine) {
    machine.service.hold = machine.addressEnd > now ? .init(at: time(of: machine)) : nil
    machine.service.isListening = false
    machine.service.isClaimed = false
    keepServiceAddress(machine)
  }

  func confirmServiceAddress(_ machine: Machine, under grant: AddressGrant, isInTime: Bool) {
    let time = time(of: machine)
    if machine.service.hold == nil { machine.service.since = time }
    machine.service.hold = ServiceAddressHold(at: time)
    machine.service.hold?.confirm(at: time)
    machine.service.isListening = false
    machine.service.isClaimed = false
    guard isInTime else { return }
    machine.service.grant = grant.index
    setAddress(on: machine, for: ServiceAddressHold.lifetime)
    guard AddressLeases.announces(atAge: time - machine.service.since) else { return }
    for other in machines where other.service.isListening && passes(machine, other) {
      other.service.isClaimed = bug != .holderDoesNotListen
    }
  }

  func dropAddress(_ machine: Machine) {
    if machine.addressEnd > now, isGranted(machine) {
      fail("\(cluster.name(of: machine.id)) gives up the address, which has no successor")
    }
    machine.addressEnd = 0
    machine.service.hold = nil
    machine.service.grant = nil
    machine.service.isListening = false
  }

  private func keepServiceAddress(_ machine: Machine) {
    func again() {
      on(machine, after: ServiceAddressHold.interval) { self.keepServiceAddress(machine) }
    }
    guard bug != .serviceAddressHasLease, let before = machine.service.hold,
      before.hasLapsed(at: time(of: machine))
    else { return again() }
    machine.service.isListening = true
    confirm(machine) { state in
      defer { again() }
      guard var hold = machine.service.hold, hold.confirmed == before.confirmed else { return }
      let answer = self.bug == .holderDoesNotAsk ? nil : state
      let isGranted = answer.map { !$0.grants(of: machine.id).isEmpty }
      let isClaimed = machine.service.isClaimed
      machine.service.isClaimed = false
      guard hold.extend(isGranted: isGranted, isClaimed: isClaimed, at: self.time(of: machine))
      else { return self.dropAddress(machine) }
      machine.service.hold = hold
      self.setAddress(on: machine, for: ServiceAddressHold.lifetime)
    }
  }

  // MARK: Invariants

  /// Returns whether the log still has the grant under which the machine took the address.
  private func isGranted(_ machine: Machine) -> Bool {
    machine.service.grant != nil && state.holders[Self.address]?.index == machine.service.grant
  }

  func checkServiceAddress(_ machine: Machine) {
    let name = cluster.name(of: machine.id)
    let successor = recordedHolder.flatMap { $0 === machine ? nil : $0 }
    if !isRunning(machine) { machine.service.lastStopped = now }
    if !reachesLeader(machine) { machine.service.lastCutOff = now }
    if successor == nil { machine.service.lastEntitled = now }
    let isAudible = successor.map {
      passes($0, machine) && isRunning($0) && reachesLeader($0) && isGranted($0)
    }
    if isAudible != true { machine.service.lastDeaf = now }

    let service = machine.service
    guard machine.addressEnd > now else {
      if isGranted(machine), now - service.lastStopped > 5 * second {
        fail("the address has expired on \(name), whose agent runs")
      }
      return machine.service.grant = nil
    }
    let since = max(service.lastEntitled, service.lastStopped)
    if now - max(since, service.lastCutOff) > Self.overlapIfAsking {
      fail("\(name) can ask a majority, and still answers beside its successor")
    }
    if now - max(since, service.lastDeaf) > Self.overlapIfListening {
      fail("\(name) can hear its successor, and still answers beside it")
    }
  }

  /// The holder's packets are lost, so that only the link tells it of its successor. Random faults
  /// hardly ever leave a successor in place for that long.
  func requireHolderToListen() {
    run(until: now + 60 * second)
    guard let holder = recordedHolder else { return }
    isolate(holder, for: 50 * second)
    run(until: now + 80 * second)
  }

  /// All voters' agents stop for longer than the kernel keeps an address, and only the holder's
  /// agent starts again.
  func requireAddressWithoutQuorum() {
    guard violation == nil else { return }
    guard let holder = recordedHolder, holder.addressEnd > now else {
      return fail("no machine has the address")
    }
    for voter in voters { endAgent(voter) }
    endAgent(holder)
    after(10 * second) { self.startAgent(holder) }
    run(until: now + 150 * second)
    if holder.addressEnd <= now { fail("the address is gone without a quorum") }
  }
}
