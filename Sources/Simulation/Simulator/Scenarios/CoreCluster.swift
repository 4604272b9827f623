// Bare Raft cores under the control of a script.
//
// Unlike in a `World`, nothing happens by itself. The script decides which message arrives first,
// which disk is slow, and when the power fails. The Raft invariants are checked after every step
// (`CoreInvariants`).

import Raft

/// Raft cores with their disks, and the messages between them. Time is in ticks: an election
/// timeout is ten, a heartbeat interval one.
final class CoreCluster {
  /// A core and the state of its host.
  final class CoreHost {
    var machine: Machine
    let disk: CoreDisk
    let options: Machine.Options
    var isUp = true
    /// Append jobs that are not on the disk yet. A crash loses them.
    var jobs: [AppendJob] = []
    var toApply: [Entry] = []
    /// The entries applied since the last start.
    var applied: [Entry] = []
    /// The reads confirmed since the last start.
    var reads: [ReadState] = []

    init(_ options: Machine.Options, _ disk: CoreDisk, at now: UInt64) {
      self.options = options
      self.disk = disk
      let image = disk.now
      machine = Machine(
        options: options, configuration: image.configuration, hardState: image.hardState,
        applied: image.applied, log: disk,
        payload: { _, _, _, time in Array("at \(time.stamp)".utf8) },
        at: Time(monotonic: now, stamp: Int64(now)))
    }
  }

  private(set) var hosts: [PeerID: CoreHost] = [:]
  /// Messages in flight, in the order of sending.
  private(set) var inFlight: [Message] = []
  /// All messages sent so far, in order.
  private(set) var sent: [Message] = []
  var now: UInt64 = 0
  /// Messages for which this is true wait until the script delivers them.
  var holds: (Message) -> Bool = { _ in false }
  /// Messages for which this is true are lost.
  var loses: (Message) -> Bool = { _ in false }
  /// Cores that no message reaches or leaves.
  var cut: Set<PeerID> = []
  /// Cores whose disk writes nothing for now.
  var stalled: Set<PeerID> = []
  /// Cores whose host applies nothing for now.
  var busy: Set<PeerID> = []
  /// Cores that may halt without breaking an invariant.
  var mayHalt: Set<PeerID> = []

  private var record = CoreInvariants()
  private let report: (String) -> Void

  init(_ trace: @escaping (String) -> Void) { report = trace }

  // MARK: Cores

  /// Adds cores that share a configuration and start with empty logs, and elects `leader`, if any.
  func form(
    _ voters: [PeerID], learners: [PeerID] = [], electing leader: PeerID? = nil,
    _ adjust: (inout Machine.Options) -> Void = { _ in }
  ) throws {
    for id in voters + learners {
      try add(id, Configuration(voters: voters, learners: learners), adjust)
    }
    if let leader { try elect(leader) }
  }

  /// Adds a voter for each log, numbered from 1.
  func form(logs: [[Term]], commit: Index = 0) throws(Violation) {
    let voters = Array(1...PeerID(logs.count))
    for (id, log) in zip(voters, logs) {
      try add(id, Configuration(voters: voters), log: log, commit: commit)
    }
  }

  /// Adds a core that starts with a given durable log.
  /// - Parameters:
  ///   - log: The terms of the entries.
  ///   - term: The term of the hard state; nil for that of the last entry.
  ///   - commit: The known commit index.
  func add(
    _ id: PeerID, _ configuration: Configuration, log: [Term] = [], term: Term? = nil,
    commit: Index = 0, _ adjust: (inout Machine.Options) -> Void = { _ in }
  ) throws(Violation) {
    var options = Machine.Options(id: id, seed: id)
    options.electionTimeout = 10
    options.heartbeatInterval = 1
    options.forgottenLeaderDelay = nil
    adjust(&options)
    var image = CoreDisk.Image(configuration: configuration)
    image.entries = log.enumerated().map { Entry(index: Index($0 + 1), term: $1) }
    image.hardState = HardState(term: term ?? log.last ?? 0, vote: 0, commit: commit)
    report("\(id) is added: \(configuration.text), log \(log)")
    hosts[id] = CoreHost(options, CoreDisk(image), at: now)
    try record.wrote(image.entries, id, image)
    try check(at: id)
  }

  private func host(_ id: PeerID) -> CoreHost {
    guard let host = hosts[id] else { preconditionFailure("there is no core \(id)") }
    return host
  }

  subscript(_ id: PeerID) -> Machine { host(id).machine }
  func disk(_ id: PeerID) -> CoreDisk { host(id).disk }
  func reads(_ id: PeerID) -> [UInt64] { host(id).reads.map(\.context) }
  func applied(_ id: PeerID) -> [Entry] { host(id).applied }
  func jobs(_ id: PeerID) -> [AppendJob] { host(id).jobs }

  private var running: [PeerID] { hosts.keys.sorted().filter { host($0).isUp } }
  /// The cores that believe that they lead.
  var leaders: [PeerID] { running.filter { self[$0].role == .leader } }

  /// Returns the terms of the entries in a core's log.
  func terms(_ id: PeerID) -> [Term] {
    (self[id].firstIndex..<self[id].lastIndex + 1).map { self[id].term(at: $0) ?? 0 }
  }

  // MARK: Inputs

  /// Passes an input to a core. Its effects wait until the core works.
  /// - Throws: `Rejection`, or a violation.
  func step(_ id: PeerID, _ input: Input) throws {
    let host = host(id)
    guard host.isUp else { return }
    let commit = host.machine.commitIndex
    try host.machine.step(input, at: Time(monotonic: now, stamp: Int64(now)))
    try check(at: id, before: commit)
  }

  private func check(at id: PeerID, before commit: Index = 0) throws(Violation) {
    let machine = self[id]
    if let reason = machine.halted, !mayHalt.contains(id) {
      throw Violation(.noHalt, "\(id): \(reason)")
    }
    if machine.halted == nil { try record.check(at: id, machine, before: commit) }
  }

  /// Proposes entries.
  /// - Returns: The index of the first one.
  @discardableResult
  func propose(_ id: PeerID, _ entries: [Entry]) throws -> Index {
    let range = try host(id).machine.propose(entries, at: Time(monotonic: now, stamp: Int64(now)))
    report("\(id) appends \(entries.count) at \(range.lowerBound)")
    try check(at: id)
    return range.lowerBound
  }

  @discardableResult
  func propose(_ id: PeerID, _ text: String) throws -> Index {
    try propose(id, [Entry(payload: Array(text.utf8))])
  }

  @discardableResult
  func change(
    _ id: PeerID, _ steps: [ConfigurationChange.Step],
    _ transition: ConfigurationChange.Transition = .automatic
  ) throws -> Index {
    let change = ConfigurationChange(transition: transition, steps: steps)
    return try propose(id, [Entry(kind: .change, change: change)])
  }

  /// Proposes each text, then settles. Returns the index of the last one.
  @discardableResult
  func replicate(_ id: PeerID, _ texts: String...) throws -> Index {
    let indexes = try texts.map { try propose(id, $0) }
    try settle()
    return indexes.last ?? 0
  }

  /// Returns why the body's request was rejected; nil if it was not.
  func rejection(_ body: () throws -> Void) throws -> Rejection? {
    do { try body() } catch let refused as Rejection { return refused }
    return nil
  }

  func campaign(_ id: PeerID) throws {
    report("\(id) campaigns")
    try step(id, .campaign)
  }

  /// Makes a core campaign, then settles, whether it wins or not.
  func holdElection(_ id: PeerID) throws {
    try campaign(id)
    try settle()
  }

  /// Makes a core campaign and win.
  /// - Parameter ticks: The time that passes first, in which no core runs.
  func elect(_ id: PeerID, after ticks: UInt64 = 0) throws {
    now += ticks
    try holdElection(id)
    try expect(self[id].role == .leader, "\(id) leads term \(self[id].term)")
  }

  /// Cuts a core's power: what was not written is lost.
  func crash(_ id: PeerID) {
    report("\(id) crashes with \(host(id).jobs.count) jobs unwritten")
    host(id).isUp = false
  }

  /// Starts a core from its disk.
  func start(_ id: PeerID) throws(Violation) {
    let old = host(id)
    var options = old.options
    options.seed = options.seed &+ old.machine.term &+ now
    let new = CoreHost(options, old.disk, at: now)
    report("\(id) starts: \(new.machine.text)")
    hosts[id] = new
    try check(at: id)
  }

  func restart(_ id: PeerID) throws(Violation) {
    crash(id)
    try start(id)
  }

  /// Sets the time from the last contact with a leader to the core's next election.
  func setElectionWait(_ ticks: UInt64, of id: PeerID) {
    host(id).machine.setCampaignWait(ticks)
  }

  // MARK: Work

  /// Does all pending work of a core that its disk and host allow.
  /// - Returns: Whether there was any.
  @discardableResult
  func work(_ id: PeerID) throws -> Bool {
    let host = host(id)
    guard host.isUp else { return false }
    var worked = false
    if host.machine.hasEffects, host.machine.halted == nil {
      try collectEffects(id)
      worked = true
    }
    while !host.jobs.isEmpty, !stalled.contains(id) {
      try write(id)
      worked = true
    }
    if !host.toApply.isEmpty, !busy.contains(id) {
      try apply(id)
      worked = true
    }
    return worked
  }

  /// Takes a core's effects: sends its messages and queues the rest.
  /// - Parameter ignoringSnapshot: Whether the host still applies entries that a snapshot in the
  ///   job replaces.
  func collectEffects(_ id: PeerID, ignoringSnapshot: Bool = false) throws(Violation) {
    let host = host(id)
    let effects = host.machine.takeEffects()
    try check(at: id)
    if let job = effects.append {
      host.jobs.append(job)
      if job.snapshot != nil, !ignoringSnapshot { host.toApply = [] }
    }
    host.toApply += effects.committed
    host.reads += effects.reads
    try post(effects.messages)
  }

  /// Writes a core's oldest job to its disk, and sends the messages that waited for it.
  /// - Parameter acking: Whether to report this to the core at once.
  func write(_ id: PeerID, acking: Bool = true) throws {
    let host = host(id)
    let job = host.jobs.removeFirst()
    var image = host.disk.now
    guard image.write(job) else {
      throw Violation(.logMatching, "\(id) is given entries that leave a gap in its log")
    }
    host.disk.change { $0 = image }
    report("\(id) wrote \(image.hardState.text), log \(image.entries.suffix(12).map(\.text))")
    try record.wrote(job.entries, id, image)
    try post(job.released)
    if acking { try step(id, .appended(job.ack)) }
  }

  /// Applies all committed entries.
  func apply(_ id: PeerID) throws {
    let host = host(id)
    let entries = host.toApply
    host.toApply = []
    for entry in entries {
      if let change = entry.change {
        let configuration = try host.machine.apply(change)
        host.disk.change { $0.configuration = configuration }
        report("\(id) applies \(entry.index): \(configuration.text)")
      }
      host.applied.append(entry)
      host.disk.change { $0.applied = max($0.applied, entry.index) }
      try step(id, .applied(entry.index))
    }
  }

  /// Lets time pass. Each core gets a tick, then all cores work.
  func advance(_ ticks: UInt64, only id: PeerID? = nil) throws {
    for _ in 0..<ticks {
      now += 1
      for core in running where id == nil || id == core { try step(core, .tick) }
      try settle()
    }
  }

  /// Lets all cores work and delivers all messages that are not held, until nothing is left to do.
  /// - Parameter first: A message to inject before that.
  func settle(after first: Message? = nil) throws {
    if let first { try inject(first) }
    for _ in 0..<10_000 {
      var isQuiet = true
      for id in running where try work(id) { isQuiet = false }
      let messages = inFlight.filter { !holds($0) }
      inFlight.removeAll { !holds($0) }
      for message in messages { try inject(message) }
      if isQuiet, messages.isEmpty { return }
    }
    throw Violation(.liveness, "the cores never stop sending messages")
  }

  // MARK: Messages

  private func post(_ messages: [Message]) throws(Violation) {
    for message in messages {
      try record.sent(message, disk(message.from).now)
      sent.append(message)
      if cut.contains(message.from) || cut.contains(message.to) || loses(message) {
        report("\(message.text), lost")
      } else {
        report(message.text)
        inFlight.append(message)
      }
    }
  }

  /// Delivers a message, which may be old or forged.
  func inject(_ message: Message) throws {
    guard let host = hosts[message.to], host.isUp, !cut.contains(message.to) else { return }
    do { try step(message.to, .receive(message)) } catch let refused as Rejection {
      report("\(message.to) rejects it: \(refused)")
    }
  }

  /// Delivers the oldest held message of a kind.
  func deliver(_ kind: Message.Kind, from: PeerID, to: PeerID) throws {
    try inject(try intercept(kind, from: from, to: to))
  }

  /// Takes the oldest message of a kind out of the network, for the script to use.
  func intercept(_ kind: Message.Kind, from: PeerID, to: PeerID) throws -> Message {
    let found = inFlight.firstIndex { $0.kind == kind && $0.from == from && $0.to == to }
    guard let found else {
      throw Violation(.expectation, "\(from) has no \(kind.rawValue) in flight to \(to)")
    }
    return inFlight.remove(at: found)
  }

  /// Loses all messages in flight.
  func dropInFlight() { inFlight = [] }

  // MARK: Expectations

  /// Checks an expectation of the scenario.
  func expect(_ condition: Bool, _ claim: String) throws(Violation) {
    guard condition else { throw Violation(.expectation, "failed: \(claim)") }
    report("ok: \(claim)")
  }
}
