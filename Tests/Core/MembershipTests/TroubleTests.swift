import Basics
import Membership
import Testing

@Suite("The rules for events about trouble")
struct TroubleTests {
  private func upgrade(_ nodes: ClosedRange<Int>, in harness: inout ClusterHarness) throws {
    for n in nodes {
      let report = EndpointRefreshed(
        node: NodeID(UInt64(n)), endpoints: endpoints(n), apiserverReady: true, version: "0.7.0")
      try harness.submit(.refreshEndpoints(report))
    }
  }

  private func upgraded() throws -> ClusterHarness {
    var harness = try ClusterHarness.controlPlane(3)
    try upgrade(1...3, in: &harness)
    return harness
  }

  private func stalled(_ harness: ClusterHarness) -> Trouble {
    Trouble(
      .init(Trouble.server, of: "n3"), node: NodeID(3), cause: "its disk hangs", since: harness.now,
      fitness: .stalled)
  }

  @Test("A log has all trouble from the moment at which every server reads it")
  func readers() throws {
    var harness = try ClusterHarness.controlPlane(3)
    let command = Command.recordTrouble(.began(stalled(harness)))
    try upgrade(1...2, in: &harness)
    #expect(!harness.cluster.recordsTrouble)
    try upgrade(3...3, in: &harness)
    #expect(harness.cluster.recordsTrouble && harness.cluster.eventFormat < 6)
    // A silent node has not told this leader what it reads.
    harness.outdated = [NodeID(3)]
    try harness.submit(command)
    #expect(harness.cluster.eventFormat == 6)
    #expect(Observation(recorded: harness.cluster)[NodeID(3)] == .stalled)
  }

  @Test("A trouble is planned during maintenance, and keeps its beginning when that ends")
  func planned() throws {
    var harness = try upgraded()
    try harness.submit(.enterMaintenance(.init(target: "n3", duration: nil)))
    let trouble = stalled(harness)
    try harness.submit(.recordTrouble(.began(trouble)))
    let first = try #require(harness.cluster.troubles[trouble.key])
    #expect(first.trouble.isPlanned)
    harness.now = harness.now + .seconds(60)
    try harness.submit(.recordTrouble(.began(stalled(harness))))
    #expect(harness.cluster.lastIndex == first.index)
    try harness.submit(.exitMaintenance("n3"))
    try harness.submit(.recordTrouble(.began(stalled(harness))))
    #expect(harness.cluster.troubles.open == [OpenTrouble(trouble, at: first.index)])
  }

  @Test(
    "Planned work excuses only the absence of its own node, and only until its deadline",
    arguments: ["maintenance", "an hour's maintenance", "stop"])
  func deadline(work: String) throws {
    var harness = try upgraded()
    harness.now = harness.now + Trouble.startTime
    func trouble(_ condition: String, of n: UInt64?) -> Trouble {
      let key = Trouble.Key(condition, of: n.map { "n\($0)" } ?? Trouble.wholeCluster)
      return Trouble(key, node: n.map { NodeID($0) }, cause: "it fails", since: harness.now)
    }
    func isPlanned(_ trouble: Trouble) throws -> Bool {
      try harness.submit(.recordTrouble(.began(trouble)))
      return try #require(harness.cluster.troubles[trouble.key]).trouble.isPlanned
    }
    let duration: Duration? = work == "an hour's maintenance" ? .seconds(3600) : nil
    let deadline = harness.now + (duration ?? Trouble.absenceLimit)
    try harness.submit(
      work == "stop"
        ? .recordTrouble(.began(trouble(Trouble.away, of: 3)))
        : .enterMaintenance(.init(target: "n3", duration: duration)))
    #expect(try isPlanned(stalled(harness)) && isPlanned(trouble("components", of: 3)))
    for other in [
      trouble("backup", of: 3), trouble("components", of: 2), trouble(Trouble.writes, of: nil),
    ] {
      #expect(try !isPlanned(other))
    }
    harness.now = deadline - .seconds(5)
    #expect(try isPlanned(stalled(harness)))
    harness.now = deadline + .seconds(5)
    #expect(try !isPlanned(stalled(harness)))
    #expect(try work != "stop" || !isPlanned(trouble(Trouble.away, of: 3)))
  }

  @Test("A thousand subjects become ten troubles and a summary, and many conditions one more")
  func many() throws {
    let harness = try upgraded()
    func limited(_ key: (Int) -> Trouble.Key) -> [Trouble] {
      let failing = (0..<1000).map { Trouble(key($0), cause: "it fails", since: harness.now) }
      return harness.cluster.troubles.limited(failing + [stalled(harness)], at: harness.now)
    }
    let subjects = limited { .init("ingress", of: "site-\($0)") }
    #expect(subjects.count == TroubleState.subjectLimit + 2)
    #expect(subjects.filter(\.isSummary).map(\.cause) == ["990 more, the first of them: it fails"])
    let conditions = limited { .init("condition-\($0)", of: "n1") }
    #expect(conditions.count == TroubleState.keyLimit + 2)
    #expect(conditions.contains(stalled(harness)))
  }

  @Test("Updates and planned work do not make a failure a summary, and are bounded by themselves")
  func otherOccurrences() throws {
    var harness = try upgraded()
    func fail(as states: Fitness...) throws -> Bool {
      var trouble = stalled(harness)
      for fitness in states {
        trouble.fitness = fitness
        try harness.submit(.recordTrouble(.began(trouble)))
      }
      let open = try #require(harness.cluster.troubles[trouble.key]).trouble
      try harness.submit(.recordTrouble(.ended(open, at: harness.now)))
      return open.isSummary
    }
    try harness.submit(.enterMaintenance(.init(target: "n3", duration: nil)))
    for _ in 0..<20 { #expect(try !fail(as: .silent)) }
    try harness.submit(.exitMaintenance("n3"))
    for _ in 0..<10 { #expect(try !fail(as: .stalled, .slow, .behind)) }
    #expect(try fail(as: .stalled))
    try harness.submit(.enterMaintenance(.init(target: "n3", duration: nil)))
    for _ in 51..<TroubleState.occurrenceLimit { #expect(try !fail(as: .silent)) }
    #expect(try fail(as: .silent))
  }

  @Test("Planned work on many workers leaves room for a worker that dies")
  func plannedSubjects() throws {
    var harness = try upgraded()
    func failing(_ n: Int) -> [Trouble] {
      let troubles = [Trouble.worker, "start-probe"].map {
        Trouble(.init($0, of: "n\(n)"), node: NodeID(UInt64(n)), cause: "off", since: harness.now)
      }
      return harness.cluster.recordable(troubles, at: harness.now)
    }
    for n in 4...20 { try harness.join(n, .worker) }
    harness.now = harness.now + Trouble.startTime * 2
    for n in 4...19 {
      try harness.submit(.enterMaintenance(.init(target: "n\(n)", duration: nil)))
      for trouble in failing(n) { try harness.submit(.recordTrouble(.began(trouble))) }
    }
    let open = harness.cluster.troubles.open.map(\.trouble)
    #expect(open.filter(\.isPlanned) == open)
    #expect(open.filter(\.isSummary).map(\.key) == [.init("start-probe", of: Trouble.many)])
    #expect(failing(20).map(\.key.subject) == ["n20", "n20"])
  }

  @Test("A node's notes end with a summary, until the hour is over")
  func notes() throws {
    var harness = try upgraded()
    let before = harness.log.count
    for _ in 0..<59 {
      harness.now = harness.now + .seconds(60)
      let note = Trouble(.init(Trouble.crashed, of: "n1"), cause: "it crashed", since: harness.now)
      try harness.submit(.recordTrouble(.ended(note, at: harness.now)))
    }
    let marks = harness.log[before...].map { recorded in
      if case .trouble(let event) = recorded.envelope.event {
        event.trouble.isSummary
      } else {
        false
      }
    }
    #expect(marks == Array(repeating: false, count: TroubleState.repeatLimit) + [true])
    #expect(harness.cluster.troubles.open.isEmpty)
  }
}
