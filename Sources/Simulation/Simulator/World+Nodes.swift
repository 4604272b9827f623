// The life of a node, and what a host does for its replica.

import Basics
import Membership
import Raft
package import Replication

extension World {
  /// Creates the first node, with the log of a new cluster.
  func form() {
    let record = workload.drawRecord(.controlPlane)
    let node = addNode(record)
    let cluster = ClusterID(workload.dice.next())
    node.disk.form(cluster, record, at: NodeClock.wall(at: now))
    do throws(Violation) { try beginHistory(with: node) } catch { violation = error }
    schedule(.start(node.index), after: 0)
  }

  /// Makes the log of a node that is down the whole history so far.
  func beginHistory(with node: SimulatedNode) throws(Violation) {
    invariants = Invariants()
    let entries = node.disk.synced.entries
    try invariants.wrote(node, entries)
    for entry in entries {
      guard let event = try? RecordedEvent(decoding: entry) else { continue }
      _ = try invariants.applied(event, by: node, statistics: &statistics)
    }
  }

  /// Creates a machine that is not started yet.
  func addNode(_ record: NodeRecord) -> SimulatedNode {
    let index = nodes.count
    var dice = SplitMix64(seed: options.seed, stream: 5, of: UInt64(index))
    let drift = options.drift
    let rate = 1_000_000 - drift + dice.below(2 * drift + 1)
    let offset = Int64(dice.below(4_000)) - 2_000
    let clock = NodeClock(rate: rate, base: 0, start: 0, offset: offset)
    let node = SimulatedNode(index: index, record: record, clock: clock, dice: dice)
    nodes.append(node)
    indexes[record.id] = index
    objects?.addNode(record.id.rawValue)
    return node
  }

  func start(_ node: SimulatedNode) throws(Violation) {
    guard !node.isUp, !node.isGone else { return }
    node.boot += 1
    node.clock.start = now
    node.clock.base = node.dice.between(second, 1_000 * second)
    var raft = Machine.Options(id: node.id.rawValue, seed: node.dice.next())
    raft.forwardsProposals = false
    raft.maxMessageBytes = options.maxMessageBytes
    raft.maxInflightMessages = options.maxInflightMessages
    raft.maxUncommittedBytes = options.maxUncommittedBytes
    var settings = Replica.Options(node: node.id, name: node.id.description, raft: raft)
    if !options.electsAtStart { settings.raft.firstElectionDelay = nil }
    settings.damping = .nanoseconds(options.damping)
    settings.livenessWindow = settings.damping * 3
    node.earlierDisks = node.earlierDisks.suffix(3) + [(node.diskBoot, node.disk.synced)]
    node.diskBoot += 1
    node.greeting = PeerGreeting(
      boot: UInt64(node.diskBoot), nonce: node.dice.next(), format: UInt32(EventType.newestFormat))
    settings.acknowledgedBeforeLoss = node.lostUpTo
    settings.greeting = node.greeting
    settings.lastContact = node.storedContact
    if options.plantedBug == .datesContactAtStart {
      let start = node.clock.clock(at: now).wall
      settings.lastContact = LeaderContact(time: start, recordedUntil: start)
    }
    if options.datastoreBug == .givesUpSlowElections { settings.raft.toleratesSlowDisks = false }
    options.faultInjection?.options?(&settings)
    let wholeLog = options.plantedBug == .foldsUncommitted ? node.disk.lastIndex : nil
    let cluster = try node.disk.fold(through: wholeLog)
    var hardState = node.disk.synced.hardState
    if let wholeLog { hardState.commit = wholeLog }
    let running = SimulatedNode.RunningAgent(
      Replica(
        options: settings, cluster: cluster, hardState: hardState, log: node.disk,
        peerRecords: node.peerRecords, at: node.clock.clock(at: now)))
    _ = running.coordinator.follow(cluster)
    node.running = running
    try invariants.started(node)
    note(1, UInt64(node.index), UInt64(node.boot), running.raft.term) {
      "\(node.name) starts: boot \(node.boot) term \(running.raft.term) "
        + "last \(running.raft.lastIndex) applied \(running.raft.appliedIndex)"
    }
    for peer in nodes where peer.isUp && peer.index != node.index {
      post(.greeted(peer.id, peer.greeting), to: node)
      post(.greeted(node.id, node.greeting), to: peer)
    }
    if running.replica.isOnlyVoter { post(.campaign, to: node) }
    post(.tick, to: node)
    schedule(.datastoreFollows, at: node, after: second / 4)
  }

  /// Tells a node that its datastore has the members of the newest applied roles.
  func reportDatastore(_ node: SimulatedNode) {
    guard objects == nil, node.cluster.datastore != nil else { return }
    let cluster = node.cluster
    let members = cluster.controlPlane.map(\.id.rawValue)
    post(.datastore(DatastoreProgress(rolesIndex: cluster.lastIndex, caughtUp: members)), to: node)
  }

  /// Ends a node's process. A write in progress is either complete or lost.
  func crash(_ node: SimulatedNode) throws(Violation) {
    guard node.isUp else { return }
    note(2, UInt64(node.index), 0, 0) { "\(node.name) crashes" }
    if !node.host.writing.isEmpty, node.diskFullUntil <= now, node.dice.chance(percent: 50) {
      for var job in node.host.writing where options.plantedBug != .acknowledgesBeforeSync {
        if options.plantedBug == .tearsTransactions { job.entries = [] }
        _ = node.disk.write(job)
        try invariants.wrote(node, job.entries, job.hardState)
      }
      if let memory = node.host.unstoredPeerRecords { node.peerRecords = memory }
    }
    node.disk.crash(forgettingVote: options.plantedBug == .forgetsVote)
    objects?.crash(node.index)
    node.storedContact = node.running?.replica.contactToStore
    node.running = nil
    node.boot += 1
    node.host = SimulatedNode.HostState()
    dropCalls(of: node)
    for peer in nodes where peer.index != node.index {
      network.close(node.index, peer.index)
      if peer.isUp, networkDice.chance(percent: 85) {
        let delay = networkDice.between(100 * microsecond, 50 * millisecond)
        schedule(.linkClosed(peer: node.id), at: peer, after: delay)
      }
    }
  }

  /// Stops a node that departed, for good.
  func switchOff(_ node: SimulatedNode) throws(Violation) {
    try crash(node)
    node.isGone = true
  }

  // MARK: Inputs

  /// Queues an input for a node that is up. It handles all queued inputs together.
  package func post(_ input: ReplicaInput, to node: SimulatedNode) {
    guard node.isUp else { return }
    node.host.inbox.append(input)
    scheduleRun(node)
  }

  private func scheduleRun(_ node: SimulatedNode) {
    guard !node.host.runDue else { return }
    node.host.runDue = true
    let delay = node.dice.below(100 * microsecond)
    schedule(.run, at: node, after: max(now + delay, node.host.pausedUntil) - now)
  }

  func wake(_ node: SimulatedNode) throws(Violation) {
    guard node.host.wakeDue <= now else { return }
    node.host.wakeDue = .max
    if node.host.pausedUntil > now { return scheduleRun(node) }
    node.host.idleWakes += 1
    if node.host.idleWakes > 200 {
      throw Violation(
        .noSpin, "\(node.name) wakes over and over (\(node.running?.raft.role as Any))")
    }
    try run(node)
  }

  /// Runs a node once: its queued inputs, a due deadline, then the effects.
  func run(_ node: SimulatedNode) throws(Violation) {
    guard let running = node.running else { return }
    if node.host.pausedUntil > now { return scheduleRun(node) }
    let inputs = node.host.inbox
    node.host.inbox = []
    let clock = node.clock.clock(at: now)
    invariants.countLeadingTime(node, at: clock.monotonic.nanoseconds)
    for input in inputs {
      if case .frame(let from, .raft(let message)) = input {
        statistics.count(message, at: running.raft.role)
        if node.seen.leads { node.seen.heard[from] = node.seen.ledFor }
        node.host.delays.heard(from, in: message.term, at: clock.monotonic.nanoseconds)
      }
      try take(altered(input, at: running), by: node, running, at: clock)
    }
    if clock.monotonic >= running.replica.deadline { try take(.tick, by: node, running, at: clock) }
    var effects = running.replica.takeEffects()
    options.faultInjection?.effects?(&effects, &running.replica)
    note(
      3, UInt64(node.index) << 32 | UInt64(inputs.count),
      running.raft.term << 32 | running.raft.lastIndex, running.raft.commitIndex
    ) {
      "\(node.name) \(running.raft.role) term \(running.raft.term) last \(running.raft.lastIndex) "
        + "commit \(running.raft.commitIndex) applied \(running.raft.appliedIndex) "
        + "← \(inputs.map(Self.describe).joined(separator: ", "))"
    }
    try perform(effects, of: node)
    if running.replica.isLeader, checksPast { liveObservations.sample(running.replica, at: now) }
    try invariants.check(node, statistics: &statistics, in: self)
    if let violation = node.abstainerViolation { throw violation }
    try checkDeadlines(of: node, at: clock.monotonic.nanoseconds)
    scheduleWake(node, running.replica.deadline.nanoseconds, clock.monotonic.nanoseconds)
  }

  private func take(
    _ input: ReplicaInput, by node: SimulatedNode, _ running: SimulatedNode.RunningAgent,
    at clock: ClockReading
  ) throws(Violation) {
    let before = running.raft.role
    let commit = running.raft.commitIndex
    if let tamper = options.faultInjection {
      tamper.step(&running.replica, input, at: clock)
    } else {
      running.replica.step(input, at: clock)
    }
    if running.raft.role == .candidate {
      node.host.delays.campaigns(in: running.raft.term, at: clock.monotonic.nanoseconds)
    }
    if before == .follower, running.raft.role != .follower {
      try invariants.checkCampaign(node, running)
    }
    if running.raft.commitIndex > commit, running.raft.role == .leader {
      node.abstainerViolation =
        node.abstainerViolation ?? invariants.checkAbstainers(node, running.raft)
    }
  }

  private func scheduleWake(_ node: SimulatedNode, _ deadline: UInt64, _ reading: UInt64) {
    if deadline > reading + millisecond { node.host.idleWakes = 0 }
    let due = node.clock.time(of: deadline)
    guard due != .max else { return }
    let time = max(due, now + microsecond)
    if time < node.host.wakeDue || node.host.wakeDue <= now {
      node.host.wakeDue = time
      schedule(.wake, at: node, after: time - now)
    }
  }

  // MARK: Effects

  private func perform(_ effects: ReplicaEffects, of node: SimulatedNode) throws(Violation) {
    if let reason = effects.halt { throw Violation(.noHalt, "\(node.name): \(reason)") }
    for event in effects.events {
      if try invariants.applied(event, by: node, statistics: &statistics) {
        try handleCommitted(event)
      }
    }
    if effects.events.contains(where: { $0.envelope.event.type != .leaderElected }) {
      schedule(.datastoreFollows, at: node, after: second / 20)
    }
    wireDatastore(of: node, effects)
    if let memory = effects.peerRecords {
      node.host.unstoredPeerRecords = memory
      if effects.abstentionMessage != nil { node.peerRecords = memory }
    }
    if effects.hasRefetched {
      node.lostUpTo = nil
      node.peerRecords = effects.peerRecords ?? node.peerRecords
      node.diskBoot = max(node.diskBoot, Int(effects.knownBoot))
    }
    for delivery in effects.frames { try send(delivery, from: node) }
    for job in effects.appends {
      if options.plantedBug == .releasesEarly {
        for message in job.released {
          try send(.init(to: NodeID(message.to), frame: .raft(message)), from: node)
        }
      }
      submit(job, of: node)
    }
    for answer in effects.answers { try answered(answer.caller, answer.outcome, by: node) }
    for read in effects.reads {
      try readAnswered(read.caller, confirmed: read.confirmed, by: node)
    }
  }

  /// Handles an event that a node is the first to apply.
  private func handleCommitted(_ event: RecordedEvent) throws(Violation) {
    let number = workload.operationIndexes[event.envelope.command]
    try invariants.checkAsked(event, by: number.map { workload.operations[$0].request })
    note(4, event.index, event.term, 0) {
      "committed \(event.index): \(event.envelope.event.type.name)"
    }
    // A late copy of a refused join was accepted after all, and no machine is behind it.
    if let joined = event.envelope.event.joined, let number,
      case .refused = workload.operations[number].state
    {
      workload.lostNodes.append(joined.node.id)
    }
    let gone: NodeID
    switch event.envelope.event {
    case .nodeReplaced(let replaced): gone = replaced.node
    case .nodeLeft(let left): gone = left.node
    case .nodeRemoved(let removed): gone = removed.node
    case .nodeDemoted(let demoted): gone = demoted.node
    case .rolesSettled: return try checkDatastoreVoters()
    case .nodePromoted(let promoted): return startPromoted(promoted.node)
    default: return
    }
    // The node runs on for a while, as if it did not know yet.
    guard let index = indexes[gone] else { return }
    schedule(.stop(index), after: faultDice.spread(10 * millisecond, 20 * second))
  }

  /// Starts a promoted worker as a control-plane node with an empty disk. If it never noticed its
  /// demotion, it just goes on.
  private func startPromoted(_ id: NodeID) {
    guard let record = truth.node(id)?.record else { return }
    let node = self.node(id) ?? addNode(record)
    if node.isGone {
      node.isGone = false
      node.eraseDisk()
      objects?.eraseDisk(node.index)
    }
    schedule(.start(node.index), after: faultDice.spread(millisecond, 2 * second))
  }

  static func describe(_ input: ReplicaInput) -> String {
    switch input {
    case .frame(let from, .raft(let message)): "\(message.body) from \(from)"
    case .frame(let from, let frame): "\(frame) from \(from)"
    case .request(let caller, let request, _): "request \(caller) \(request.command)"
    case .withdraw(let command): "withdraw \(command)"
    case .tick: "tick"
    case .read(let caller, _): "read \(caller)"
    case .appended: "appended"
    case .disk(let full): "disk full: \(full)"
    case .linkClosed(let peer): "link to \(peer) closed"
    case .workerContact(let node): "contact with \(node)"
    case .campaign: "campaign"
    case .datastore(let progress): "the datastore follows the roles of \(progress.rolesIndex)"
    case .alerts(let alerts): "\(alerts.count) alerts"
    case .handOver: "hand over"
    case .prepareToStop: "prepare to stop"
    case .acceptLoss: "accept the loss of missing nodes"
    case .greeted(let peer, let greeting): "\(peer) greets, boot \(greeting.boot)"
    }
  }
}

extension Cluster {
  /// Returns whether a node is an active member of the control plane.
  func isControlPlaneMember(_ id: NodeID) -> Bool {
    node(id).map { $0.isActive && $0.isControlPlane } ?? false
  }
}
