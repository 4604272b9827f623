// The owner hears of it: real replicas record the trouble, and each server has a real queue of
// messages. The judge knows only which faults it has caused, and what the phone shows.

import Basics
import Membership
import Notifications
import Projections
import Raft
import Replication
import Scenarios
import Simulator
import Testing

/// A world, the notifiers of its servers, and the owner's phone.
private struct OwnerWorld {
  enum Fault: CaseIterable { case death, cut, pause, deathInMaintenance, deathInRollout, clockStep }
  /// What release 0.7.0 did.
  enum Bug { case excusesForEver, tellsOnce, endsNoLossOfQuorum }

  private struct Notifier {
    var queue = MessageQueue(after: 0)
    var adopted: UInt64 = 0
    var lacksQuorumSince: Timestamp?
    var owesRecord = false
  }

  private let world: World
  private let bug: Bug?
  private var notifiers: [Notifier]
  /// By server: its fault, and from when the owner must know of it.
  private var faults: [Int: (kind: Fault, due: UInt64)] = [:]
  private(set) var phone: [OwnerMessage] = []
  private(set) var violations: Set<String> = []

  init(seed: UInt64, size: Int, bug: Bug? = nil) throws {
    world = try ScriptedWorld(seed: seed, size: size).world
    self.bug = bug
    notifiers = Array(repeating: Notifier(), count: size)
  }

  /// Causes the faults one after another, so that they overlap, and then mends all.
  mutating func play(_ plan: [(server: Int, fault: Fault)]) {
    pass(60)
    if !phone.isEmpty { violations.insert("a message without a fault") }
    for (server, fault) in plan {
      cause(fault, at: server)
      pass(130)
    }
    pass(Int((max(faults.values.map(\.due).max() ?? 0, world.now) - world.now) / second) + 5)
    faults = [:]
    world.heal()
    pass(420)
    if let last = phone.last, last.news.state != .ended { violations.insert("no all-clear") }
    if let violation = world.violation { violations.insert("\(violation)") }
  }

  private mutating func cause(_ fault: Fault, at server: Int) {
    let node = world.nodes[server]
    var patience = 120 * second
    switch fault {
    case .clockStep: return world.stepClocks(by: .seconds(server.isMultiple(of: 2) ? 3000 : -3000))
    case .death: world.kill(node)
    case .cut: world.isolate(node)
    case .pause: break  // `pass` renews it.
    case .deathInMaintenance, .deathInRollout:
      announce(fault, on: node)
      world.kill(node)
      patience += 600 * second
    }
    faults[server] = (fault, world.now + patience)
  }

  private mutating func announce(_ work: Fault, on node: SimulatedNode) {
    guard work == .deathInRollout else {
      return ask(.enterMaintenance(.init(target: node.name, duration: nil)))
    }
    if world.truth.setup.since == nil {
      ask(.setUp(.settingsRecorded([])))
      ask(.setUp(.rolloutBegun(RolloutPlan(.reboot))))
    }
    guard let rollout = world.truth.setup.rollout, let member = world.truth.node(node.id) else {
      return
    }
    let step = RolloutStep(member, nil)
    ask(.setUp(.rolloutAdvanced(.init(after: rollout.positionIndex, stage: .running, step: step))))
  }

  private mutating func ask(_ command: Command) {
    _ = world.ask(command, maxAttempts: 5)
    pass(10)
  }

  private mutating func pass(_ seconds: Int) {
    for _ in 0..<seconds / 5 {
      for node in world.nodes where faults[node.index]?.kind == .pause {
        world.pause(node, for: 6 * second)
      }
      world.run(for: 5 * second)
      for node in world.nodes {
        if !node.isUp { notifiers[node.index] = Notifier() }
        if node.isUp, faults[node.index]?.kind != .pause { notify(on: node) }
      }
      judge()
    }
  }

  /// While most servers work, a message names each faulty one. Otherwise any alarm will do.
  private mutating func judge() {
    let canSend = faults.count < world.nodes.count || faults.values.contains { $0.kind == .cut }
    for (server, fault) in faults where world.now >= fault.due && canSend {
      let name = world.nodes[server].name
      let isNamed = phone.contains { $0.text.contains(name) } || 2 * faults.count > notifiers.count
      if phone.last?.news.state ?? .ended == .ended || !isNamed {
        violations.insert("no alarm about the \(fault.kind) of \(name)")
      }
    }
  }

  /// Does what `IncidentNotifier` does in an agent.
  private mutating func notify(on node: SimulatedNode) {
    guard let replica = node.running?.replica else { return }
    let cluster = replica.cluster
    let now = Instant(nanoseconds: world.now)
    let wall = NodeClock.wall(at: world.now) + .milliseconds(node.clock.offset)
    var notifier = notifiers[node.index]
    defer { notifiers[node.index] = notifier }
    var concerns = Concern.all(in: cluster, at: wall)
    for place in concerns.indices where bug == .excusesForEver {
      concerns[place].isExcused =
        concerns[place].trouble.node == cluster.setup.rollout?.position.step?.node
    }
    var rank =
      replica.isLeader
      ? 0 : 1 + cluster.controlPlane.count { $0.id < node.id && $0.id != cluster.leader }
    notifier.lacksQuorumSince = hasQuorum(node) ? nil : notifier.lacksQuorumSince ?? wall
    if let since = notifier.lacksQuorumSince {
      let peers = world.nodes.filter {
        $0 !== node && faults[$0.index] == nil && faults[node.index] == nil
      }
      var lack = Concern.noQuorum(
        on: node.id, in: cluster, answering: Set(peers.map(\.id)), stopped: [], since: since,
        at: wall)
      if peers.contains(where: { hasQuorum($0) || notifiers[$0.index].queue.hasToldOfQuorum }) {
        lack.isExcused = true
      }
      concerns.insert(lack, at: 0)
      rank = peers.count { $0.id < node.id }
    }
    let record = cluster.setup.deliveries[.url].flatMap { $0.index > notifier.adopted ? $0 : nil }
    notifier.adopted = record?.index ?? notifier.adopted
    notifier.queue.observe(concerns, [], record: record?.value, at: now)
    if let news = notifier.queue.next(at: now, rank: rank) {
      let last = phone.last?.news.state
      let isLost =
        bug == .tellsOnce && last == .open && news.state == .open
        || bug == .endsNoLossOfQuorum && last == .noQuorum
      if !isLost {
        phone.append(OwnerMessage(news, cluster: "c", name: nil, sender: "a server", at: wall))
      }
      notifier.queue.noteDelivery(of: news, at: now)
      notifier.owesRecord = true
    }
    guard notifier.owesRecord, notifier.lacksQuorumSince == nil else { return }
    _ = world.ask(.setUp(.notified(notifier.queue.record(of: .url))), at: node.id, maxAttempts: 5)
    notifier.owesRecord = false
  }

  private func hasQuorum(_ node: SimulatedNode) -> Bool {
    guard let replica = node.running?.replica, replica.leader != nil else { return false }
    return replica.awaitsLeaderReport
      || HighAvailability(replica.cluster, observedHealth: replica.observedHealth).quorumHeld
  }
}

@Suite("The owner hears of each fault, and of its end")
struct OwnerTests {
  @Test(
    "With faults that overlap, during planned work, and with steps of the clock",
    arguments: 1...6 as ClosedRange<UInt64>)
  func law(seed: UInt64) throws {
    var dice = SplitMix64(seed: seed, stream: 0)
    let size = seed.isMultiple(of: 3) ? 5 : 3
    let plan = (0..<size).shuffled(using: &dice).prefix(3).map { server in
      (server: server, fault: dice.pick(OwnerWorld.Fault.allCases) ?? .death)
    }
    var world = try OwnerWorld(seed: seed, size: size)
    world.play(plan)
    #expect(world.violations == [], "\(plan): \(world.phone.map(\.title))")
  }

  @Test("The law finds the faults of release 0.7.0", arguments: 0...2)
  func plantedBug(number: Int) throws {
    let bugs: [(OwnerWorld.Bug, size: Int, plan: [(server: Int, fault: OwnerWorld.Fault)])] = [
      (.excusesForEver, 3, [(1, .deathInRollout)]), (.tellsOnce, 5, [(0, .death), (1, .death)]),
      (.endsNoLossOfQuorum, 3, [(0, .death), (1, .death)]),
    ]
    let (bug, size, plan) = bugs[number]
    for planted in [bug, nil] {
      var world = try OwnerWorld(seed: 1, size: size, bug: planted)
      world.play(plan)
      #expect(world.violations.isEmpty == (planted == nil), "\(world.violations)")
    }
  }
}
