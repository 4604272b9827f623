import Raft

/// A randomized test of a Raft group, decided by one seed. Disks are slow, nodes crash, the
/// configuration changes, and messages are lost, duplicated and delayed.
///
/// After every input it checks Raft's invariants (Raft paper, figure 3) against one list of all
/// entries that were ever committed. SimulationTests link to its files, to search many seeds with
/// optimisation.
final class RandomizedCluster {
  /// Functions that plant a bug in the cores, before and after they receive a message.
  struct PlantedBug: Sendable {
    var before: (@Sendable (Message, inout Machine) -> Message?)?
    var after: (@Sendable (Message, inout Machine) -> Void)?
  }

  /// One start of a node. A crash leaves only its store.
  final class Node {
    let id: PeerID
    let store: Store
    var machine: Machine
    var isUp = true
    var jobs: [AppendJob] = []
    var toApply: [Entry] = []
    /// The index up to which its log was compared with `committed`.
    var checkedIndex: Index = 0
    /// The last term in which it was seen to lead.
    var ledTerm: Term?

    init(_ options: Machine.Options, _ store: Store, at time: Time) {
      let saved = store.current
      id = options.id
      self.store = store
      machine = Machine(
        options: options, configuration: saved.configuration, hardState: saved.hardState,
        applied: saved.applied, log: store,
        payload: { _, term, index, _ in [UInt8(term & 255), UInt8(index & 255)] }, at: time)
    }
  }

  let profile: Profile
  private let bug: PlantedBug
  private let totalWeight: Int
  private var random: SplitMix64
  private var serial: UInt64 = 0
  var now: UInt64 = 1
  private(set) var nodes: [Node] = []

  var inFlight: [Message] = []
  /// Messages that arrive very late.
  var stragglers: [Message] = []
  var partition: Set<PeerID> = []

  /// All entries that were ever committed, in order.
  var committed: [Entry] = []
  /// The leader of each term.
  var leaders: [Term: PeerID] = [:]
  /// For the context of each read, how many entries were committed when it began.
  var reads: [UInt64: Int] = [:]
  /// The first broken invariant, in words.
  var violation: String?
  /// The number of events of some kinds.
  private(set) var eventCounts: [String: Int] = [:]

  init(_ profile: Profile, seed: UInt64, bug: PlantedBug = PlantedBug()) {
    self.profile = profile
    self.bug = bug
    totalWeight = profile.weights.reduce(0) { $0 + $1.weight }
    random = SplitMix64(seed: seed)
    let configuration = Configuration(voters: Array(1...profile.voters))
    for id in 1...profile.nodes { nodes.append(makeNode(id, Store(configuration))) }
    for node in nodes { settle(node) }
  }

  subscript(id: PeerID) -> Node { nodes[Int(id) - 1] }
  var leadingNodes: [Node] { nodes.filter { $0.isUp && $0.machine.role == .leader } }
  private var time: Time { Time(monotonic: now, stamp: 0) }

  private func below(_ bound: Int) -> Int {
    Int(random.next().multipliedFullWidth(by: UInt64(bound)).high)
  }
  private func chance(_ percent: Int) -> Bool { below(100) < percent }
  private func pick<Element>(_ all: [Element]) -> Element? {
    all.isEmpty ? nil : all[below(all.count)]
  }
  func randomNode() -> Node { nodes[below(nodes.count)] }
  func count(_ what: String) { eventCounts[what, default: 0] += 1 }

  // MARK: Events

  /// Runs random events, but none after a violation.
  func run(events: Int) {
    for _ in 0..<events where violation == nil {
      now += UInt64(below(Int(profile.pace)))
      var draw = below(totalWeight)
      var position = 0
      while draw >= profile.weights[position].weight {
        draw -= profile.weights[position].weight
        position += 1
      }
      run(profile.weights[position].event, at: randomNode())
    }
  }

  private func run(_ event: Event, at node: Node) {
    switch event {
    case .deliver: if inFlight.isEmpty { tick(node) } else { deliverRandomMessage() }
    case .deliverStraggler:
      if !stragglers.isEmpty { deliver(stragglers.remove(at: below(stragglers.count))) }
    case .partition: partition = chance(50) ? [] : [node.id, randomNode().id]
    case .breakLink:
      let other = randomNode()
      inFlight.removeAll { $0.from == node.id && $0.to == other.id }
      step(other, .forgetLeader)
      step(node, .unreachable(other.id))
    case .takeEffects: takeEffects(node)
    case .write: write(node)
    case .apply: apply(node)
    case .compact: compact(node)
    case .tick: tick(node)
    case .tickAll:
      now += Self.heartbeat
      for node in nodes { step(node, .tick) }
    case .leap: now += UInt64(below(Int(2 * Self.electionTimeout)))
    case .propose: propose(to: node)
    case .proposeToLeader: propose(to: pick(leadingNodes) ?? node)
    case .proposeChange: proposeChange()
    case .read, .repeatRead:
      if event == .read { serial += 1 }
      if reads[serial] == nil { reads[serial] = committed.count }
      step(node, .readIndex(context: serial))
    case .transferLeader:
      guard let target = pick(Array(node.machine.configuration.voters)) else { return }
      step(node, .transferLeader(to: target))
    case .forgetLeader: step(node, .forgetLeader)
    case .unreachable: step(node, .unreachable(randomNode().id))
    case .crash: crash(node)
    case .start: start(node.id)
    case .restart:
      crash(node)
      start(node.id)
    }
  }

  /// Proposes a new entry. Returns its index, unless the node refuses it.
  @discardableResult
  func propose(to node: Node) -> Index? {
    serial += 1
    return propose(Entry(payload: [UInt8(serial & 255), UInt8(serial >> 8 & 255)]), to: node)
  }

  private func propose(_ entry: Entry, to node: Node) -> Index? {
    guard node.isUp else { return nil }
    let index = try? node.machine.propose([entry], at: time).lowerBound
    if index == nil { count("refused") }
    settle(node)
    return index
  }

  private func proposeChange() {
    guard let leader = pick(leadingNodes) else { return }
    let transitions: [ConfigurationChange.Transition] = [
      .automatic, .automatic, .jointImplicit, .jointExplicit,
    ]
    var change = ConfigurationChange(transition: pick(transitions) ?? .automatic)
    for _ in 0..<below(4) {
      let peer = randomNode().id
      if peer == leader.id && !profile.removesLeaders { continue }
      let steps: [ConfigurationChange.Step] = [.addVoter(peer), .addLearner(peer), .remove(peer)]
      if let step = pick(steps) { change.steps.append(step) }
    }
    if propose(Entry(kind: .change, change: change), to: leader) != nil { count("change") }
  }

  // MARK: The network

  private func post(_ messages: [Message]) {
    for message in messages {
      if chance(3) { stragglers.append(message) } else { inFlight.append(message) }
    }
  }

  private func deliverRandomMessage() {
    let position = chance(profile.inOrder) ? 0 : below(inFlight.count)
    let message = chance(4) ? inFlight[position] : inFlight.remove(at: position)
    if chance(profile.loss) { report(message, isLost: true) } else { deliver(message) }
    // Only a lazy host lets its queue overflow, as it need not report the losses.
    if !profile.hasPromptHosts { inFlight.removeFirst(max(0, inFlight.count - 300)) }
  }

  func deliver(_ sent: Message) {
    let node = self[sent.to]
    let isCut = !partition.isEmpty && partition.contains(sent.from) != partition.contains(sent.to)
    report(sent, isLost: isCut || !node.isUp)
    guard node.isUp, !isCut else { return }
    guard let message = bug.before.map({ $0(sent, &node.machine) }) ?? sent else { return }
    do { try node.machine.step(.receive(message), at: time) } catch { count("refused") }
    bug.after?(message, &node.machine)
    settle(node)
  }

  private func report(_ message: Message, isLost: Bool) {
    guard profile.hasPromptHosts, case .snapshot = message.body else { return }
    step(self[message.from], .snapshotReported(message.to, failed: isLost))
  }

  // MARK: The hosts

  private func makeNode(_ id: PeerID, _ store: Store) -> Node {
    var options = Machine.Options(id: id, seed: random.next())
    options.electionTimeout = Self.electionTimeout
    options.heartbeatInterval = Self.heartbeat
    profile.adjust(&options)
    return Node(options, store, at: time)
  }

  func start(_ id: PeerID) {
    guard !self[id].isUp else { return }
    nodes[Int(id) - 1] = makeNode(id, self[id].store)
    settle(self[id])
  }

  func crash(_ node: Node) {
    if node.isUp { count("crash") }
    node.isUp = false
    node.jobs = []
    node.toApply = []
  }

  func step(_ node: Node, _ input: Input) {
    guard node.isUp else { return }
    do { try node.machine.step(input, at: time) } catch { count("refused") }
    settle(node)
  }

  func tick(_ node: Node) { if node.machine.deadline <= now { step(node, .tick) } }

  /// Checks a node after an input, and lets a prompt host do its work.
  private func settle(_ node: Node) {
    checkInvariants(node)
    while profile.hasPromptHosts, node.machine.hasEffects, violation == nil {
      takeEffects(node)
      apply(node)
    }
  }

  func takeEffects(_ node: Node) {
    guard node.isUp else { return }
    let effects = node.machine.takeEffects()
    if let reason = effects.halt { return fail("\(node.id) halts: \(reason)") }
    post(effects.messages)
    if let job = effects.append {
      node.jobs.append(job)
      if job.snapshot != nil { node.toApply = [] }
    }
    node.toApply += effects.committed
    for read in effects.reads { check(read, at: node) }
    if !profile.hasPromptHosts { checkInvariants(node) }
  }

  /// Makes the oldest job durable.
  func write(_ node: Node) {
    guard !node.jobs.isEmpty else { return }
    let job = node.jobs.removeFirst()
    node.store.write(job)
    post(job.released)
    do { try node.machine.step(.appended(job.ack), at: time) } catch {
      fail("\(node.id) refuses a finished write: \(error)")
    }
    settle(node)
  }

  func apply(_ node: Node) {
    guard !node.toApply.isEmpty else { return }
    do {
      for entry in node.toApply {
        record(entry, by: node, "applies")
        if let change = entry.change {
          let configuration = try node.machine.apply(change)
          node.store.update { $0.configuration = configuration }
        }
        if !profile.hasPromptHosts { node.store.update { $0.applied = entry.index } }
        try node.machine.step(.applied(entry.index), at: time)
      }
    } catch { fail("\(node.id) refuses an applied entry: \(error)") }
    node.toApply = []
    checkInvariants(node)
  }

  /// Drops most of the applied part of a log, so that others may need a snapshot.
  private func compact(_ node: Node) {
    guard node.isUp else { return }
    let applied = profile.hasPromptHosts ? node.machine.appliedIndex : node.store.current.applied
    let index = applied - min(applied, Index(below(3)))
    count("compaction")
    guard index >= node.store.firstIndex, let term = node.store.term(at: index) else { return }
    node.store.update { content in
      content.entries.removeFirst(Int(index - content.baseIndex))
      content.baseIndex = index
      content.baseTerm = term
      content.applied = max(content.applied, index)
    }
    checkInvariants(node)
  }
}
