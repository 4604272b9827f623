// Runs the controllers of volumes, transfers and backups, with the log's rules and the choice and
// thinning of backups, as the agent does. Consensus, Kubernetes, the nodes' jobs and restic are
// models. An application writes one growing number to all of its volumes.

import Basics
import Membership
import Projections
import Raft
import Rules

/// One seed's run.
package final class VolumeWorld {
  /// A mistake that the invariants have to find.
  package enum Bug: String, CaseIterable, Sendable {
    case orderByClock, rehearsalCounts, claimsGoAlone, companionsAreIgnored, thinningIgnoresKind,
      noLastPass, optedOutHoldsBack, trialNamesNoRepository, clusterBackupIsTrusted
    // These need a world with deaths.
    case fenceLeavesPowerOn, restoresGoAlone, olderBackupWillDo, changesAreOverlooked,
      returnIsIgnored, boundPodCounts, rebootIsUnannounced

    /// Whether it lies in the restores that muster begins by itself.
    package var needsDeaths: Bool {
      [
        .fenceLeavesPowerOn, .restoresGoAlone, .olderBackupWillDo, .changesAreOverlooked,
        .returnIsIgnored, .boundPodCounts, .rebootIsUnannounced,
      ].contains(self)
    }
  }

  final class Application {
    let name: String
    var volumes: [String]
    /// What its next pod has to find.
    var version = 0
    /// The times of the writes that its data has.
    var writes: [Int] = []
    var isIdle = false

    init(_ name: String, volumes: [String]) {
      self.name = name
      self.volumes = volumes
    }
  }

  /// In seconds, as all times here.
  static let tick: Int64 = 5
  static let interval: Int64 = 300

  let bug: Bug?
  /// Whether two applications ask for frequent backups and for restores, and their machines are cut
  /// off and fenced. The leader's clock is right then.
  let hasDeaths: Bool
  let applications = [
    Application("bad", volumes: ["pvc-0"]), Application("db", volumes: ["pvc-1", "pvc-2"]),
    Application("web", volumes: ["pvc-3"]),
  ]
  let machines = (1...3).map { VolumeMachine(NodeID($0)) }
  var dice: SplitMix64
  var now: Int64 = 0
  /// By how much the leader's clock is wrong.
  var clockError: Int64 = 0
  var hasFaults = false
  /// Whether the faults are over, and one dump command hangs for good.
  var isEnding = false
  var workload = VolumeWorkload()
  var deaths = VolumeDeaths()
  var cluster = Cluster()
  var kubernetes = VolumeObjects()
  var target: [String: [SimulatedSnapshot]] = [:]
  /// The version that each group of transfers restores.
  var restores: [UInt64: (Application, version: Int)] = [:]
  var controllers: [Reconciliation] = []
  /// What leaders have sent. That of a former leader has no controller, and may still take effect.
  var underWay: [(controller: Int?, change: PlannedChange)] = []

  package private(set) var violation: String?
  /// How often each thing has happened.
  package internal(set) var counts: [String: Int] = [:]

  /// Plays faults and commands for a time in nanoseconds. Then only one dump command goes on
  /// hanging.
  package init(seed: UInt64, duration: UInt64, hasDeaths: Bool = false, bug: Bug? = nil) {
    self.bug = bug
    self.hasDeaths = hasDeaths
    dice = SplitMix64(seed: seed, stream: 2)
    form()
    hasFaults = true
    while now < duration / second, violation == nil {
      injectFaults()
      if hasDeaths {
        injectDeaths()
        injectPauses()
      }
      if dice.chance(percent: 5) { giveCommand() }
      if dice.chance(percent: 8) { live() }
      step()
      if now % (6 * Self.tick) == 0 { requirePromisedData() }
    }
    hasFaults = false
    isEnding = true
    clockError = 0
    if hasDeaths { requireReturnAfterDeath() } else { requireOwnFates() }
  }

  var instant: Instant { Instant.zero + .seconds(now) }

  var wallTime: Timestamp {
    Timestamp(seconds: 1_800_000_000 + now + workload.skippedTime + clockError)
  }

  func fail(_ text: String) { violation = violation ?? "after \(now) s, \(text)" }

  func run(for seconds: Int64) {
    for _ in 0..<seconds / Self.tick where violation == nil { step() }
  }

  private func form() {
    let members = machines.compactMap { machine -> Member? in
      guard let address = Address("10.0.0.\(machine.id.rawValue):25000") else { return nil }
      let isServer = machine === machines[0]
      let record = NodeRecord(
        id: machine.id, name: machine.name, role: isServer ? .controlPlane : .worker,
        endpoints: Endpoints(cluster: address), key: Digest(words: [1, 0, 0, machine.id.rawValue]),
        failureDomain: "1", version: "0.8.0+\(isServer ? "kubernetes" : "kubelet").1.34.3")
      return Member(record: record, joined: wallTime, joinIndex: 0, endpointIndex: 0)
    }
    var setup = KubernetesSetup()
    let settings = [
      AddOn.storage.rawValue: "on", "backup.every": "\(Self.interval)s",
      "backup.keep": "2,2h,2mo", SettingKey.failover: "on",
    ]
    setup.since = 1
    setup.settings = settings.mapValues { .init($0, at: 0) }
    cluster = Cluster(
      id: ClusterID(7), incarnation: 1, formed: wallTime, nodes: members, setup: setup, lastIndex: 1
    )
    for machine in machines {
      var node = Node(named: machine.name)
      node.status.conditions.setReady("True", reason: "", at: "")
      kubernetes.store(node)
    }
    for name in applications.flatMap(\.volumes) {
      kubernetes.addVolume(name, on: machines[1].name)
      machines[1].directories[name] = 0
    }
    for claim in workload.claims.keys.sorted() { makeVolume(for: claim) }
    if hasDeaths { annotateClaims() }
    electLeader()
    // Backups are turned on once the applications run.
    run(for: 6 * Self.tick)
    moveTarget()
    run(for: Self.interval / 2)
  }

  @discardableResult
  func append(_ event: SetupEvent) -> Bool {
    if case .volume(let event) = event,
      (try? cluster.setup.requirePossible(event, in: cluster)) == nil
    {
      return false
    }
    guard record(.setup(event)) else { return false }
    if case .volume(.advanced(let step)) = event {
      counts["\(step.from) to \(step.to)", default: 0] += 1
      if step.concernsOffer || step.to == .failed { noteOffer(step) }
      if step.to == .arrived, let (application, _) = restores[step.group] {
        noteArrivalWithoutPod(of: application, in: step.group)
        takeEffect(step.group)
      }
    }
    if case .failover(.down(let node, _)) = event { notePromises(for: node) }
    if case .volume(.moving(let transfer)) = event { suspendBackups(for: transfer) }
    if case .volume(.placed(let placement)) = event { endTrial(with: placement) }
    return true
  }

  /// Returns false if the event contradicts the log.
  @discardableResult
  func record(_ event: Event) -> Bool {
    let index = cluster.lastIndex + 1
    let envelope = Envelope(
      time: max(wallTime, cluster.lastTime), command: CommandID(high: 1, low: index),
      fingerprint: 0, actor: "n1", event: event)
    return cluster.evolve(RecordedEvent(index: index, term: 1, envelope: envelope)) == nil
  }

  /// Gives up the writes that the backup of a restore lacks.
  func takeEffect(_ group: UInt64) {
    guard let (application, version) = restores.removeValue(forKey: group) else { return }
    application.version = version
    application.writes.removeAll { $0 > version }
  }

  // MARK: The leader

  func electLeader() {
    controllers = volumeControllers.map(Reconciliation.init)
    underWay = underWay.map { (nil, $0.change) }
    disturbRounds()
  }

  private func step() {
    now += Self.tick
    for machine in machines { work(on: machine) }
    for application in applications { runPod(of: application) }
    runChangingPod()
    if hasDeaths { restoreAfterDeaths() }
    let situation = Situation(
      cluster: cluster, objects: kubernetes.cached, isLeading: true, signs: LastContacts(at: .zero),
      now: instant, wallTime: wallTime)
    for place in controllers.indices {
      underWay += controllers[place].pass(in: situation, isConfirmed: true).map { (place, $0) }
    }
    for (controller, change) in exchange(&underWay, with: []) {
      let isLate = hasFaults && dice.chance(percent: 10)
      let outcome = isLate ? nil : carryOut(change.steps[0])
      if let controller, let outcome {
        controllers[controller].finish(change, with: outcome, at: instant)
      } else if isLate || controller != nil {
        underWay.append((controller, change))
      }
    }
  }

  /// Returns nil while a job runs.
  private func carryOut(_ step: PlannedChange.Step) -> ChangeOutcome? {
    let outcome: ChangeOutcome?
    switch step {
    case .write(let write): outcome = .written(kubernetes.perform(write))
    case .record(let event): outcome = append(event) ? .written(.done) : .failed(.other("refused"))
    case .errand(let errand): outcome = answer(errand)
    }
    return hasFaults && dice.chance(percent: 2) ? .failed(.other("the answer is lost")) : outcome
  }

  // MARK: Applications

  private func runPod(of application: Application) {
    let stranded = machines.first { $0.strandedApplications.contains(application.name) }
    if let stranded { write(application, on: stranded) }
    guard let pod = kubernetes.pods["shop/" + application.name] else {
      let fenced = machines.map(\.name).filter { Member.isGone($0, in: cluster) }
      return kubernetes.schedule(application, except: fenced + refusingNodes(for: application))
    }
    guard let machine = machines.first(where: { $0.name == pod.spec.nodeName && $0.isInContact })
    else { return }
    if pod.metadata.isEnding, dice.chance(percent: 60) { return kubernetes.remove(pod) }
    guard mayRun(pod, of: application) else { return }
    if let stranded {
      return fail("\(application.name) runs on \(stranded.name), and on \(machine.name)")
    }
    let found = application.volumes.map { machine.directories[$0] }
    guard found.allSatisfy({ $0 == application.version }) else {
      return fail(
        "\(application.name) finds \(found) on \(machine.name), and not \(application.version)")
    }
    write(application, on: machine)
  }

  private func write(_ application: Application, on machine: VolumeMachine) {
    guard !application.isIdle else { return }
    for volume in application.volumes { machine.directories[volume] = Int(now) }
    application.version = Int(now)
    application.writes.append(Int(now))
  }

  /// Returns the machine on which the log has an application's volumes.
  func home(of application: Application) -> VolumeMachine {
    let name = cluster.setup.volumes.placements[application.volumes[0]]?.value.node
    return machines.first { $0.name == name } ?? machines[1]
  }
}
