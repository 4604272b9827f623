import Basics
import Membership
import Raft
import Replication
import Simulator

/// A test bench for replicas: tests control every frame, disk transaction and nanosecond.
final class TestBench {
  struct SentFrame {
    var from: NodeID
    var to: NodeID
    var frame: Frame
  }

  let ids: [NodeID]
  let secret = TestBench.digest(1)
  private(set) var disks: [SimulatedDisk] = []
  var replicas: [Replica] = []
  var now = Instant.zero + .seconds(1)
  /// Each node's wall clock, in milliseconds.
  var wallClocks: [Int64]
  var frames: [SentFrame] = []
  var jobs: [[AppendJob]]
  var answers: [Caller: RequestOutcome] = [:]
  var reads: [Caller: Bool] = [:]
  var events: [[RecordedEvent]]
  private(set) var halted: [String?]
  private(set) var greetings: [PeerGreeting]
  /// The peer records that each node last wanted to store.
  var peerRecords: [[PeerRecord]]
  /// Whether each node has fetched everything again that it had lost.
  private(set) var hasRefetched: [Bool]
  /// The boot number under which peers know a node that has done so.
  private(set) var knownBoots: [UInt64]
  private var drawn: UInt64 = 0

  static let start: Int64 = 1_767_225_600_000

  static func digest(_ number: UInt8) -> Digest {
    guard let digest = Digest(bytes: [UInt8](repeating: number, count: 32)) else {
      preconditionFailure("32 bytes are a digest")
    }
    return digest
  }

  static func record(_ number: Int, _ role: NodeRole = .controlPlane) -> NodeRecord {
    func address(_ port: UInt16) -> Address {
      guard let address = Address(host: .ipv4(0x7f00_0000 | UInt32(number)), port: port) else {
        preconditionFailure("\(port) is a port")
      }
      return address
    }
    return NodeRecord(
      id: NodeID(UInt64(number)), name: "n\(number)", role: role,
      endpoints: Endpoints(
        cluster: address(25_000), datastore: role == .worker ? nil : address(19_001),
        apiserver: role == .worker ? nil : address(16_443)), key: digest(UInt8(number)),
      failureDomain: "a", version: "1")
  }

  /// Creates this many nodes; the first one leads. Three of them are all voters. No frame is in
  /// flight, and there is an invitation for any number of nodes.
  init(_ count: Int = 1) {
    ids = (1...count).map { NodeID(UInt64($0)) }
    wallClocks = [Int64](repeating: Self.start, count: count)
    jobs = [[AppendJob]](repeating: [], count: count)
    events = [[RecordedEvent]](repeating: [], count: count)
    halted = [String?](repeating: nil, count: count)
    greetings = (0..<count).map { PeerGreeting(boot: 1, nonce: UInt64($0 + 1) << 8 | 1) }
    peerRecords = [[PeerRecord]](repeating: [], count: count)
    hasRefetched = [Bool](repeating: false, count: count)
    knownBoots = [UInt64](repeating: 0, count: count)
    for position in 0..<count {
      let disk = SimulatedDisk()
      if position == 0 {
        disk.form(ClusterID(1), Self.record(1), at: Timestamp(milliseconds: Self.start))
      }
      disks.append(disk)
      replicas.append(makeReplica(position, boot: 1))
    }
    give(0, .campaign)
    settle()
    ask(0, .issueToken(token(1, uses: 0)))
    settle()
    for position in 1..<max(1, count) {
      ask(0, .join(.init(node: Self.record(position + 1), secret: secret)))
      settle()
      for _ in 0..<8 { advance(.milliseconds(200)) }
    }
  }

  private func makeReplica(
    _ position: Int, boot: UInt64, lostUpTo: UInt64? = nil
  ) -> Replica {
    let id = ids[position]
    var raft = Machine.Options(id: id.rawValue, seed: id.rawValue << 32 | boot)
    raft.electionTimeout = 1_000_000_000 * UInt64(position + 1)
    let cluster = (try? disks[position].fold()) ?? Cluster()
    var options = Replica.Options(node: id, name: id.description, raft: raft)
    options.greeting = greetings[position]
    options.acknowledgedBeforeLoss = lostUpTo
    return Replica(
      options: options, cluster: cluster, hardState: disks[position].syncedState,
      log: disks[position], peerRecords: peerRecords[position], at: clock(position))
  }

  /// Crashes and restarts a node. What was not synced is lost.
  func restart(_ position: Int, boot: UInt64 = 2, lostUpTo: UInt64? = nil) {
    jobs[position] = []
    hasRefetched[position] = false
    greetings[position] = PeerGreeting(boot: boot, nonce: UInt64(position + 1) << 8 | boot)
    replicas[position] = makeReplica(position, boot: boot, lostUpTo: lostUpTo)
  }

  /// Opens a link between two nodes, which exchange their greetings.
  func link(_ a: Int, _ b: Int) {
    give(a, .greeted(ids[b], greetings[b]))
    give(b, .greeted(ids[a], greetings[a]))
  }

  func clock(_ position: Int) -> ClockReading {
    ClockReading(monotonic: now, wall: Timestamp(milliseconds: wallClocks[position]))
  }

  // MARK: Steps

  func give(_ position: Int, _ input: ReplicaInput) {
    replicas[position].step(input, at: clock(position))
    collectEffects(position)
  }

  func collectEffects(_ position: Int) {
    let effects = replicas[position].takeEffects()
    frames += effects.frames.map { SentFrame(from: ids[position], to: $0.to, frame: $0.frame) }
    jobs[position] += effects.appends
    events[position] += effects.events
    for answer in effects.answers { answers[answer.caller] = answer.outcome }
    for read in effects.reads { reads[read.caller] = read.confirmed }
    halted[position] = halted[position] ?? effects.halt
    if let memory = effects.peerRecords { peerRecords[position] = memory }
    if effects.hasRefetched {
      hasRefetched[position] = true
      knownBoots[position] = effects.knownBoot
    }
  }

  /// Completes all append jobs of a node.
  func sync(_ position: Int) {
    let done = jobs[position]
    jobs[position] = []
    for job in done {
      _ = disks[position].write(job)
      frames += job.released.map {
        SentFrame(from: ids[position], to: NodeID($0.to), frame: .raft($0))
      }
      give(position, .appended(job.ack))
    }
  }

  /// Delivers the frames between these nodes; others stay in flight.
  func deliver(among positions: Set<Int>) {
    let all = frames
    frames = []
    for sent in all {
      guard let from = ids.firstIndex(of: sent.from), let to = ids.firstIndex(of: sent.to),
        positions.contains(from), positions.contains(to)
      else {
        frames.append(sent)
        continue
      }
      give(to, .frame(from: sent.from, sent.frame))
    }
  }

  /// Delivers frames and completes jobs among these nodes, or all, until nothing is left to do.
  func settle(among named: Set<Int>? = nil) {
    let positions = named ?? Set(ids.indices)
    for _ in 0..<200 {
      deliver(among: positions)
      for position in positions.sorted() { sync(position) }
      let isQuiet = frames.allSatisfy { sent in
        !positions.contains { ids[$0] == sent.from } || !positions.contains { ids[$0] == sent.to }
      }
      if isQuiet, positions.allSatisfy({ jobs[$0].isEmpty }) { return }
    }
  }

  /// Lets time pass for these nodes, or all, and runs them until they settle.
  func advance(_ span: Duration, among named: Set<Int>? = nil) {
    now += span
    for position in wallClocks.indices { wallClocks[position] += span.wholeMilliseconds }
    for position in (named ?? Set(ids.indices)).sorted() { give(position, .tick) }
    settle(among: named)
  }

  // MARK: Requests

  func drawID() -> CommandID {
    drawn += 1
    return CommandID(
      at: Timestamp(milliseconds: Self.start + Int64(drawn)), random: (0, drawn))
  }

  /// Sends a request to a node. Returns its caller.
  @discardableResult
  func ask(
    _ position: Int, _ command: Command, id: CommandID? = nil, wait: Duration = .seconds(5),
    reason: String = ""
  ) -> Caller {
    drawn += 1
    let caller = drawn
    let request = Request(id: id ?? drawID(), command: command, actor: "test", reason: reason)
    give(position, .request(caller, request, deadline: now + wait))
    return caller
  }

  /// Sends several requests to a node, which decides them in one batch.
  func askAtOnce(_ position: Int, _ commands: [Command]) -> [Caller] {
    let callers = commands.map { command -> Caller in
      let request = Request(id: drawID(), command: command, actor: "test")
      drawn += 1
      replicas[position].step(
        .request(drawn, request, deadline: now + .seconds(5)), at: clock(position))
      return drawn
    }
    collectEffects(position)
    return callers
  }

  func token(_ number: UInt8, uses: UInt32) -> TokenIssued {
    TokenIssued(
      id: TokenID(UInt64(number)),
      secrets: [.init(hash: Self.digest(number), roles: [.controlPlane, .worker])], uses: uses,
      expires: nil)
  }

  func join(_ number: Int, with secret: UInt8 = 1) -> Command {
    .join(.init(node: Self.record(number, .worker), secret: Self.digest(secret)))
  }

  func refusalCode(_ caller: Caller) -> String? {
    if case .refused(let code, _, _)? = answers[caller] { code } else { nil }
  }

  func abstains(_ position: Int) -> Bool { replicas[position].raft.abstains }

  func isCommitted(_ caller: Caller) -> Bool {
    if case .committed? = answers[caller] { true } else { false }
  }

  /// Returns how many events of a type a node has applied.
  func count(_ type: EventType, at position: Int = 0) -> Int {
    events[position].count { $0.envelope.event.type == type }
  }
}
