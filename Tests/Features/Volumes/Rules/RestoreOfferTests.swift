import Basics
import FakeKubernetes
import Fakes
import Membership
import Platform
import Projections
import Testing

@testable import Rules

@Suite("An automatic restore that is under way") struct RestoreOfferTests {
  private static let withdrawal = "record the withdrawal for shop/a"

  private let bench: ControllerBench

  /// n2 has the claims a and b, and is fenced. Their next pod has no node.
  init() throws {
    bench = try .withDatabase(TransferController())
    bench.host.state.members[0] = FakeHost.member(1, release: "0.8.0")
    for name in ["a", "b"] {
      try bench.annotate(name, "restore-after", "0s")
      try bench.api.edit(PersistentVolume.self, "pvc-" + name) { $0.status.phase = "Bound" }
    }
    try bench.api.edit(Pod.self, "shop/db") { $0.spec.nodeName = "" }
    var outcome = RoundOutcome(after: 10, time: bench.clock.wall)
    outcome.saved = ["pvc-a", "pvc-b"].map { SavedData($0, at: outcome.time) }
    try bench.host.record(.volume(.backupEnded(outcome)))
    try bench.host.record(.failover(.down(NodeID(2), since: bench.clock.wall)))
    try bench.host.record(.failover(.fenced(NodeID(2), outage: 7)))
  }

  private var state: VolumeState { bench.host.state.setup.volumes }

  private func restore() throws -> AutomaticRestore {
    let all = try bench.objects().automaticRestores(in: bench.host.cluster(), at: bench.clock.wall)
    return try #require(all.first)
  }

  /// Records the transfers to a node, whose id their group has.
  private func begin(on node: UInt64) throws {
    for name in ["a", "b"] {
      var transfer = VolumeTransfer(
        volume: "pvc-" + name, claim: "shop/" + name, from: "n2", to: NodeID(node),
        origin: .backup(snapshot: "1"))
      transfer.group = TransferGroup(id: node, size: 2)
      transfer.outage = 7
      try bench.host.record(.volume(.moving(transfer)))
    }
  }

  @Test("goes on with the next node after a failure, by the log alone")
  func nodesInTurn() throws {
    #expect(try restore().nextTargets == ["n1", "n3"] && restore().failure == nil)
    for (node, next) in [(1, ["n3", "n1"]), (3, ["n1", "n3"])] as [(UInt64, [String])] {
      try begin(on: node)
      for transfer in state.transfers.values {
        let end = state.end(of: transfer, in: bench.host.cluster(), problem: "no room")
        try bench.host.record(.volume(end))
      }
      #expect(try restore().step == .restore && restore().nextTargets == next)
      #expect(try restore().failure == "the restore on n\(node) is given up: no room")
    }
  }

  @Test(
    "leaves a node that the scheduler refuses for a minute, unless it is the last",
    arguments: [1, 3] as [UInt64])
  func refusal(by node: UInt64) throws {
    try bench.api.edit(Pod.self, "shop/db") {
      $0.status.conditions = [ObjectCondition(type: "PodScheduled", status: "False")]
      $0.status.conditions[0].reason = "Unschedulable"
    }
    try begin(on: node)
    try bench.host.record(
      .volume(.advanced(TransferStep(group: node, from: .installing, to: .installing))))
    var controller = TransferController()
    for seconds in [0, 59, 60] {
      let situation = Situation(
        cluster: bench.host.cluster(), objects: try bench.objects(), isLeading: true,
        signs: LastContacts(at: .zero), now: .zero + .seconds(seconds), wallTime: bench.clock.wall)
      var pass = ControllerPass(situation, replies: [:], attempts: [:])
      controller.plan(&pass)
      let isTold = pass.alerts.contains { $0.text.contains("does not place shop/db") }
      #expect(pass.changes.map(\.action) == (seconds == 60 && node == 1 ? [Self.withdrawal] : []))
      #expect(isTold == (seconds == 60 && node == 3))
    }
  }

  @Test("is taken back only once a label that is on its way can no longer reach the Node")
  func lateLabel() async throws {
    try begin(on: 3)
    var step = TransferStep(group: 3, from: .installing, to: .installing)
    try bench.host.record(.volume(.advanced(step)))
    step.problem = "n2 has come back"
    try bench.host.record(.volume(.advanced(step)))
    try bench.api.put(Node(named: "n3"))
    let before = try #require(bench.api[Node.self, "n3"]).metadata.resourceVersion
    bench.start()
    try await bench.settle()
    #expect(state.placements["pvc-a"]?.value.node == "n2")
    #expect(try #require(bench.api[Node.self, "n3"]).metadata.resourceVersion != before)
  }

  @Test("is made final by a Job on the restored data, but not by one that finished there earlier")
  func finishedJob() async throws {
    func finishJob() throws {
      var pod = Pod(named: "dump", in: "shop")
      pod.metadata.creationTimestamp = (bench.clock.wall + .seconds(5)).rfc3339
      pod.spec.mount(claim: "a")
      pod.spec.nodeName = "n3"
      pod.status.phase = "Succeeded"
      try bench.api.put(pod)
    }
    try finishJob()
    try begin(on: 3)
    bench.start()
    try await bench.wait(for: "the old pod's deletion") {
      bench.isEnding("dump") || bench.api[Pod.self, "shop/dump"] == nil
    }
    if bench.isEnding("dump") { bench.api.remove(Pod.self, "shop/dump") }
    try await bench.settle()
    #expect(state.offeringNode(of: "pvc-a") == NodeID(3) && state.placements.isEmpty)
    try finishJob()
    try await bench.settle()
    #expect(state.placements["pvc-a"]?.value.node == "n3")
  }

  @Test("offers nothing that a leader of release 0.7.0 could take back from a running pod")
  func earlierServer() async throws {
    bench.host.state.members[0] = FakeHost.member(1, release: "0.7.0")
    try begin(on: 3)
    bench.start()
    try await bench.settle()
    let offer = TransferStep(group: 3, from: .installing, to: .installing)
    #expect(!bench.host.state.volumeEvents.contains(.advanced(offer)))
    #expect(state.placements["pvc-a"]?.value.node == "n3")
  }
}
