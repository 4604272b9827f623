// A reader that skips events gets the answers of one that folds them all.

import Basics
import EventLog
import Membership
import Projections
import Raft
import Replay
import Replication
import Synchronization
import TestSupport
import Testing

/// Counts the entries that are read.
private final class CountingSource: HistorySource {
  let base: MemorySource
  let count = Atomic(0)

  init(_ base: MemorySource) { self.base = base }

  var name: String { base.name }
  var cluster: ClusterID { base.cluster }
  var node: NodeID { base.node }
  var firstIndex: UInt64 { 1 }
  var lastIndex: UInt64 { base.lastIndex }
  var redaction: String? { nil }
  var baseTerm: UInt64 { 0 }

  func forEach(
    from first: UInt64, through last: UInt64, _ body: (Entry, ChainHash) throws -> Bool
  ) throws {
    try base.forEach(from: first, through: last) { entry, hash in
      count.add(1, ordering: .relaxed)
      return try body(entry, hash)
    }
  }

  func chainHash(at index: UInt64) throws -> ChainHash? { try base.chainHash(at: index) }
  func newestState() throws -> Cluster? { try base.newestState() }

  func storedStateIndex(atOrBefore index: UInt64) throws -> UInt64? {
    try base.storedStateIndex(atOrBefore: index)
  }

  func checkpoint(atOrBefore index: UInt64) throws -> Cluster? {
    try base.checkpoint(atOrBefore: index)
  }
}

extension Night {
  /// Returns the log with a state after each so many events.
  fileprivate func source(spacing: UInt64) -> MemorySource {
    var source = source
    source.stored = source.stored.filter { $0.key.isMultiple(of: spacing) }
    return source
  }

  fileprivate mutating func report(of n: Int, at second: Int) {
    let report = EndpointRefreshed(
      node: NodeID(UInt64(n)), endpoints: record(n).endpoints, apiserverReady: true,
      version: Trouble.firstRelease)
    append(.endpointRefreshed(report), at: second)
  }

  /// Returns a log with short troubles, and some that last for most of it.
  fileprivate static func random(_ random: inout SplitMix64) throws -> Night {
    var night = try Night()
    if Bool.random(using: &random) {
      for n in 5...6 { try night.log.join(n) }
    }
    if Bool.random(using: &random) {
      night.log.now = night.time(0)
      try night.log.request(.leave(NodeID(4)), actor: "root@n4")
      try night.log.join(7, .worker, named: "n4")
    }
    var second = 100
    var lasting: Set<Trouble.Key> = []
    for step in 0..<70 {
      second += [1, 15, 45, 400, 4000][Int.random(in: 0..<5, using: &random)]
      let open = night.log.cluster.troubles.open.map(\.trouble.key)
      if step < 6 { lasting = Set(open.prefix(2)) }
      let ending = open.filter {
        !lasting.contains($0) || Int.random(in: 0..<40, using: &random) == 0
      }
      if let key = ending.randomElement(using: &random), Int.random(in: 0..<5, using: &random) > 0 {
        try night.end(key.condition, of: key.subject, at: second)
      } else {
        try night.act(Int.random(in: 0..<(step < 6 ? 5 : 16), using: &random), &random, at: second)
      }
    }
    return night
  }

  private mutating func act(_ kind: Int, _ random: inout SplitMix64, at second: Int) throws {
    let n = Int.random(in: 2...3, using: &random)
    let node = NodeID(UInt64(n))
    log.now = max(log.now, time(second))
    // An update of an open trouble keeps its beginning.
    let open = log.cluster.troubles
    let origin = start.seconds
    func since(_ condition: String, _ n: Int) -> Int {
      guard let known = open[Trouble.Key(condition, of: "n\(n)")] else { return second }
      return Int(known.trouble.since.seconds - origin)
    }
    switch kind {
    case 0: lose(n, since: since(Trouble.server, n), planned: Bool.random(using: &random))
    case 1: lose(4, since: since(Trouble.worker, 4))
    case 2:
      weaken(n, Bool.random(using: &random) ? .slow : .behind, since: since(Trouble.server, n))
    case 3, 4:
      let conditions = ["backup", "backup-age", "fence", "notify"]
      let condition = conditions[Int.random(in: conditions.indices, using: &random)]
      alert(condition, of: "n\(n)", "n\(n + 1) fails", since: since(condition, n))
    case 5:
      elect(at: second, [(1, Trouble.noLeader, second - 20), (n, Trouble.crashed, second - 30)])
    case 6:
      elect(
        at: second,
        [(n, Bool.random(using: &random) ? Trouble.stopped : Trouble.clockSetBack, second - 900)])
    case 7:
      let isSuspected = log.cluster.node(node)?.isSuspected == true
      append(
        isSuspected ? .nodeRecovered(.init(node: node)) : .nodeSuspected(.init(node: node)),
        at: second)
    case 8, 10:
      guard let standby = log.cluster.nodes(.standby).first?.id,
        let voter = log.cluster.voters.filter({ $0 != NodeID(1) }).randomElement(using: &random)
      else { return }
      let roles: [RoleAssigned.Assignment] = [
        .init(node: voter, role: .standby), .init(node: standby, role: .voter),
      ]
      let swap = RoleAssigned(
        assignments: roles.sorted { $0.node < $1.node }, cause: .replaced, joint: true)
      append(.roleAssigned(swap), at: second)
      try log.request(.settle, actor: "n1")
    case 9 where second.isMultiple(of: 4) && log.cluster.node(named: "n4") != nil:
      try log.request(.removeNode(.init(target: "n4", force: true)), reason: "burnt")
    default: for later in 0..<3 { report(of: n, at: second + later) }
    }
  }
}

@Suite struct SkippingTests {
  private static let seeds = UInt64(1)...Search.size(short: 12, full: 40)

  @Test("Incidents are those of a whole fold, wherever states are stored", arguments: seeds)
  func incidents(seed: UInt64) throws {
    var random = SplitMix64(seed: seed)
    let night = try Night.random(&random)
    let all = try IncidentReader(night.log.history, after: 0).incidents
    let history = EventHistory(night.source(spacing: .random(in: 1...6, using: &random)))
    for index in stride(from: history.head, to: 20, by: -9) {
      let found = try IncidentReader(history, after: index).incidents
      #expect(found == all.filter { $0.endIndex ?? .max > index }, "after \(index)")
    }
    let whole = night.log.history
    for incident in all.prefix(4) {
      #expect(try history.incident(at: incident.id) == whole.incident(at: incident.id))
    }
  }

  @Test("An old alert, or a dead worker, costs nothing of a time without other trouble")
  func quietTime() throws {
    var night = try Night()
    night.alert("backup", "the target is full", since: 0)
    night.lose(4, since: 100)
    for minute in 10..<1000 { night.report(of: 2, at: 60 * minute) }
    let source = CountingSource(night.source(spacing: 20))
    #expect(try EventHistory(source).incidents(from: night.time(60 * 990)).count == 2)
    let count = source.count.load(ordering: .relaxed)
    #expect(count < 300)
  }

  @Test("Other trouble since an old one is not folded", arguments: [false, true])
  func troubledTime(hasDeadVoter: Bool) throws {
    var night = try Night()
    night.alert("backup", "the target is full", since: 0)
    if hasDeadVoter { night.lose(3, since: 100) }
    for hour in 1...40 {
      night.report(of: 2, at: 3600 * hour)
      night.lose(4, since: 3600 * hour)
      try night.regain(4, at: 3600 * hour + 60)
    }
    // A fold would find that this event contradicts the earlier ones.
    var source = night.source(spacing: 10)
    let place = source.entries.count - 90
    var envelope = try EventHistory.event(source.entries[place]).envelope
    envelope.event = .nodeRecovered(NodeRecovered(node: NodeID(2)))
    source.entries[place].payload = envelope.encoded()
    let from = night.time(3600 * 39)
    #expect(
      try EventHistory(source).incidents(from: from) == night.log.history.incidents(from: from))
    #expect(throws: HistoryError.self) { try EventHistory(source).incidents() }
  }

  @Test("A filter finds the same lines with stored states as without", arguments: 1...2)
  func filters(seed: UInt64) throws {
    var random = SplitMix64(seed: seed)
    let night = try Night.random(&random)
    let history = EventHistory(night.source(spacing: 25))
    let filters =
      ["n1", "n4", NodeID(3).description].map { EventFilter(node: $0) } + [
        EventFilter(types: [.leaderElected, .nodeJoined]),
        EventFilter(from: 30, types: [.troubleEnded], node: "n2"),
      ]
    for filter in filters {
      let all = try night.log.history.lines(filter).map(\.document)
      #expect(try history.lines(filter).map(\.document) == all)
      #expect(try history.lines(filter, limit: 2).map(\.document) == all.suffix(2))
      #expect(
        try history.lines(filter, limit: 2, newest: false).map(\.document) == Array(all.prefix(2)))
    }
  }

  @Test("The facts that are built for one path are those that all facts have there")
  func facts() throws {
    let state = try HistoryBuilder.sample().cluster
    let all = Facts(state)
    let paths = all.all.flatMap { fact in
      fact.path.indices.filter { fact.path[$0] == "." }.map { String(fact.path[..<$0]) } + [
        fact.path
      ]
    }
    for path in Set(paths + ["nodes.n", "tokens.x", "node", "."]) {
      #expect(Facts(state, under: path).all == all.under(path), "\(path)")
    }
  }
}
