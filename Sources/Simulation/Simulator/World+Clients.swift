// Simulated clients: they send requests to any node, and retry under the same id while the outcome
// is unknown.

package import Basics
package import Membership
import Raft
import Replication

extension World {
  /// All requests of clients so far, in order.
  package var operations: [ClientOperation] { workload.operations }
  /// The state after all committed events.
  package var truth: Cluster { invariants.truth }
  /// Every event that any node has applied, in order.
  package var history: [RecordedEvent] { invariants.history }
  /// The number of confirmed reads.
  package var confirmedReads: Int { workload.reads.count }
  /// The confirmed reads, in order.
  package var readRecords: [ReadRecord] { workload.reads }

  // MARK: Requests

  func newRequest() {
    guard injectsFaults else { return }
    let mean = options.requestInterval
    schedule(.newRequest, after: workload.dice.between(mean / 4, 2 * mean))
    guard workload.openCount < 64, operations.count < options.requestLimit, !faultsPause else {
      return
    }
    guard let (command, target) = workload.drawCommand(truth, options, at: now) else {
      if let node = workload.dice.pick(nodes.filter(\.isUp)) { read(at: node) }
      return
    }
    // No node departs until every disk has caught up: the departing node might be the only one that
    // still has a committed event.
    if command.removesControlPlaneNode, isCatchingUp() { return }
    // A worker can be promoted only after it has stopped as a control-plane node.
    if case .changeRole(let change) = command, change.role == .controlPlane,
      NodeID(change.target).flatMap(node)?.isGone == false
    {
      return
    }
    ask(command, at: target, maxAttempts: command.mayBeAbandoned ? 10 : nil)
  }

  /// Starts a client's request.
  /// - Parameters:
  ///   - node: The only node to send it to; nil for any.
  ///   - limit: The maximum number of attempts; nil for no limit.
  ///   - timeout: How long each attempt waits for its answer; nil for a random time.
  ///   - time: The time in its id; nil for the true one.
  /// - Returns: Its index in `operations`.
  @discardableResult
  package func ask(
    _ command: Command, at node: NodeID? = nil, maxAttempts limit: Int? = nil,
    timeout: UInt64? = nil, dated time: Timestamp? = nil
  ) -> Int {
    let id = workload.drawID(at: time ?? NodeClock.wall(at: now))
    let request = Request(id: id, command: command, actor: "client", reason: "it was time")
    workload.add(
      ClientOperation(
        request: request, target: node, maxAttempts: limit, timeout: timeout, startTime: now))
    schedule(.attempt(workload.operations.count - 1), after: 0)
    return workload.operations.count - 1
  }

  /// Asks a node to confirm that its state is current.
  package func read(at node: SimulatedNode) {
    guard node.isUp else { return }
    let (caller, deadline) = drawCaller(at: node)
    workload.calls[caller] = .read(known: invariants.acknowledged, begun: now)
    post(.read(caller, deadline: Instant(nanoseconds: deadline)), to: node)
  }

  package func attempt(_ number: Int) {
    let operation = workload.operations[number]
    guard operation.state == .open else { return }
    if let limit = operation.maxAttempts, operation.attempts >= limit {
      return workload.note(.abandoned, of: number, at: now)
    }
    var node = workload.dice.pick(nodes.filter(\.isUp))
    if let target = operation.target.flatMap(self.node), !target.isGone { node = target }
    guard let node, node.isUp else {
      return schedule(.attempt(number), after: 200 * millisecond)
    }
    workload.countAttempt(of: number)
    var request = operation.request
    if operation.target != nil { request.origin = node.id }
    if options.plantedBug == .redrawsCommands {
      request.id = workload.drawID(at: NodeClock.wall(at: now))
    }
    let (caller, deadline) = drawCaller(at: node, timeout: operation.timeout)
    workload.calls[caller] = .operation(number, known: invariants.acknowledged)
    if options.plantedBug == .losesRequests, workload.dice.chance(percent: 5) { return }
    post(.request(caller, request, deadline: Instant(nanoseconds: deadline)), to: node)
  }

  private func drawCaller(at node: SimulatedNode, timeout: UInt64? = nil) -> (
    Caller, deadline: UInt64
  ) {
    let caller = workload.nextCaller
    workload.nextCaller += 1
    let wait = timeout ?? workload.dice.spread(200 * millisecond, 15 * second)
    let deadline = node.clock.monotonic(at: now + wait)
    node.calls.append((caller, deadline))
    return (caller, deadline)
  }

  /// Reports contact with some of the workers to random nodes.
  func reportWorkerContacts() {
    guard injectsFaults else { return }
    schedule(.workerContact, after: second)
    let workers = truth.nodes.filter { $0.isActive && !$0.isControlPlane }
    for worker in workers where workload.dice.chance(percent: 70) {
      if let node = workload.dice.pick(nodes.filter(\.isUp)) {
        post(.workerContact(worker.id), to: node)
      }
    }
  }

  // MARK: Answers

  private func removeCall(_ caller: Caller, at node: SimulatedNode) throws(Violation)
    -> Workload.Call
  {
    guard let call = workload.calls.removeValue(forKey: caller) else {
      throw Violation(.oneAnswer, "\(node.name) answers caller \(caller), who awaits no answer")
    }
    node.calls.removeAll { $0.caller == caller }
    return call
  }

  func answered(
    _ caller: Caller, _ outcome: RequestOutcome, by node: SimulatedNode
  ) throws(Violation) {
    guard case .operation(let number, let known) = try removeCall(caller, at: node) else {
      throw Violation(.oneAnswer, "\(node.name) answers a read as if it were a request")
    }
    let request = workload.operations[number].request
    note(7, caller, UInt64(node.index), 0) { "\(node.name) answers \(request.command): \(outcome)" }
    var outcome = outcome
    if options.plantedBug == .claimsSuccess, case .unknown = outcome {
      outcome = .committed(first: invariants.truth.lastIndex, last: invariants.truth.lastIndex)
    }
    switch outcome {
    case .committed(let first, let last):
      try invariants.acknowledge(request, first: first, last: last, by: node)
      statistics.acknowledged += 1
      finish(number, .committed(first: first, last: last))
    case .refused(let code, _, _):
      try invariants.refuse(request, code: code, known: known, by: node)
      statistics.refusals[code, default: 0] += 1
      // Temporary: the client tries again.
      if code == "disk-full" { return retry(number) }
      finish(number, .refused(code: code))
    case .unknown:
      statistics.unknown += 1
      retry(number)
    case .notLeader:
      throw Violation(.oneAnswer, "\(node.name) tells a caller that it does not lead")
    }
  }

  private func finish(_ number: Int, _ state: ClientOperation.State) {
    guard workload.operations[number].state == .open else { return }
    workload.note(state, of: number, at: now)
    guard case .join(let join) = workload.operations[number].request.command else { return }
    guard case .committed = state else {
      if truth.node(join.node.id) != nil { workload.lostNodes.append(join.node.id) }
      return
    }
    guard join.node.role == .controlPlane, indexes[join.node.id] == nil else { return }
    let node = addNode(join.node)
    schedule(.start(node.index), after: workload.dice.spread(millisecond, 2 * second))
  }

  private func retry(_ number: Int) {
    schedule(.attempt(number), after: workload.dice.spread(5 * millisecond, second))
  }

  func readAnswered(_ caller: Caller, confirmed: Bool, by node: SimulatedNode) throws(Violation) {
    guard case .read(let known, let begun) = try removeCall(caller, at: node) else {
      throw Violation(.oneAnswer, "\(node.name) answers a request as if it were a read")
    }
    note(8, caller, UInt64(node.index), confirmed ? 1 : 0) {
      "\(node.name) answers a read: \(confirmed)"
    }
    guard confirmed || options.plantedBug == .answersReadsAtOnce else {
      statistics.unknown += 1
      return
    }
    statistics.reads += 1
    workload.reads.append(
      ReadRecord(
        startTime: begun, endTime: now, members: node.cluster.nodes.filter(\.isActive).map(\.id)))
    if options.checksReads, node.cluster.lastIndex < known {
      throw Violation(
        .linearizable,
        "\(node.name) confirms a read at \(node.cluster.lastIndex), but \(known) was acknowledged "
          + "before the read was requested")
    }
  }

  /// Checks that no caller waits beyond its deadline.
  func checkDeadlines(of node: SimulatedNode, at reading: UInt64) throws(Violation) {
    guard let late = node.calls.first(where: { $0.deadline <= reading }) else { return }
    throw Violation(
      .oneAnswer,
      "caller \(late.caller) of \(node.name) still waits at \(reading), after its deadline "
        + "\(late.deadline)")
  }

  /// Breaks the connections of a crashed node's callers.
  func dropCalls(of node: SimulatedNode) {
    for call in node.calls {
      if case .operation(let number, _) = workload.calls.removeValue(forKey: call.caller) {
        retry(number)
      }
    }
    node.calls = []
  }
}

extension Command {
  /// A joiner must learn whether it was admitted.
  fileprivate var mayBeAbandoned: Bool {
    if case .join = self { false } else { true }
  }
}
