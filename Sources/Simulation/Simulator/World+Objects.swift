// Runs each node's datastore beside its membership, with production's `DatastoreCoordinator`.
//
// The datastores share the machines' crashes and the network's cuts. They have a queue and random
// numbers of their own, and know only the true time.

import Datastore
import Membership
import Projections
import Raft
import Replication

extension World {
  /// Creates the datastores, if this world has objects. The first client founds them.
  func prepareObjects() {
    guard options.hasObjects else { return }
    let objects = DatastoreWorld(seed: options.seed, bug: options.datastoreBug, in: self)
    self.objects = objects
    if let trace { objects.trace = { trace("datastore \($0)") } }
    objects.after(objects.dice.time(upTo: 5 * second)) { [unowned self] in ask(.foundDatastore) }
    ObjectFaults(world: self).schedule()
    if options.seed % 3 == 0 { Disasters(world: self).schedule() }
    watchAvailability()
  }

  /// Passes on what the membership's replica has just done.
  func wireDatastore(of node: SimulatedNode, _ effects: ReplicaEffects) {
    guard let objects, let running = node.running else { return }
    // It may work only for a moment between two checks, and report that.
    if node.brokenSince != nil, canAcknowledge(node) { node.brokenSince = nil }
    var inputs: [DatastoreInput] = []
    if !effects.events.isEmpty, let roles = running.coordinator.follow(running.replica.cluster) {
      inputs.append(.roles(roles))
    }
    if effects.leadershipChanged {
      running.coordinator.followLeadership(of: running.replica)
      inputs.append(.preferLeader(running.replica.leader?.rawValue))
    }
    if effects.abstentionMessage != nil || effects.hasRefetched {
      running.coordinator.isDoubtful = !effects.hasRefetched
      inputs.append(.trust(effects.hasRefetched))
    }
    for input in inputs { objects.input(input, to: node.index) }
    guard running.coordinator.takeStart(), let founding = running.coordinator.founding else {
      return
    }
    // A real node first examines its files.
    let boot = node.boot
    objects.after(objects.dice.time(upTo: 300 * millisecond)) {
      if node.boot == boot { objects.start(node.index, foundedBy: DatastoreRoles(founding)) }
    }
  }

  // MARK: Availability

  /// How long the status may take to show that a node does not count. Reports can be lost.
  private static let noticeTime = 6 * second

  private func watchAvailability() {
    objects?.after(500 * millisecond) { [unowned self] in
      checkAvailability()
      watchAvailability()
    }
  }

  private func canAcknowledge(_ node: SimulatedNode) -> Bool {
    guard let part = objects?.nodes[node.index] else { return false }
    // A datastore that stands still has not noticed its full disk yet.
    let isBlocked = part.isBlocked && objects?.mustHold(node.index) == false
    return node.isUp && part.replica?.raft.abstains == false && !isBlocked
  }

  /// Checks each status which says that a node may be lost.
  private func checkAvailability() {
    guard let objects, truth.datastore != nil else { return }
    for node in nodes { node.brokenSince = canAcknowledge(node) ? nil : node.brokenSince ?? now }
    let broken = nodes.filter { $0.brokenSince.map { now >= $0 + Self.noticeTime } ?? false }
    guard !broken.isEmpty,
      let datastore = objects.history.states[objects.history.newestIndex]?.position.configuration
    else { return }
    let groups = [("membership", truth.configuration), ("datastore", datastore)]
    let fragile = groups.first { _, voters in
      (voters.voters + voters.outgoing).contains { lost in
        let gone = broken.map(\.id.rawValue) + [lost]
        return Quorum.vote(voters, votes: { !gone.contains($0) }) != .won
      }
    }
    guard let (group, voters) = fragile else { return }
    for node in nodes where node.host.pausedUntil + Self.noticeTime < now {
      guard let running = node.running, running.replica.cluster.lastIndex == truth.lastIndex,
        Verdict(truth, running.replica.observedHealth.observation).canLose > 0
      else { continue }
      violation = Violation(
        .availability,
        "\(node.name) says so, but \(broken.map(\.name)) cannot acknowledge, and the \(group) "
          + "has the voters \(voters)")
      return
    }
  }

  /// Checks that the datastore has the new voters, now that the old ones may depart.
  func checkDatastoreVoters() throws(Violation) {
    guard let objects, let founding = truth.datastore else { return }
    let newest = objects.history.states[objects.history.newestIndex]?.position.configuration
    let voters = newest.map { $0.voters + $0.outgoing } ?? founding.voters.map(\.rawValue)
    guard voters != truth.configuration.voters else { return }
    throw Violation(.objects, "the roles are settled, but the datastore has the voters \(voters)")
  }

  // MARK: Liveness

  /// Checks that all members write and agree once the membership has recovered, and then all that
  /// clients have seen.
  func recoverObjects() {
    guard violation == nil, let objects, truth.datastore != nil else { return }
    // The leader may still hold a departure whose client has given up, until the datastore counts.
    var members: [Int] {
      nodes.filter { $0.isUp && truth.isControlPlaneMember($0.id) }.map(\.index)
    }
    func expect(_ what: String, _ condition: () -> Bool) {
      guard !run(for: 30 * second, until: { _ in condition() }), violation == nil else { return }
      violation = Violation(.liveness, "in the datastore, \(what):\n  \(objects.states)")
    }
    expect("not all members count") {
      // A disk counts as slow until it has had something to write.
      members.allSatisfy { [.fit, .slow].contains(objects.nodes[$0].progress?.condition) }
    }
    guard violation == nil else { return }
    var waiting = Set(members)
    for place in members { objects.requestUntilAnswered(place) { waiting.remove(place) } }
    expect("not all members can write") {
      waiting.isDisjoint(with: members) && objects.calls.isEmpty
    }
    expect("not all members have all entries") {
      members.allSatisfy {
        objects.nodes[$0].replica?.position.index == objects.history.newestIndex
      }
    }
    guard violation == nil else { return }
    for place in members { objects.compareAll(place) }
    objects.checkOutcomes()
    violation = objects.violation.map { Violation(.objects, $0) }
  }
}
