// A world of its own, with production's timers and faults that last for minutes. It connects the
// agents with the `OutsideObserver`, which judges them.

import Basics
import Datastore
import Membership
import Projections
import Raft
import Replication
import Rules

/// Tests that the owner hears of each fault, and of its end.
package final class OwnerTrial {
  /// How long the all-clear may take: a trouble that has flapped must stay away for 14 minutes.
  private static let clearingLimit: UInt64 = 900
  /// A needless alarm about a mended fault would come within these seconds.
  private static let leastClearing: UInt64 = 60
  /// A disk shows its fault only after some writes, and gets none unless its server runs.
  private static let diskShowingTime: UInt64 = 30
  /// The seconds between two compactions by an API server.
  private static let compactionInterval: UInt64 = 300

  /// Has the violation, if there is one.
  package let world: World
  let plan: FaultPlan
  let bug: AlarmBug?
  /// The seconds since the cluster was ready.
  private(set) var time: UInt64 = 0
  /// The faults that are in effect.
  var faults: [LongFault] = []
  /// The operator's last request about planned work.
  var announcement: Int?
  /// Whether a write has succeeded since a machine was last switched off for planned work.
  var hasWrittenSinceShutdown = true
  /// The disks that have broken since then. Nobody can know of them.
  var unwrittenDisks: [LongFault] = []
  /// The servers that were off when planned work began, and have seen no quorum since.
  var uninformed: [SimulatedNode] = []

  private var observer = OutsideObserver(at: 0)
  /// By server; nil while it is down.
  private var agents: [SimulatedAgent?] = []
  /// By server: since when it could have sent a message.
  private var senderSince: [UInt64?] = []
  /// The server that has acknowledged the last write; nil if none has.
  private var endpoint: Int?
  /// The last second in which a server with a bad disk stood still or was off.
  private var lastHiddenDisk: UInt64?
  /// The times after such a server's return, in which its disk may not have shown its fault yet.
  private var wakings: [ClosedRange<UInt64>] = []
  private var lastKind: OutsideObserver.Message.Kind?

  /// Plays the whole trial.
  /// - Parameter trace: Receives the faults, the events and the messages.
  package init(
    seed: UInt64, plan: FaultPlan, bug: AlarmBug? = nil, trace: ((String) -> Void)? = nil
  ) {
    var options = WorldOptions(seed: seed)
    options.duration = 0
    options.hasObjects = true
    options.encodes = false
    world = World(options)
    self.plan = plan
    self.bug = bug
    self.trace = trace
    for fault in plan.faults { trace?("\(fault), of \(plan.servers) servers") }
    formCluster()
    play()
    judgePast()
    world.statistics.owner = observer.counts
  }

  private let trace: ((String) -> Void)?

  private func fail(_ text: String) {
    if world.violation == nil { world.violation = Violation(.ownerHears, "at \(time) s, \(text)") }
  }

  // MARK: The course

  private func formCluster() {
    func carryOut(_ command: Command) {
      let number = world.ask(command)
      world.run(for: 30 * second) { $0.operations[number].state != .open }
      if case .committed = world.operations[number].state { return }
      fail("\(command) is \(world.operations[number].state)")
    }
    world.heal()
    world.isNetworkCalm = true
    world.checksPast = false
    world.objects?.keptEntries = 200
    world.nodes[0].clock.offset = 0
    let token = world.drawToken(uses: 0)
    carryOut(.issueToken(token))
    if plan.voters != 3 { carryOut(.changePolicy(PolicyChanged(voters: plan.voters))) }
    for _ in 1..<plan.servers {
      carryOut(.join(.init(node: world.drawRecord(.controlPlane), secret: token.secrets[0].hash)))
      world.nodes.last?.clock.offset = 0
    }
    world.run(for: 10 * second)
    // The first client may have been refused, while a server was joining.
    if world.truth.datastore == nil { carryOut(.foundDatastore) }
    let receivers = [SettingTable.rows.notifyURL.name, SettingTable.rows.pingURL.name]
    let file = "sha256:" + String(repeating: "0", count: 64)
    carryOut(.setUp(.settingsRecorded(receivers.map { Setting($0, file) })))
    if !world.settle(within: 60 * second) { fail(world.unsettledReason ?? "it does not settle") }
  }

  private func play() {
    let start = world.truth
    let mended = max(plan.length, plan.faults.map(\.time.upperBound).max() ?? 0)
    observer = OutsideObserver(at: world.now)
    agents = world.nodes.map { _ in nil }
    senderSince = world.nodes.map { _ in nil }
    while world.violation == nil {
      applyFaults()
      let known = world.history.count
      passSecond()
      for event in world.history[known...] {
        trace?("\(time) s: event \(event.index) at \(event.envelope.time): \(event.envelope.event)")
      }
      time += 1
      runAgents(after: start)
      guard (time * second).isMultiple(of: OutsideObserver.writeInterval) else { continue }
      write()
      if time.isMultiple(of: Self.compactionInterval) { compact() }
      judge()
      guard time >= mended + Self.leastClearing else { continue }
      guard let awaited = observer.awaited(at: world.now) else { return }
      if time >= mended + Self.clearingLimit { fail("all is mended, but \(awaited)") }
    }
  }

  // MARK: The agents

  private func runAgents(after start: Cluster) {
    for node in world.nodes {
      let place = node.index
      if agents[place]?.boot != node.boot {
        agents[place] = node.isUp ? SimulatedAgent(on: node, in: self, after: start) : nil
      }
      senderSince[place] =
        runs(node) && !has(.noRoute, node) ? senderSince[place] ?? world.now : nil
    }
    for node in world.nodes where runs(node) { agents[node.index]?.tick() }
  }

  private func runs(_ node: SimulatedNode) -> Bool { node.isUp && !isPaused(node) }

  /// Returns the agents that answer a call from a node, among them its own.
  func agents(answering caller: SimulatedNode) -> [SimulatedAgent] {
    agents.compactMap(\.self).filter {
      runs($0.node) && !world.network.isCut(caller.index, $0.node.index)
    }
  }

  /// Sends a request as an agent does: with the time of its own clock in the id.
  func ask(_ command: Command, at node: SimulatedNode) -> Int {
    let time = node.clock.clock(at: world.now).wall
    return world.ask(command, at: node.id, maxAttempts: 1, timeout: 10 * second, dated: time)
  }

  /// Returns whether the phone has accepted a message.
  func deliver(_ message: OwnerMessage, from node: SimulatedNode) -> Bool {
    guard !has(.noRoute, node) else { return false }
    let kind: OutsideObserver.Message.Kind =
      switch message.news.state {
      case .open: .alarm
      case .noQuorum: .noQuorum
      case .ended, .test: message.title.contains("all trouble is over") ? .allClear : .other
      }
    let isLost =
      bug == .tellsOnce && lastKind == .alarm && kind == .alarm
      || bug == .endsNoLossOfQuorum && lastKind == .noQuorum
    guard !isLost else { return true }
    lastKind = kind
    trace?("\(time) s: \(node.name) sends: \(message.title)")
    observer.note(.init(kind: kind, text: "\(message.title)\n\(message.text)"), at: world.now)
    return true
  }

  /// Returns whether a ping has arrived.
  func ping(from node: SimulatedNode) -> Bool {
    guard !has(.noRoute, node) else { return false }
    trace?("\(time) s: \(node.name) pings")
    observer.notePing(at: world.now)
    return true
  }

  // MARK: The observer

  /// Writes through the server that has answered last, or else through all.
  private func write() {
    var request = ProtobufWriter()
    request.add(1, "last")
    let sent = world.now
    for place in endpoint.take().map({ [$0] }) ?? Array(world.nodes.indices) {
      world.objects?.submit(.put, request, to: place) { [unowned self] answer in
        // A client does not wait for a server that stands still.
        guard case .result = answer, world.now < sent + 10 * second else { return }
        endpoint = place
        hasWrittenSinceShutdown = true
        unwrittenDisks = []
        uninformed.removeAll(where: runs)
        observer.noteWrite(at: world.now)
      }
    }
  }

  /// Drops the old revisions, as an API server does. Otherwise each day is slower than the last.
  private func compact() {
    guard let objects = world.objects, let leader = world.leader else { return }
    var request = ProtobufWriter()
    request.add(1, objects.history.newestRevision)
    objects.submit(.compact, request, to: leader.index) { _ in }
  }

  private func judge() {
    let hasWrites = observer.hasWrites(at: world.now)
    // A disk does harm only while it gets something to write, and nothing harms what is off.
    let isAllOff = world.nodes.allSatisfy(isAtPlannedWork)
    let felt = faults.filter { fault in
      guard fault.kind.isOfDisk else { return fault.kind.isPlanned || !isAllOff }
      return hasWrites && fault.server.map { runs(world.nodes[$0]) } == true
    }
    let harms = felt.compactMap { fault in
      fault.kind.harm.map { name in
        OutsideObserver.Harm(
          name: fault.server == nil ? "\(name) of all" : name,
          server: fault.server.map { world.nodes[$0].name }, isAnnounced: fault.kind.isPlanned)
      }
    }
    if faults.contains(where: { !$0.kind.isPlanned }) { observer.expectsMessages = true }
    // Such a server cannot know that an outage is planned.
    if !hasWrites, uninformed.contains(where: runs) { observer.expectsMessages = true }
    let badDisks = faults.filter { $0.kind.isOfDisk && !unwrittenDisks.contains($0) }
    observer.suffer(harms, hasBadDisk: !badDisks.isEmpty, at: world.now)
    let hidesDisk = world.nodes.contains { !runs($0) && hasBadDisk($0) }
    if hidesDisk { lastHiddenDisk = time }
    let running = agents.compactMap(\.self).filter { runs($0.node) }
    let hasJustWoken =
      !hidesDisk && !world.nodes.contains(where: isPaused)
      && lastHiddenDisk.map { time < $0 + Self.diskShowingTime } == true
    if hasJustWoken { wakings.append(world.now - OutsideObserver.writeInterval...world.now) }
    let complaint = observer.complaint(
      at: world.now, senderSince: senderSince.compactMap(\.self).min(),
      healthy: { hasJustWoken ? nil : running.first { $0.health?.isGood == true }?.node.name })
    if let complaint { fail(complaint) }
  }

  /// Asks `status --at` about the times in which the observer has suffered.
  private func judgePast() {
    let start = world.now - time * second
    var moments = observer.badMoments[...]
    // The agents act at these moments. If the log's time then stands still, that very millisecond
    // has all the later events.
    let times = moments.map { NodeClock.wall(at: $0.time + 500 * millisecond) }
    world.replayPast(at: times, readsNotes: bug != .trustsSilence) { _, past in
      guard let (moment, period) = moments.popFirst() else { return }
      if wakings.contains(where: { $0.contains(moment) }) { return }
      let server = world.nodes.first { $0.name == period.harm.server }
      let isFit = server.map { past.observation[$0.id] == .fit } ?? true
      guard past.doubt == nil, past.verdict.takesWrites, isFit else { return }
      fail("the past calls \((moment - start) / second) s well, despite \(period.words)")
    }
  }
}
