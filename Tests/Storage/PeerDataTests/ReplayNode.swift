import Raft

/// One node in a recorded scenario: the core, its log, and the pending work of its storage.
struct ReplayNode {
  var machine: Machine
  let log: any ReplayLog
  let isAsynchronous: Bool
  var appendWork: [AppendJob] = []
  var applyWork: [[Entry]] = []
  /// The ticks so far. A tick is one unit of the core's time.
  private(set) var ticks: UInt64 = 0
  private var shownLeader: PeerID?
  private var shownRole = Role.follower
  private var shownState: HardState

  init(_ options: Machine.Options, _ start: Snapshot?, log: any ReplayLog) {
    self.log = log
    isAsynchronous = options.asyncStorageWrites
    machine = Machine(
      options: options, configuration: start?.configuration ?? Configuration(),
      hardState: HardState(), applied: start?.index ?? 0, log: log, payload: { _, _, _, _ in [] },
      at: Time(monotonic: 0, stamp: 0))
    shownState = HardState()
  }

  private var now: Time { Time(monotonic: ticks, stamp: 0) }

  mutating func step(_ input: Input) throws(Rejection) { try machine.step(input, at: now) }

  mutating func tick(_ count: UInt64) throws(Rejection) {
    for _ in 0..<count {
      ticks += 1
      try step(.tick)
    }
  }

  /// Proposes as etcd-io/raft does, which replaces a configuration change that is not possible now
  /// by an empty entry.
  mutating func propose(_ entry: Entry) throws(Rejection) {
    try replacingRefusedChange(entry) { (node, entry) throws(Rejection) in
      try node.machine.propose([entry], at: node.now)
    }
  }

  /// Handles a message from another node.
  mutating func receive(_ message: Message) throws(Rejection) {
    switch message.body {
    case .propose(let entries):
      for entry in entries {
        try replacingRefusedChange(entry) { (node, entry) throws(Rejection) in
          var message = message
          message.body = .propose([entry])
          try node.step(.receive(message))
        }
      }
    case .transferLeader:
      // In etcd-io/raft, an impossible transfer is no error.
      try? step(.receive(message))
    default:
      try step(.receive(message))
    }
  }

  private mutating func replacingRefusedChange(
    _ entry: Entry, _ body: (inout ReplayNode, Entry) throws(Rejection) -> Void
  ) throws(Rejection) {
    do {
      try body(&self, entry)
    } catch {
      switch error {
      case .changeInFlight, .alreadyJoint, .notJoint, .invalidChange: try body(&self, Entry())
      default: throw error
      }
    }
  }

  // MARK: Processing

  /// The leader and this node's role; nil if they were shown already.
  private var newSoftState: String? {
    guard machine.leader != shownLeader || machine.role != shownRole else { return nil }
    return "Lead:\(machine.leader ?? 0) State:\(Renderer.state(machine.role))\n"
  }

  var hasReady: Bool { newSoftState != nil || machine.hasEffects }

  /// Processes the core's effects. Returns their output, and the messages that may leave now.
  mutating func processReady() throws(Rejection) -> (text: String, messages: [QueuedMessage]) {
    let leaderChange = newSoftState
    let effects = machine.takeEffects()
    if let reason = effects.halt { return ("halted: \(reason)\n", []) }
    (shownLeader, shownRole) = (machine.leader, machine.role)
    var messages = effects.messages.map(QueuedMessage.init)
    var text = leaderChange ?? ""
    if let state = effects.append?.hardState { text += "HardState \(Renderer.hardState(state))\n" }
    if let entries = effects.append?.entries, !entries.isEmpty {
      text += "Entries:\n" + Renderer.entries(entries)
    }
    if let snapshot = effects.append?.snapshot {
      text += "Snapshot \(Renderer.snapshot(snapshot))\n"
    }
    if !effects.committed.isEmpty {
      text += "CommittedEntries:\n" + Renderer.entries(effects.committed)
    }
    if !isAsynchronous { messages += effects.append?.released.map(QueuedMessage.init) ?? [] }
    var lines = messages.map { Renderer.queuedMessage($0) }
    if isAsynchronous { lines += queueWork(effects) }
    if !lines.isEmpty { text += "Messages:\n" + lines.map { $0 + "\n" }.joined() }
    text = text.isEmpty ? "<empty Ready>" : "Ready MustSync=\(mustSync(effects)):\n" + text
    if !isAsynchronous { try doWork(effects) }
    return (text, messages)
  }

  /// Returns whether etcd-io/raft reports a sync. A snapshot alone does not count there.
  private mutating func mustSync(_ effects: Effects) -> Bool {
    guard let job = effects.append else { return false }
    let state = job.hardState ?? shownState
    defer { shownState = state }
    return !job.entries.isEmpty || state.term != shownState.term || state.vote != shownState.vote
  }

  private mutating func queueWork(_ effects: Effects) -> [String] {
    var lines: [String] = []
    if let job = effects.append {
      appendWork.append(job)
      lines.append(Renderer.appendWork(job, of: machine.id, withReplies: true))
    }
    if !effects.committed.isEmpty {
      applyWork.append(effects.committed)
      lines.append(Renderer.applyWork(effects.committed, of: machine.id, withReplies: true))
    }
    return lines
  }

  /// Stores, applies, and then acknowledges both.
  private mutating func doWork(_ effects: Effects) throws(Rejection) {
    if let job = effects.append { log.store(job) }
    try apply(effects.committed)
    if let job = effects.append { try step(.appended(job.ack)) }
    if let last = effects.committed.last { try step(.applied(last.index)) }
  }

  private mutating func apply(_ entries: [Entry]) throws(Rejection) {
    for entry in entries {
      var configuration: Configuration?
      if let change = entry.change { configuration = try machine.apply(change) }
      log.states.record(entry, configuration)
    }
  }

  mutating func processAppendWork() -> (text: String, messages: [QueuedMessage]) {
    if appendWork.isEmpty { return ("no append work to perform", []) }
    let job = appendWork.removeFirst()
    log.store(job)
    let messages = QueuedMessage.replies(of: job, to: machine.id)
    let work = Renderer.appendWork(job, of: machine.id, withReplies: false)
    return (processed(work, messages), messages)
  }

  mutating func processApplyWork() throws(Rejection) -> (text: String, messages: [QueuedMessage]) {
    if applyWork.isEmpty { return ("no apply work to perform", []) }
    let entries = applyWork.removeFirst()
    try apply(entries)
    let messages = [QueuedMessage(to: machine.id, .applied(entries))]
    let work = Renderer.applyWork(entries, of: machine.id, withReplies: false)
    return (processed(work, messages), messages)
  }

  private func processed(_ work: String, _ messages: [QueuedMessage]) -> String {
    "Processing:\n" + work + "\nResponses:\n"
      + messages.map { Renderer.queuedMessage($0) + "\n" }.joined()
  }

  /// Delivers a message. Returns the output if it is rejected.
  mutating func deliver(_ message: QueuedMessage) -> String? {
    do throws(Rejection) {
      switch message.content {
      case .message(let message):
        try receive(message)
      case .appended(let piece, _):
        if !piece.toSelf.isEmpty, !machine.configuration.contains(machine.id) {
          throw .unknownPeer(machine.id)
        }
        try step(.appended(piece))
      case .applied(let entries):
        try step(.applied(entries.last?.index ?? 0))
      }
      return nil
    } catch {
      if case .unknownPeer = error { return "raft: cannot step as peer not found" }
      return "raft proposal dropped"
    }
  }
}
