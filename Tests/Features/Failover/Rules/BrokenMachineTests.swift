import Basics
import FakeKubernetes
import Fakes
import Membership
import Platform
import Projections
import Testing

@testable import Rules

@Suite("A machine whose disk is dead, and whose kernel answers") struct BrokenMachineTests {
  /// What the leader knows of n2.
  enum Evidence: CaseIterable {
    case none, deadDisk, agentGone, unready, agentGoneAndUnready, stopped, booting
  }

  private static let down = "record that n2 is down"
  private static let back = "record that n2 is back"
  private static let hook = "switch n2 off"

  private let bench: ControllerBench
  private let n2 = NodeID(2)

  init() throws {
    bench = try .withDatabase(FailoverController())
    for name in ["a", "b"] { try bench.annotate(name, "restore-after", "30s") }
    try bench.addPod("web", of: "ReplicaSet")
    var outcome = RoundOutcome(after: 10, time: bench.clock.wall)
    outcome.saved = ["pvc-a", "pvc-b"].map { SavedData($0, at: outcome.time) }
    try bench.host.record(.volume(.backupEnded(outcome)))
  }

  /// Returns what a leader plans at first, and some time later.
  private func actions(given evidence: Evidence, until end: Int = 70, isSilent: Bool = false) throws
    -> [String]
  {
    let hasAgent = ![.agentGone, .agentGoneAndUnready, .stopped, .booting].contains(evidence)
    try bench.api.edit(Node.self, "n2") {
      let isReady = ![.unready, .agentGoneAndUnready, .stopped, .booting].contains(evidence)
      $0.status.conditions.setReady(isReady ? "True" : "Unknown", reason: "", at: "")
    }
    var objects = try bench.objects()
    for query in [Pod.on(node: "n2"), Pod.on(node: "n2").anew(for: 7)] {
      objects[query] = objects[ObjectQuery<Pod>(namespace: "shop")]
    }
    var controller = FailoverController()
    return [10, end].flatMap { seconds in
      let now = Instant.zero + .seconds(seconds)
      var signs = LastContacts(at: .zero)
      signs.hear(n2, at: hasAgent ? now : .zero)
      if !isSilent { signs.note(n2, at: now) }
      signs.vanished = evidence == .booting ? [n2] : []
      signs.deadDisks = evidence == .deadDisk ? [n2] : []
      signs.stoppedAgents = evidence == .stopped ? ["n2"] : []
      let situation = Situation(
        cluster: bench.host.cluster(), objects: objects, isLeading: true, signs: signs, now: now,
        wallTime: bench.clock.wall + .seconds(seconds))
      var pass = ControllerPass(situation, replies: [:], attempts: [:])
      controller.plan(&pass)
      return pass.changes.map(\.action)
    }
  }

  @Test("is down, and switched off, only on evidence", arguments: Evidence.allCases)
  func death(_ evidence: Evidence) throws {
    let isBroken = [.deadDisk, .agentGoneAndUnready].contains(evidence)
    #expect(try actions(given: evidence).contains(Self.down) == isBroken)
    try bench.host.record(.failover(.down(n2, since: bench.clock.wall)))
    let planned = try actions(given: evidence)
    #expect(planned.contains(Self.hook) == isBroken && planned.contains(Self.back) != isBroken)
  }

  @Test("is left alone if no restore could follow", arguments: Evidence.allCases)
  func noConsent(_ evidence: Evidence) throws {
    try bench.annotate("b", "restore-after", nil)
    #expect(try actions(given: evidence) == [])
  }

  @Test(
    "has the time of its most patient claim to boot, but ten minutes at most",
    arguments: ["5m": 300, "30d": 600], [true, false])
  func slowBoot(_ patience: (key: String, value: Int), isHastyAPod: Bool) throws {
    for name in ["a", "b"] { try bench.annotate(name, "restore-after", patience.key) }
    if isHastyAPod {
      try bench.addPod("queue", of: "StatefulSet")
    } else {
      try bench.addVolume("c")
      try bench.addUser("queue", of: "c")
      try bench.annotate("c", "restore-after", "0s")
      var outcome = RoundOutcome(after: 11, time: bench.clock.wall)
      outcome.saved = [SavedData("pvc-c", at: outcome.time)]
      try bench.host.record(.volume(.backupEnded(outcome)))
    }
    try bench.host.record(.failover(.down(n2, since: bench.clock.wall)))
    for (seconds, isCut) in [(patience.value - 10, false), (patience.value + 10, true)] {
      let planned = try actions(given: .booting, until: seconds, isSilent: true)
      #expect(planned.contains(Self.hook) == isCut)
    }
  }

  @Test("has five minutes to boot if one of its volumes asks for no restore")
  func unannotatedVolume() throws {
    try bench.addVolume("c")
    try bench.addUser("other", of: "c")
    try bench.host.record(.failover(.down(n2, since: bench.clock.wall)))
    for (seconds, isCut) in [(290, false), (310, true)] {
      let planned = try actions(given: .booting, until: seconds, isSilent: true)
      #expect(planned.contains(Self.hook) == isCut)
    }
  }

  @Test("keeps its other pods until it is fenced, and loses none by force")
  func otherPods() throws {
    try bench.host.record(.failover(.down(n2, since: bench.clock.wall)))
    #expect(try actions(given: .deadDisk) == [Self.hook])
    try bench.host.record(.failover(.fenced(n2, outage: 7)))
    #expect(try Set(actions(given: .deadDisk)) == ["fence the Node n2"])
  }
}
