// What an agent does around its replica so that the owner hears of trouble.
//
// Every decision is production's. This file has only the timers and the calls of
// `NotificationKeeper`, `PingKeeper`, `HealthRecorder` and `TroubleReporter`.

import Basics
import Membership
import Projections
import Raft
import Replication
import Rules

/// The memory of one start of an agent.
final class SimulatedAgent {
  private unowned let trial: OwnerTrial
  let node: SimulatedNode
  let boot: Int
  /// The seconds for which it has run.
  private var age: Int64 = 0

  private var queue: MessageQueue
  private var adopted: UInt64
  private var quorum = QuorumWatch()
  private var hasFailedToSend = false
  /// The request that records a delivery, while the notifier waits for its answer.
  private var recording: Int?
  private var incidents: IncidentTracker
  /// The state after the events that `incidents` has taken.
  private var tracked: Cluster

  private var pings = Ping()
  private var failures = HealthFailures()

  /// - Parameter start: The state in which the receivers were set.
  init(on node: SimulatedNode, in trial: OwnerTrial, after start: Cluster) {
    self.trial = trial
    self.node = node
    boot = node.boot
    queue = MessageQueue(after: start.lastIndex)
    adopted = start.lastIndex
    incidents = IncidentTracker(after: start)
    tracked = start
  }

  private var world: World { trial.world }
  private var clock: ClockReading { node.clock.clock(at: world.now) }

  /// Does what is due in the next second.
  func tick() {
    age += 1
    if age.isMultiple(of: ServerConcerns.interval.wholeSeconds) {
      notify()
      ping()
    }
    if age.isMultiple(of: HealthFailures.interval.wholeSeconds) { recordHealth() }
  }

  private var hasQuorum: Bool {
    guard let running = node.running, running.replica.leader != nil else { return false }
    if !node.isLeader, running.replica.observation[node.id] == .stalled { return false }
    return running.replica.awaitsLeaderReport
      || Verdict(node.cluster, running.replica.observedHealth.observation).quorumHeld
  }

  // MARK: Messages

  private func notify() {
    if let recording {
      if world.operations[recording].state == .open { return }
      if case .committed = world.operations[recording].state { queue.noteRecording() }
      self.recording = nil
    }
    let cluster = node.cluster
    let now = clock.monotonic
    let view = look(at: cluster)
    let recorded = cluster.setup.deliveries[.url].flatMap { $0.index > adopted ? $0 : nil }
    adopted = recorded?.index ?? adopted
    queue.observe(
      view.concerns.map { withBug($0, in: cluster) }, readIncidents(of: cluster),
      record: recorded?.value, at: now)
    let isCurrent = cluster.lastIndex == world.truth.lastIndex
    hasFailedToSend = false
    if let news = queue.next(at: now, rank: view.rank), isCurrent || !news.needsCurrentLog {
      let message = OwnerMessage(news, cluster: "c", name: nil, sender: "", at: clock.wall)
      if trial.deliver(message, from: node) {
        queue.noteDelivery(of: news, at: now)
      } else {
        hasFailedToSend = true
      }
    }
    guard queue.owesRecord, quorum.lack == nil else { return }
    recording = trial.ask(.setUp(.notified(queue.record(of: .url))), at: node)
  }

  private func look(at cluster: Cluster) -> ServerConcerns {
    quorum.note(isHeld: hasQuorum, in: cluster, at: clock.wall)
    guard let lack = quorum.lack else {
      return ServerConcerns(on: node.id, in: cluster, isLeading: node.isLeader, at: clock.wall)
    }
    var peers: [NodeID: ServerConcerns.PeerState] = [:]
    for peer in trial.agents(answering: node) where peer !== self {
      let covers = peer.hasQuorum && !peer.hasFailedToSend
      peers[peer.node.id] = covers ? .hasQuorum : peer.queue.hasToldOfQuorum ? .hasSent : .waits
    }
    return ServerConcerns(
      on: node.id, in: cluster, lack: lack, peers: peers, stopped: [],
      unfitness: node.running?.replica.unfitness, at: clock.wall)
  }

  private func readIncidents(of cluster: Cluster) -> [IncidentNews] {
    for event in world.history.prefix(Int(cluster.lastIndex)).dropFirst(Int(tracked.lastIndex)) {
      // `Invariants` have folded the same events.
      _ = tracked.evolve(event)
      incidents.add(event, after: tracked)
    }
    let now = max(clock.wall, cluster.lastTime)
    return incidents.incidents.filter { $0.endIndex ?? .max > queue.horizon }
      .map { IncidentNews($0, at: now) }
  }

  private func withBug(_ concern: Concern, in cluster: Cluster) -> Concern {
    var concern = concern
    switch trial.bug {
    case .excusesForEver?:
      if cluster.isPlanned(concern.trouble, at: concern.trouble.since) { concern.isExcused = true }
    case .trustsLogTime?:
      if cluster.lastTime > clock.wall + Trouble.delay { concern.isExcused = true }
    case .excusesNothing?: concern.isExcused = false
    default: break
    }
    return concern
  }

  // MARK: Pings

  private var isWorking: Bool {
    guard let health = node.running?.replica.observedHealth else { return false }
    return Verdict(node.cluster, health.observation).takesWrites
      && Ping.isAllowed(in: node.cluster, at: clock.wall)
  }

  private func ping() {
    guard node.isLeader else { return }
    pings.look(at: node.cluster, now: clock.monotonic, wall: clock.wall)
    guard clock.monotonic >= pings.next,
      trial.bug == .pingsWithoutWrites ? hasQuorum : isWorking, trial.ping(from: node)
    else { return }
    pings.noteCall(at: clock.monotonic)
  }

  // MARK: Health

  private func recordHealth() {
    let before = failures.alerts
    if node.isLeader, let health, let observation = node.running?.replica.observation {
      failures.take(health, node.cluster, observation, alerts: [])
    } else {
      failures = HealthFailures()
    }
    if failures.alerts != before { world.post(.alerts(failures.alerts), to: node) }
  }

  /// The result of `muster health` on this node. A leader counts as confirmed, and of a datastore's
  /// problems only those are known that it reports itself. So a real one passes no more often.
  var health: Health? {
    guard let observed = node.running?.replica.observedHealth else { return nil }
    let answering = trial.agents(answering: node).map(\.node)
    let replicas = world.nodes.map { peer in
      var facts = HealthFacts.ReplicaFacts(name: peer.name)
      guard answering.contains(where: { $0 === peer }) else { return facts }
      facts.applied = peer.cluster.lastIndex
      facts.clockAhead = .milliseconds(peer.clock.offset - node.clock.offset)
      return facts
    }
    let problems = answering.filter { world.objects?.nodes[$0.index].progress?.condition != .fit }
      .map { DatastoreCondition.Problem(.pending, on: $0.name, "\($0.name) is not fit") }
    var facts = HealthFacts(
      cluster: node.cluster, observedHealth: observed, isConfirmed: true, replicas: replicas,
      comparedAt: 0, divergent: [])
    facts.datastore = DatastoreCondition(problems: problems)
    var health = Health(facts)
    if trial.bug == .asksOnlyForLeader { health.assertions.removeAll { $0.id != "leader" } }
    return health
  }
}
