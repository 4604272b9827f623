import Raft

/// A Raft group for scripted tests. Everything is done and delivered at once, except what the test
/// holds back.
struct Group {
  var nodes: [PeerID: TestNode] = [:]
  var inFlight: [Message] = []
  /// All messages ever sent, in order.
  var sent: [Message] = []
  var now: UInt64 = 0
  /// Nodes that are cut off from all others.
  var partitioned: Set<PeerID> = []
  /// Whether a message is lost.
  var drops: (Message) -> Bool = { _ in false }

  init(
    voters: [PeerID], learners: [PeerID] = [], _ adjust: (inout Machine.Options) -> Void = { _ in }
  ) {
    for id in voters + learners {
      add(id, Configuration(voters: voters, learners: learners), adjust)
    }
  }

  mutating func add(
    _ id: PeerID, _ configuration: Configuration = Configuration(), log: [Term] = [],
    hardState: HardState = HardState(), _ adjust: (inout Machine.Options) -> Void = { _ in }
  ) {
    var options = TestNode.options(id)
    adjust(&options)
    let entries = log.enumerated().map { Entry(index: Index($0 + 1), term: $1) }
    nodes[id] = TestNode(
      options, Store(configuration, entries: entries, hardState: hardState), at: now)
  }

  subscript(_ id: PeerID) -> TestNode {
    get { nodes[id]! }
    set { nodes[id] = newValue }
  }

  mutating func step(_ id: PeerID, _ input: Input) throws {
    try self[id].machine.step(input, at: Time(monotonic: now, stamp: 0))
  }

  @discardableResult
  mutating func propose(_ id: PeerID, _ text: String) throws -> Range<Index> {
    try self[id].machine.propose(
      [Entry(payload: Array(text.utf8))], at: Time(monotonic: now, stamp: 0))
  }

  @discardableResult
  mutating func propose(_ id: PeerID, _ change: ConfigurationChange) throws -> Range<Index> {
    try self[id].machine.propose(
      [Entry(kind: .change, change: change)], at: Time(monotonic: now, stamp: 0))
  }

  /// Advances the time, and gives every node its ticks.
  mutating func advanceTime(_ duration: UInt64, only id: PeerID? = nil) throws {
    for _ in 0..<duration {
      now += 1
      for node in nodes.keys.sorted() where id == nil || node == id { try step(node, .tick) }
      try runUntilIdle()
    }
  }

  /// Lets all nodes work and delivers their messages until nothing is left to do.
  mutating func runUntilIdle() throws {
    var rounds = 0
    while true {
      var isQuiet = true
      for id in nodes.keys.sorted() {
        if self[id].machine.hasEffects { enqueue(self[id].collectEffects()); isQuiet = false }
        while !self[id].jobs.isEmpty {
          enqueue(try self[id].write(at: now))
          isQuiet = false
        }
        if !self[id].toApply.isEmpty {
          try self[id].apply(at: now)
          isQuiet = false
        }
      }
      try deliver()
      if isQuiet { return }
      rounds += 1
      precondition(rounds < 10_000, "no end of messages")
    }
  }

  mutating func enqueue(_ messages: [Message]) {
    sent += messages
    inFlight += messages
  }

  mutating func deliver() throws {
    let messages = inFlight
    inFlight = []
    for message in messages {
      if partitioned.contains(message.from) || partitioned.contains(message.to) || drops(message) {
        continue
      }
      guard nodes[message.to] != nil else { continue }
      do { try step(message.to, .receive(message)) } catch Rejection.unknownPeer { continue }
    }
  }

  /// Lets a node campaign.
  mutating func elect(_ id: PeerID) throws {
    try step(id, .campaign)
    try runUntilIdle()
  }

  var leaders: [PeerID] { nodes.keys.sorted().filter { self[$0].machine.role == .leader } }

  func terms(_ id: PeerID) -> [Term] {
    let machine = self[id].machine
    return (0..<machine.lastIndex).map { machine.term(at: $0 + 1) ?? 0 }
  }
}
