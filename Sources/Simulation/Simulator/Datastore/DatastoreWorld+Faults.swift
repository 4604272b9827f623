// What happens in a simulated datastore: faults, and changes of the roles.

import Datastore
import Raft
import Replication

extension DatastoreWorld {
  /// Runs the clients amid faults. Then ends all faults, at first without one node. Returns the
  /// first violation of a law; nil if there is none.
  func run(_ duration: UInt64 = 5 * second) -> String? {
    causeFaults()
    for place in nodes.indices { flushRegularly(place) }
    _ = run(for: duration)
    faultsGoOn = false
    recover()
    checkOutcomes()
    return violation
  }

  func flushRegularly(_ place: Int) {
    after(dice.time(upTo: 3 * second)) { [unowned self] in
      if now >= nodes[place].unflushedUntil { flush(place) }
      flushRegularly(place)
    }
  }

  // MARK: Faults

  private func causeFaults() {
    after(dice.time(upTo: 800 * millisecond)) { [unowned self] in
      guard faultsGoOn else { return }
      causeFault()
      causeFaults()
    }
  }

  private func causeFault() {
    let place = dice.below(nodes.count)
    let other = dice.below(nodes.count)
    switch dice.below(100) {
    case ..<3:
      // A power failure.
      for place in nodes.indices {
        crash(place)
        after(dice.time(upTo: second)) { [unowned self] in startIfDown(place) }
      }
    case ..<25:
      crash(place)
      after(dice.time(upTo: 2 * second)) { [unowned self] in startIfDown(place) }
    case ..<45:
      if place != other { breakLink(place, other, for: dice.time(upTo: second)) }
    case ..<55:
      let duration = dice.time(upTo: 3 * second)
      for other in nodes.indices where other != place { breakLink(place, other, for: duration) }
    case ..<65: nodes[place].slowUntil = now + dice.time(upTo: 2 * second)
    case ..<70: input(.handOver, to: place)
    case ..<73: input(.campaign, to: place)
    case ..<76: input(.transferLeadership(PeerID(other + 1)), to: place)
    default: changeRoles()
    }
  }

  func startIfDown(_ place: Int) {
    if nodes[place].replica == nil, !nodes[place].isRemoved { start(place) }
  }

  // MARK: Roles

  private func changeRoles() {
    guard var new = roles.last else { return }
    for _ in 0..<(dice.chance(percent: 70) ? 1 : nodes.count) {
      let id = PeerID(1 + dice.below(nodes.count))
      new.voters.removeAll { $0 == id }
      new.learners.removeAll { $0 == id }
      switch dice.below(5) {
      case ..<3: new.voters.append(id)
      case 3: new.learners.append(id)
      default: break
      }
    }
    new.voters.sort()
    new.learners.sort()
    guard !new.voters.isEmpty, new != roles.last else { return }
    new.index += 1 + dice.below(3)
    assign(new)
  }

  /// Assigns the datastore roles. Each node learns them at another time.
  func assign(_ new: DatastoreRoles) {
    note("roles \(new)")
    count("roles")
    roles.append(new)
    for place in nodes.indices {
      after(dice.time(upTo: second)) { [unowned self] in learn(new, place) }
    }
  }

  /// A node's log of events has new roles.
  private func learn(_ roles: DatastoreRoles, _ place: Int) {
    guard roles.index > nodes[place].roles.index else { return }
    nodes[place].roles = roles
    if nodes[place].isRemoved, roles.includes(PeerID(place + 1)) {
      nodes[place].isRemoved = false
      // Its files were deleted when it left.
      removeFiles(place)
      nodes[place].isDoubtful = nodes[place].starts > 0
      if dice.chance(percent: 50) {
        after(dice.time(upTo: 200 * millisecond)) { [unowned self] in
          crash(place)
          startIfDown(place)
        }
      }
      start(place)
    } else {
      input(.roles(roles), to: place)
    }
  }

  /// Ends the processes of nodes without a datastore role, as the cluster does once the datastore's
  /// configuration follows the roles.
  func removeNodes(_ roles: DatastoreRoles) {
    for place in nodes.indices
    where !nodes[place].isRemoved && !roles.includes(PeerID(place + 1)) {
      after(dice.time(upTo: 200 * millisecond)) { [unowned self] in
        guard self.roles.last == roles, !nodes[place].isRemoved else { return }
        count("removals")
        nodes[place].isRemoved = true
        crash(place)
      }
    }
  }
}
