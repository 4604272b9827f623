// Runs the rules of failover on machines that die, pause and lose packets in one direction, with
// clocks that drift. Consensus is a model here, since `World` tests it: a node commits and confirms
// while it has contact both ways with a majority, and a former leader goes on for a while.
//
// A step of a process waits while the process is paused, so a pause falls between any two steps.

import Basics
import Membership
import Raft
import Rules

/// One seed's run.
package final class FailoverWorld {
  /// A mistake that the invariants have to find.
  package enum Bug: CaseIterable, Sendable {
    case successorDoesNotWait, holderDoesNotConfirm, kubeletIsIgnored, witnessesAreIgnored
    case fenceOutlastsOutage, kubeletDoesNotAsk, writesHaveNoPrecondition, nodesAreIgnored
    case serviceAddressHasLease, holderDoesNotAsk, holderDoesNotListen

    /// The kind of address with which it shows.
    package var addressKind: AddressKind {
      [.serviceAddressHasLease, .holderDoesNotAsk, .holderDoesNotListen].contains(self)
        ? .service : .api
    }
  }

  /// What the floating address is for.
  package enum AddressKind: CaseIterable, Sendable {
    case api, service
  }

  final class Machine {
    let id: NodeID
    let isControlPlane: Bool
    /// The clock's speed in thousandths, and its offset.
    let clock: (rate: UInt64, offset: UInt64)
    var isOn = true
    var hasAgent = true
    var hasKubelet = true
    /// Counts the agent's ends. The steps of an earlier one never run.
    var run = 0
    var pausedUntil: UInt64 = 0
    /// Until when its packets to each machine are lost, by the number of that.
    var cuts = [UInt64](repeating: 0, count: 9)
    /// Until when it takes itself for the leader.
    var leadsUntil: UInt64 = 0
    /// Until when the kernel keeps the floating address.
    var addressEnd: UInt64 = 0
    var service = ServiceAddressState()
    /// When it was last beyond the reach of the majority.
    var lastLost: UInt64?
    var signs = LastContacts(at: .zero)
    var outageJudge = OutageJudge()
    var placement = AddressPlacement()
    var leases = AddressLeases()
    var failover = Reconciliation(FailoverController())
    /// When its kubelet last reached an API server.
    var lastReport: UInt64 = 0
    /// The names of the pods that its kubelet runs.
    var pods: [String] = []
    var isRenewing = false
    var ended: [UInt64] = []

    init(_ id: NodeID, isControlPlane: Bool, clock: (UInt64, UInt64)) {
      self.id = id
      self.isControlPlane = isControlPlane
      self.clock = clock
    }
  }

  static let address = Host.ipv4(0x0a00_0064)

  let addressKind: AddressKind
  let bug: Bug?
  var dice: SplitMix64
  var now: UInt64 = 0
  var cluster = Cluster()
  var machines: [Machine] = []
  private(set) var voters: [Machine] = []
  var leader: Machine?
  var kubernetes = SimulatedKubernetes()
  var hasFaults = true
  /// The last time in which the agent of some control-plane node was paused.
  var lastPause: (start: UInt64, end: UInt64) = (0, 0)
  /// What overload adds to an election timeout.
  private var extraTimeout: UInt64 = 0
  private var earliestElection: UInt64 = 0
  private var steps = EventQueue<() -> Void>()
  private var commands: UInt64 = 0

  package private(set) var violation: String?
  /// How many events of each type there were.
  package private(set) var counts: [String: Int] = [:]

  /// Plays faults for a time in nanoseconds. Then one machine dies, and the cluster has to notice.
  package init(seed: UInt64, duration: UInt64, addressKind: AddressKind, bug: Bug? = nil) {
    self.addressKind = addressKind
    self.bug = bug
    dice = SplitMix64(seed: seed, stream: 1)
    form(servers: dice.chance(percent: 70) ? 3 : 5, workers: Int(dice.between(1, 3)))
    for member in cluster.nodes { kubernetes.store(Node(named: member.name)) }
    for machine in machines { startAgent(machine) }
    every(100 * millisecond) { self.elect() }
    every(second) { self.runKubernetes() }
    every(50 * millisecond) { self.check() }
    run(until: 15 * second)
    requireQuickSuspicion()
    while now < duration, violation == nil {
      extraTimeout = dice.chance(percent: 25) ? dice.below(4 * second) : 0
      injectFault()
      run(until: now + dice.spread(200 * millisecond, 20 * second))
    }
    if dice.chance(percent: 20) { cutOffUntilHookRuns() }
    hasFaults = false
    extraTimeout = 0
    run(until: now + 90 * second)
    requireFailover()
    requireVerdictOfLateLeader()
    if addressKind == .service {
      requireHolderToListen()
      requireAddressWithoutQuorum()
    }
    steps = EventQueue()
  }

  func fail(_ text: String) { violation = violation ?? "after \(now / millisecond) ms, \(text)" }

  // MARK: Time

  func run(until end: UInt64) {
    while violation == nil, steps.nextTime ?? .max <= end, let (time, step) = steps.pop() {
      now = time
      step()
    }
    now = end
  }

  func after(_ delay: UInt64, _ step: @escaping () -> Void) { steps.push(step, at: now + delay) }

  private func every(_ interval: UInt64, _ step: @escaping () -> Void) {
    after(interval) {
      step()
      self.every(interval, step)
    }
  }

  func time(of machine: Machine) -> Instant {
    Instant(nanoseconds: now / 1000 * machine.clock.rate + machine.clock.offset)
  }

  /// Has the agent that runs on a machine now take a step, by its own clock.
  func on(_ machine: Machine, after delay: Duration = .zero, _ step: @escaping () -> Void) {
    let run = machine.run
    let wait = UInt64(delay / .microseconds(1)) * 1_000_000 / machine.clock.rate
    func attempt() {
      guard machine.run == run, machine.hasAgent else { return }
      if machine.pausedUntil > now { after(machine.pausedUntil - now, attempt) } else { step() }
    }
    after(wait + dice.spread(100 * microsecond, 20 * millisecond), attempt)
  }

  // MARK: The network and the log

  func passes(_ from: Machine, _ to: Machine) -> Bool {
    from.isOn && to.isOn && from.cuts[Int(to.id.rawValue)] <= now
  }

  func connects(_ a: Machine, _ b: Machine) -> Bool { passes(a, b) && passes(b, a) }
  func isRunning(_ machine: Machine) -> Bool { machine.hasAgent && machine.pausedUntil <= now }

  func hasMajority(_ machine: Machine) -> Bool {
    isRunning(machine) && 2 * voters.count { isRunning($0) && connects(machine, $0) } > voters.count
  }

  func reachesLeader(_ machine: Machine) -> Bool {
    leader.map { hasMajority($0) && connects(machine, $0) } ?? false
  }

  /// Follows the times of Raft: a leader notices within two timeouts that it has lost its majority,
  /// and the others campaign after one or two. Under overload, each timeout is longer.
  private func elect() {
    let timeout = second + extraTimeout
    if let leader, hasMajority(leader) {
      leader.leadsUntil = now + 2 * timeout
      earliestElection = now + timeout
      return
    }
    guard now > earliestElection + dice.below(second),
      let new = dice.pick(voters.filter(hasMajority))
    else { return }
    leader = new
    new.leadsUntil = now + 2 * timeout
    earliestElection = now + timeout
  }

  @discardableResult
  func submit(_ command: Command) -> Bool {
    commands += 1
    let time = Timestamp(milliseconds: 1_800_000_000_000 + Int64(now / millisecond))
    let all = Set(cluster.nodes.map(\.id))
    var observation = Observation(fit: all)
    observation.formats = Dictionary(all.map { ($0, UInt32(EventType.newestFormat)) }) { $1 }
    let request = Request(
      id: CommandID(at: time, random: (0, commands)), command: command, actor: "n1")
    guard
      case .append(let envelope, _) = try? cluster.decide(
        request, fingerprint: 1, at: time, observation: observation)
    else { return false }
    append(envelope)
    return true
  }

  private func append(_ envelope: Envelope) {
    counts[envelope.event.type.name, default: 0] += 1
    let recorded = RecordedEvent(index: cluster.lastIndex + 1, term: 1, envelope: envelope)
    if let problem = cluster.evolve(recorded) { fail("\(problem)") }
  }

  private func form(servers: Int, workers: Int) {
    let secret = Digest(words: [0, 0, 0, 0])
    for number in 1...UInt64(servers + workers) {
      let role: NodeRole = number <= servers ? .controlPlane : .worker
      func at(_ port: UInt16) -> Address? {
        Address(host: .ipv4(0x0a00_0000 + UInt32(number)), port: port)
      }
      guard let address = at(25000) else { continue }
      let endpoints = Endpoints(
        cluster: address, datastore: role == .worker ? nil : at(19001),
        apiserver: role == .worker ? nil : at(6443))
      let record = NodeRecord(
        id: NodeID(number), name: "n\(number)", role: role, endpoints: endpoints,
        key: Digest(words: [1, 0, 0, number]), failureDomain: "1",
        version: role == .worker ? "0.7.0+kubelet.1.34.3" : "0.7.0+kubernetes.1.34.3")
      let clock = (dice.between(985, 1015), dice.below(1000 * second))
      machines.append(Machine(record.id, isControlPlane: role == .controlPlane, clock: clock))
      guard number == 1 else {
        submit(.join(.init(node: record, secret: secret)))
        continue
      }
      let first: [Event] = [
        .clusterFormed(ClusterFormed(cluster: ClusterID(7), first: record)),
        .leaderElected(LeaderElected(node: record.id)),
      ]
      for event in first {
        let id = CommandID(high: 1, low: cluster.lastIndex + 1)
        append(
          Envelope(
            time: Timestamp(milliseconds: 0), command: id, fingerprint: 0, actor: "n1", event: event
          ))
      }
      let secrets = [TokenIssued.Secret(hash: secret, roles: [.controlPlane, .worker])]
      submit(.issueToken(TokenIssued(id: TokenID(1), secrets: secrets, uses: 0, expires: nil)))
    }
    let all = Set(cluster.nodes.map(\.id))
    let observation = Observation(fit: all)
    while let next = RolePolicy.next(cluster, leader: NodeID(1), observation: observation),
      submit(.assignRoles(next))
    {
      submit(.settle)
    }
    submit(.setUp(.settingsRecorded([Setting(SettingKey.failover, isOn: true)])))
    voters = machines.filter { cluster.voters.contains($0.id) }
    if cluster.voters.count != 3 || cluster.activeCount != machines.count {
      fail("no cluster has formed")
    }
  }
}
