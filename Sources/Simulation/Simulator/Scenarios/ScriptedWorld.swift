// Scripted worlds.

package import Basics
package import Membership

/// A world without random faults, with a leader, and short methods for scenarios and tests.
package struct ScriptedWorld {
  /// The world, in which nothing happens by itself.
  package let world: World
  /// An invitation for any number of nodes.
  package let secret: Digest
  private let report: (String) -> Void

  /// - Parameters:
  ///   - size: The number of control-plane nodes that join before the script starts.
  ///   - injection: A bug to plant inside the replicas.
  ///   - trace: Receives each line of the trace.
  /// - Throws: The violation, if there is one.
  package init(
    seed: UInt64, size: Int = 1, faultInjection injection: FaultInjection? = nil,
    trace: @escaping (String) -> Void = { _ in }
  ) throws(Violation) {
    var options = WorldOptions(seed: seed)
    options.damping = 2 * second
    options.faultInjection = injection
    report = trace
    world = World(options)
    let token = world.drawToken(uses: 0)
    secret = token.secrets[0].hash
    try expect(isCommitted(.issueToken(token)), "a token is issued")
    for _ in 1..<size { try addNode() }
    try settle()
    report("\(size) nodes: \(roles.map { "\($0.value) \($0.key)" }.sorted())")
    world.trace = trace
  }

  /// Sends a request and waits for the answer, for thirty simulated seconds at most.
  /// - Parameter node: The node to ask; nil for any.
  package func outcome(_ command: Command, at node: NodeID? = nil) -> ClientOperation.State {
    answer(to: world.ask(command, at: node))
  }

  /// Waits for the answer to a request, for thirty simulated seconds at most.
  package func answer(to number: Int) -> ClientOperation.State {
    world.run(for: 30 * second) { $0.operations[number].state != .open }
    return world.operations[number].state
  }

  /// Returns whether a request is carried out within thirty simulated seconds.
  package func isCommitted(_ command: Command, at node: NodeID? = nil) -> Bool {
    if case .committed = outcome(command, at: node) { true } else { false }
  }

  /// Adds a control-plane node.
  /// - Throws: A violation, or a failure to join.
  @discardableResult
  package func addNode() throws(Violation) -> SimulatedNode {
    let record = world.drawRecord(.controlPlane)
    try expect(isCommitted(.join(.init(node: record, secret: secret))), "\(record.name) joins")
    guard let node = world.node(record.id) else {
      throw Violation(.expectation, "\(record.name) has joined, but has no machine")
    }
    return node
  }

  /// Waits until the cluster has settled, for a minute at most.
  /// - Throws: A violation, or the reason why the cluster has not settled.
  package func settle() throws(Violation) {
    if !world.settle(within: 60 * second) {
      throw world.violation ?? Violation(.liveness, world.unsettledReason ?? "it does not settle")
    }
  }

  /// Waits until the condition is true.
  /// - Parameter limit: The maximum time, in simulated nanoseconds.
  /// - Throws: A violation, or the claim if it did not become true.
  package func wait(
    _ limit: UInt64 = 30 * second, until claim: String, _ condition: (World) -> Bool
  ) throws(Violation) {
    let isMet = world.run(for: limit, until: condition)
    if let violation = world.violation { throw violation }
    try expect(isMet, claim)
  }

  /// Returns the leader of the newest term.
  /// - Throws: An error if there is no leader.
  package func leader() throws(Violation) -> SimulatedNode {
    guard let leader = world.leader else { throw Violation(.expectation, "there is no leader") }
    return leader
  }

  /// Returns the other nodes that are up, in the order in which they joined.
  package func followers() -> [SimulatedNode] {
    world.nodes.filter { $0.isUp && !$0.isLeader }
  }

  /// The number of members of each role.
  package var roles: [DatastoreRole: Int] {
    Dictionary(grouping: world.truth.controlPlane.compactMap(\.datastoreRole)) { $0 }
      .mapValues(\.count)
  }

  /// Checks an expectation of the scenario.
  /// - Throws: The claim, if it is false.
  package func expect(_ condition: Bool, _ claim: String) throws(Violation) {
    guard condition else {
      throw world.violation ?? Violation(.expectation, "failed: \(claim)")
    }
    report("ok: \(claim)")
  }

  /// Checks that the cluster carries out a new request.
  func expectService(_ claim: String, at node: NodeID? = nil) throws(Violation) {
    try expect(isCommitted(.issueToken(world.drawToken(uses: 1)), at: node), claim)
  }

  /// Checks that a request is carried out once, and that its client is told of that event.
  /// - Throws: The claim that is false.
  func expectOneEvent(for number: Int) throws(Violation) {
    let state = answer(to: number)
    let id = world.operations[number].request.id
    let found = world.history.filter { $0.envelope.command == id }.map(\.index)
    try expect(found.count == 1, "the request is carried out once")
    try expect(
      state == .committed(first: found[0], last: found[0]), "the client is told of that event")
  }

  /// Ends all faults and waits until the cluster has settled.
  /// - Throws: The violation, if there is one.
  package func healAndSettle() throws(Violation) {
    world.heal()
    world.recover()
    if let violation = world.violation { throw violation }
  }
}
