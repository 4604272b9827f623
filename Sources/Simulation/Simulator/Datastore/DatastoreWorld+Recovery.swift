// How a simulated datastore recovers from its faults, and the laws for all that clients saw.

import Basics
import Datastore
import Raft
import Replication

extension DatastoreWorld {
  /// Ends all faults, at first without one node.
  func recover() {
    note("all faults end")
    for place in nodes.indices {
      nodes[place].slowUntil = 0
      for other in nodes.indices { links[place][other].isUp = true }
    }
    let place = dice.below(nodes.count)
    if isDispensable(PeerID(place + 1)) {
      crash(place)
      for other in nodes.indices where other != place { startIfDown(other) }
      expectAnswers("without \(place + 1)")
    }
    for place in nodes.indices { startIfDown(place) }
    expectAnswers("with all nodes")
    let roles = roles.last
    let isSettled = run(for: 10 * second) {
      guard let roles, let leader = nodes.first(where: { $0.replica?.isLeader == true })?.replica,
        leader.follows(roles)
      else { return false }
      return nodes.allSatisfy {
        $0.isRemoved || $0.replica?.position.index == leader.position.index
      }
    }
    if !isSettled { fail("\(String(describing: roles)) are not in force: \(states)") }
    let limit = (SimulatedClient.leaseSeconds + 2) * second
    if !run(for: limit, until: { nodes.allSatisfy { $0.replica?.store.leases.isEmpty ?? true } }) {
      fail("leases do not end")
    }
    if !run(for: DatastoreReplica.timeLimit.nanoseconds + second, until: { calls.isEmpty }) {
      fail("\(calls.count) requests are not answered")
    }
    for place in nodes.indices { compareAll(place) }
  }

  var states: String {
    nodes.indices.filter { world?.nodes[$0].isGone != true }.map { place in
      guard let replica = nodes[place].replica else {
        return "\(place + 1) \(nodes[place].isRemoved ? "removed" : "down")"
      }
      return "\(place + 1) (\(replica.node)) \(replica.raft.role) \(replica.raft.term) "
        + "\(replica.position.index)/\(replica.raft.lastIndex) \(replica.position.configuration)"
        + (replica.raft.abstains ? " abstains" : "")
        + (replica.roles.map { "\n    follows \($0)" } ?? "")
    }.joined(separator: "\n  ")
  }

  /// Whether the others are a majority of each configuration that any node may have.
  private func isDispensable(_ node: PeerID) -> Bool {
    guard let newest = history.states[history.newestIndex]?.position else { return true }
    let positions = nodes.compactMap { node in
      node.isRemoved
        ? nil : node.replica?.position ?? (try? .init(decoding: node.records.state.position))
    }
    let groups =
      ([newest] + positions).flatMap { [$0.configuration.voters, $0.configuration.outgoing] }
      + roles.filter { $0.index >= newest.rolesIndex }.map(\.voters)
    return groups.allSatisfy { $0.isEmpty || !$0.contains(node) || $0.count > 2 }
  }

  /// Requires that a new request of each member is answered soon.
  private func expectAnswers(_ situation: String) {
    var waiting: Set<Int> = []
    for place in nodes.indices {
      let id = PeerID(place + 1)
      guard let replica = nodes[place].replica, roles.last?.includes(id) == true,
        replica.position.configuration.contains(id)
      else { continue }
      waiting.insert(place)
      requestUntilAnswered(place) { waiting.remove(place) }
    }
    if !run(for: 5 * second, until: { waiting.isEmpty }) {
      fail("\(situation), the requests of \(waiting.map { $0 + 1 }) are not answered: \(states)")
    }
  }

  /// Sends a request until its result is known, or until the node is removed.
  func requestUntilAnswered(_ place: Int, _ answered: @escaping () -> Void) {
    guard !nodes[place].isRemoved else { return answered() }
    var request = ProtobufWriter()
    request.add(1, "last")
    submit(.put, request, to: place) { [unowned self] answer in
      if case .result = answer { return answered() }
      after(millisecond) { [unowned self] in requestUntilAnswered(place, answered) }
    }
  }

  // MARK: Results

  /// Checks each request against the history.
  func checkOutcomes() {
    guard violation == nil else { return }
    var revisions: [Int: [Revision]] = [:]
    for (place, changes) in history.changes.enumerated() {
      for change in changes {
        if let value = Int(change.value.text) {
          revisions[value, default: []].append(history.first + Revision(place) + 1)
        }
      }
    }
    for (value, outcome) in clients.flatMap(\.outcomes).sorted(by: { $0.key < $1.key }) {
      let found = revisions[value] ?? []
      let isRight =
        switch outcome {
        case .unknown: found.count <= 1
        case .refused: found.isEmpty
        case .done(let revision): found == [revision]
        }
      if !isRight { fail("the value \(value) is \(outcome), and was written at \(found)") }
    }
    var operations: [Key: [SimulatedClient.KeyOperation]] = [:]
    for client in clients {
      operations.merge(client.operations) { $0 + $1 }
    }
    for (key, operations) in operations.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
      let verdict = LinearizabilityChecker(KeyModel(), limit: 100_000).check(operations)
      if verdict == .notLinearizable { fail("the history of \(key.text) is not linearizable") }
      if verdict == .undecided { count("undecided") }
    }
  }
}
