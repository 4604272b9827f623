// A simulated datastore. A seed determines everything that happens.
//
// It runs in a `World`, where each node's membership drives it, or alone. Alone, it gets random
// roles, also such as the membership would never assign, and runs many more seeds in the same time.

import Basics
import Datastore
import Raft
import Replication

/// Replicas in one process, whose disks, links and processes fail. The laws are checked after each
/// step.
final class DatastoreWorld {
  struct Node {
    var id: PeerID
    var log = SimulatedLog()
    var records: SimulatedRecords
    /// False until the first start, which takes the founders from the log of events.
    var hasFiles = false
    var hasShortLog = false
    /// Nil while the process is down.
    var replica: DatastoreReplica?
    /// The number of starts. Events of an earlier start are void.
    var starts = 0
    /// The datastore roles that this node's log of events has.
    var roles: DatastoreRoles
    /// Whether the node may have forgotten what it promised, and abstains. Survives a crash.
    var isDoubtful = false
    /// Whether that is because its files were lost.
    var hasLostFiles = false
    /// Whether the node left the datastore, and its process ended.
    var isRemoved = false
    var jobs: [AppendJob] = []
    var isWriting = false
    var isFlushing = false
    /// Whether a snapshot will replace the records next.
    var isInstalling: Bool {
      jobs.first?.snapshot.map { $0.index != replica?.position.index } ?? false
    }
    /// Snapshots that arrived and are not restored yet, by their index.
    var arrivedCopies: [Index: SimulatedRecords.State] = [:]
    var nextTimer = UInt64.max
    var willRun = false
    /// The newest revision that was compared with the other replicas.
    var comparedRevision: Revision = 1
    var comparedIndex: Index = 0
    var slowUntil: UInt64 = 0
    var fullUntil: UInt64 = 0
    /// Whether its disk is full although the random faults have ended.
    var staysFull = false
    var trouble: (kind: DatastoreTrouble, end: UInt64)?
    /// Whether it has ended while its agent runs.
    var hasEnded = false
    /// What has reached it during a pause.
    var held: [() -> Void] = []
    /// Until when its newest entries are in its log only.
    var unflushedUntil: UInt64 = 0
    /// Whether the last write found the disk full.
    var isBlocked = false
    /// Whether its objects were changed, so that they differ from the history.
    var isOdd = false
    var oldCopy: FileCopy?
    /// What it last told the membership; nil while it is down.
    var progress: DatastoreProgress?
    var nextReport: UInt64 = 0
  }
  struct Link {
    var isUp = true
    /// Messages that were sent before the last break are lost.
    var breaks = 0
    var lastArrival: UInt64 = 0
  }
  /// A request or read that waits for its answer.
  struct Call {
    var place: Int
    var answered: (StoreAnswer?) -> Void
    var wasRead: (Bool) -> Void
  }

  let seed: UInt64
  let bug: DatastoreBug?
  /// The world whose machines have these nodes, at the same places; nil if it runs alone.
  unowned let world: World?
  var dice: SplitMix64
  var now: UInt64 = 1
  /// `now`, as the replicas take it.
  var instant: Instant { Instant(nanoseconds: now) }
  var events = EventQueue<() -> Void>()
  var nodes: [Node] = []
  /// The links from each node (first index) to each other one.
  var links: [[Link]] = []
  /// All roles so far, oldest first.
  var roles: [DatastoreRoles]
  var faultsGoOn = true

  var calls: [Caller: Call] = [:]
  var lastCaller: Caller = 0
  var clients: [SimulatedClient] = []
  private var watcher: SimulatedWatcher?
  var history = DatastoreHistory()
  /// How many applied entries a log keeps at least. With few, members often need snapshots.
  var keptEntries: Index = 0
  /// The first violation of a law, in words.
  var violation: String?
  var trace: ((String) -> Void)?
  /// How often things happened, for those who tune the simulation.
  var counts: [String: Int] = [:]

  /// Creates a datastore that runs alone.
  init(seed: UInt64, bug: DatastoreBug? = nil) {
    self.seed = seed
    self.bug = bug
    world = nil
    dice = SplitMix64(seed: seed)
    let count = 3 + dice.below(3)
    let hasLearner = dice.chance(percent: 50)
    let founders = DatastoreRoles(
      index: 1, voters: [1, 2, 3], learners: count > 3 && hasLearner ? [4] : [])
    roles = [founders]
    for place in 0..<count {
      addNode(PeerID(place + 1))
      nodes[place].isRemoved = !founders.includes(PeerID(place + 1))
    }
    for place in nodes.indices where !nodes[place].isRemoved { start(place) }
    watcher = SimulatedWatcher(self)
  }

  /// Creates the datastore of a world. It has no nodes and no founders yet.
  init(seed: UInt64, bug: DatastoreBug?, in world: World) {
    self.seed = seed
    self.bug = bug
    self.world = world
    dice = SplitMix64(seed: seed, stream: 6)
    roles = [DatastoreRoles(index: 0, voters: [], learners: [])]
    watcher = SimulatedWatcher(self)
  }

  /// Adds a node that is down, and its client.
  func addNode(_ id: PeerID) {
    nodes.append(Node(id: id, records: SimulatedRecords(founders: roles[0]), roles: roles[0]))
    for place in links.indices { links[place].append(Link()) }
    links.append(Array(repeating: Link(), count: nodes.count))
    clients.append(SimulatedClient(number: nodes.count - 1, world: self))
    if world != nil { flushRegularly(nodes.count - 1) }
  }

  func place(of id: PeerID) -> Int? { nodes.firstIndex { $0.id == id } }

  func note(_ text: @autoclosure () -> String) { trace?("\(now / 1_000) \(text())") }
  func count(_ name: String) { counts[name, default: 0] += 1 }

  func fail(_ text: String) {
    guard violation == nil else { return }
    violation = "after \(now / millisecond) ms: \(text)"
    note("VIOLATION \(text)")
  }

  // MARK: Events

  func after(_ delay: UInt64, _ action: @escaping () -> Void) {
    events.push(action, at: now + delay)
  }

  /// Runs an action later, unless the node has stopped by then.
  func after(_ delay: UInt64, on place: Int, _ action: @escaping () -> Void) {
    let starts = nodes[place].starts
    after(delay) { [unowned self] in
      guard nodes[place].replica != nil, nodes[place].starts == starts else { return }
      if mustHold(place) { hold(place, action) } else { action() }
    }
  }

  /// Runs events until `condition` holds, at most for `limit`. Returns whether it holds.
  func run(for limit: UInt64, until condition: () -> Bool = { false }) -> Bool {
    let end = now + limit
    var eventsInMillisecond = 0
    while violation == nil {
      if condition() { return true }
      guard let time = events.nextTime, time <= end, let action = events.pop()?.element else {
        break
      }
      eventsInMillisecond = time / millisecond > now / millisecond ? 0 : eventsInMillisecond + 1
      if eventsInMillisecond > 20_000 { fail("the replicas are busy with nothing") }
      now = max(now, time)
      action()
    }
    now = max(now, end)
    return violation == nil && condition()
  }

  // MARK: Processes

  /// Starts a node of a world. One without files begins with the founders.
  func start(_ place: Int, foundedBy founders: DatastoreRoles) {
    let isFirst = roles[0].index == 0
    roles[0] = founders
    if !nodes[place].hasFiles { removeFiles(place) }
    nodes[place].hasFiles = true
    start(place)
    if isFirst { writeFixedKey(place) }
  }

  func writeFixedKey(_ place: Int) {
    var request = ProtobufWriter()
    let key = Self.fixedKey
    request.add(1, key.span)
    submit(.put, request, to: place) { _ in }
  }

  func start(_ place: Int) {
    var options = Machine.Options(id: nodes[place].id, seed: dice.next())
    if seed % 2 == 0 { options.maxMessageBytes = 300 }
    let records = nodes[place].records
    do {
      var position = try DatastorePosition(decoding: records.state.position)
      if bug == .forgetsSessions { position.sessions = [:] }
      if nodes[place].log.term(at: position.index) != position.term {
        // A crash interrupted the installation of a snapshot.
        nodes[place].log.restart(after: Snapshot(position))
      }
      let store = try Store(disk: records, summary: records.state.summary)
      nodes[place].replica = DatastoreReplica(
        raft: options, store: store, position: position, hardState: nodes[place].log.hardState,
        log: nodes[place].log, at: instant)
      note("\(place + 1) starts at \(position.index), \(position.configuration)")
    } catch {
      return fail("\(place + 1) cannot start: \(error)")
    }
    nodes[place].starts += 1
    nodes[place].jobs = []
    nodes[place].arrivedCopies = [:]
    nodes[place].isWriting = false
    nodes[place].isFlushing = false
    nodes[place].willRun = false
    nodes[place].nextTimer = .max
    nodes[place].isBlocked = false
    compareAll(place)
    for input in firstInputs(place) { nodes[place].replica?.step(input, at: instant) }
    run(place)
  }

  private func firstInputs(_ place: Int) -> [DatastoreInput] {
    let wiring = world?.nodes[place].running?.coordinator
    if wiring?.isDoubtful == true { nodes[place].isDoubtful = true }
    let known = wiring?.firstInputs ?? [.roles(nodes[place].roles)]
    guard nodes[place].isDoubtful else { return known }
    if bug == .forgetsDoubt { nodes[place].isDoubtful = false }
    if wiring == nil {
      after(dice.time(upTo: second), on: place) { [unowned self] in
        input(.trust(true), to: place)
      }
    }
    return [nodes[place].hasLostFiles ? .lostObjects : .trust(false)] + known
  }

  /// Ends a process. Of the jobs that its disk was writing, any number may be complete.
  func crash(_ place: Int, closesLinks: Bool = true) {
    let hadEnded = exchange(&nodes[place].hasEnded, with: false)
    guard nodes[place].replica != nil || hadEnded else { return }
    nodes[place].held = []
    if nodes[place].trouble?.kind == .pause { nodes[place].trouble = nil }
    note("\(place + 1) crashes")
    count("crashes")
    nodes[place].replica = nil
    nodes[place].progress = nil
    if nodes[place].isWriting, !nodes[place].isBlocked, !hadEnded {
      for job in nodes[place].jobs.prefix(dice.below(nodes[place].jobs.count + 1)) {
        guard job.snapshot == nil else { break }
        nodes[place].log.write(job, bug)
      }
    }
    for other in nodes.indices where closesLinks && other != place && nodes[other].starts > 0 {
      breakLink(place, other, for: 0)
    }
    for caller in calls.keys.sorted() where calls[caller]?.place == place {
      calls.removeValue(forKey: caller)?.answered(nil)
    }
  }

  /// - Parameter waits: Whether other inputs follow at once, which share one run with this one.
  func input(_ input: DatastoreInput, to place: Int, waits: Bool = false) {
    guard nodes[place].replica != nil else { return }
    if mustHold(place) {
      return hold(place) { [unowned self] in self.input(input, to: place, waits: true) }
    }
    nodes[place].replica?.step(input, at: instant)
    guard waits || dice.chance(percent: 10) else { return run(place) }
    guard !nodes[place].willRun else { return }
    nodes[place].willRun = true
    after(dice.below(millisecond), on: place) { [unowned self] in run(place) }
  }

  /// Lets the replica act, and carries out its effects.
  func run(_ place: Int) {
    nodes[place].willRun = false
    // Taken out, because a use in place would copy it.
    guard violation == nil, var replica = nodes[place].replica.take() else { return }
    if replica.deadline <= instant { replica.step(.tick, at: instant) }
    let effects = replica.takeEffects()
    if !replica.raft.abstains, world == nil || nodes[place].jobs.isEmpty {
      nodes[place].isDoubtful = false
      nodes[place].hasLostFiles = false
    } else if effects.hasForgotten || world != nil && replica.raft.abstains {
      nodes[place].isDoubtful = true
    }
    if world != nil { report(replica.progress, of: place) }
    let hasApplied = replica.position.index != nodes[place].comparedIndex
    nodes[place].replica = replica
    if effects.isOutvoted { return setAside(place) }
    if let reason = effects.halt { return fail("\(place + 1) halts: \(reason)") }
    if hasApplied { observe(place) }
    for (peer, note) in effects.notes { send(note, from: place, to: peer) }
    for message in effects.messages { send(message, from: place) }
    nodes[place].jobs += effects.appends
    write(place)
    if effects.needsFlush { flush(place) }
    for (caller, answer) in effects.answers {
      guard let call = calls.removeValue(forKey: caller) else {
        return fail("\(place + 1) answers \(caller) again")
      }
      call.answered(answer)
    }
    for (caller, isCurrent) in effects.reads {
      guard let call = calls.removeValue(forKey: caller) else {
        return fail("\(place + 1) answers the read \(caller) again")
      }
      call.wasRead(isCurrent)
    }
    let deadline = effects.deadline.nanoseconds
    guard deadline < nodes[place].nextTimer else { return }
    nodes[place].nextTimer = deadline
    after(max(now, deadline) - now, on: place) { [unowned self] in
      // Otherwise each timer that an earlier one has replaced would begin a chain of its own.
      if nodes[place].nextTimer == deadline { nodes[place].nextTimer = .max }
      run(place)
    }
  }

  func report(_ progress: DatastoreProgress, of place: Int) {
    guard let world else { return }
    var progress = progress
    if bug == .overlooksHangingSyncs, has(.hangingSyncs, place) { progress.condition = .fit }
    guard progress != nodes[place].progress || now >= nodes[place].nextReport else { return }
    nodes[place].progress = progress
    nodes[place].nextReport = now + DatastoreProgress.interval.nanoseconds
    world.post(.datastore(progress), to: world.nodes[place])
    guard let roles = world.nodes[place].running?.coordinator.follow(progress) else { return }
    after(0, on: place) { [unowned self] in input(.roles(roles), to: place) }
  }

  // MARK: Requests

  func submit(
    _ kind: RequestKind, _ request: ProtobufWriter, to place: Int, waits: Bool = false,
    _ answered: @escaping (StoreAnswer?) -> Void
  ) {
    guard nodes[place].replica != nil else { return answered(nil) }
    count("requests")
    lastCaller += 1
    calls[lastCaller] = Call(place: place, answered: answered) { _ in }
    input(.submit(lastCaller, kind, request.bytes[...]), to: place, waits: waits)
  }

  /// Asks whether the state of a node is current. A crash is like a refusal.
  func confirm(_ place: Int, _ answered: @escaping (Bool) -> Void) {
    if bug == .doesNotConfirmReads { return answered(true) }
    count("reads")
    lastCaller += 1
    calls[lastCaller] = Call(
      place: place, answered: { _ in answered(false) }, wasRead: answered)
    input(.read(lastCaller), to: place)
  }
}

extension DatastoreRoles {
  func includes(_ node: PeerID) -> Bool { voters.contains(node) || learners.contains(node) }
}
