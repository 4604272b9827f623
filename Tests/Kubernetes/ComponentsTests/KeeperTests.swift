import AgentAPI
import Membership
import NodeFiles
import PodNetwork
import Testing

@testable import Components
@testable import NodeServices
@testable import Platform

@Suite("The services beside the components", .timeLimit(.minutes(5)))
struct KeeperTests {
  private let clock = SteppedClock()
  private let conditions = LocalConditions(logger: quietLogger)
  private let changes = VersionSignal()
  private let importer = FakeImporter()

  private var imageKeeper: ImageKeeper {
    ImageKeeper(importer: { importer }, conditions: conditions, clock: clock, logger: quietLogger)
  }

  @Test("Only a lasting failure to import the pause image is reported")
  func pauseImage() async throws {
    importer.isBroken.replace(by: true)
    let task = clock.start { await imageKeeper.run() }
    defer { task.cancel() }
    try await clock.pass(seconds: 19)
    #expect(conditions.troubles.isEmpty)
    try await clock.pass(seconds: 2)
    #expect(conditions.troubles == ["the pause image cannot be imported: no answer"])
    importer.isBroken.replace(by: false)
    try await clock.pass { conditions.troubles.isEmpty }
  }

  @Test("An archive is imported once it stops changing, and a damaged one only once a minute")
  func archives() async throws {
    let task = clock.start { await imageKeeper.run() }
    defer { task.cancel() }
    try await clock.pass(seconds: 2)
    for mark in ["part", "more", "damaged"] {
      importer.archives.replace(by: ["a.tar": mark])
      try await clock.pass(seconds: 2)
    }
    try await clock.pass(seconds: 90)
    #expect(conditions.troubles == ["images/a.tar cannot be imported: no archive"])
    importer.archives.replace(by: ["a.tar": "whole"])
    try await clock.pass { importer.waiting.isEmpty }
    #expect(importer.attempts.value == ["damaged", "damaged", "whole"])
    #expect(conditions.troubles.isEmpty)
  }

  @Test("The cluster is asked only for a kubelet that waits, and until it allows the start")
  func comeback() async throws {
    let isAwaited = Shared(false)
    let isFenced = Shared(true)
    let reporter = ComebackReporter(
      conditions: conditions, isAwaited: { isAwaited.value }, changes: changes,
      comeBack: { if isFenced.value { throw Failure("fenced") } }, clock: clock)
    let task = clock.start { await reporter.run() }
    defer { task.cancel() }
    try await clock.pass(seconds: 5)
    #expect(conditions.comeback == .unasked)
    isAwaited.replace(by: true)
    try await clock.pass { conditions.comeback == .refused("fenced") }
    isFenced.replace(by: false)
    try await clock.pass { clock.hasNoTasks }
    #expect(conditions.comeback == .allowed)
  }

  @Test("Another network plugin is reported until muster's network is turned off")
  func rivalPlugin() async throws {
    let node = ComponentNode.temporary()
    defer { try? node.directory.removeTree(node.directory.path) }
    var plugins = NetworkPlugins()
    plugins.configurations = node.directory.path
    try node.directory.write([], to: node.directory.path + "/10-calico.conflist")
    // Without the rival, the keeper would change the network of this machine.
    try #require(plugins.rival != nil)
    let ranges = try #require(PodRanges("10.244.0.0/16"))
    let wish = NetworkWish(ranges, alwaysTunnels: false, plugins: plugins)
    let isWanted = Shared<Bool?>(true)
    let follower = RangeFollower(
      node: node.id, poll: { _ in nil }, claim: { _, _ in }, clock: clock, logger: quietLogger)
    let keeper = NetworkKeeper(
      node: node, cluster: "c", isWanted: { isWanted.value },
      wish: { isWanted.value == true ? wish : nil }, changes: changes, ranges: follower,
      conditions: conditions, clock: clock, logger: quietLogger)
    let task = clock.start { await keeper.run() }
    defer { task.cancel() }
    try await clock.pass { conditions.network.problem?.hasPrefix("another network") == true }
    for (demand, hasProblem) in [(nil, true), (false, false)] as [(Bool?, Bool)] {
      isWanted.replace(by: demand)
      changes.raise()
      try await eventually { changes.hasWaiters }
      #expect((conditions.network.problem != nil) == hasProblem)
    }
  }

  @Test("Without a majority, only a node that has a range follows the others", arguments: [1, 2])
  func rangesWithoutMajority(node: UInt64) async throws {
    var setup = KubernetesSetup()
    func table(adding id: UInt64) throws -> RangeTable {
      let range = NodeRange(node: NodeID(id), number: Int(id), address: "10.0.0.\(id)/24")
      setup.nodeRanges[Int(id)] = .init(range, at: id)
      let cluster = Cluster(id: ClusterID(1), incarnation: 1, formed: .now, nodes: [], setup: setup)
      return try #require(RangeTable(cluster, since: []))
    }
    let known = try table(adding: 1)
    let next = try table(adding: 3)
    let ranges = try #require(PodRanges("10.244.0.0/16"))
    let follower = RangeFollower(
      node: NodeID(node), poll: { $0 == next ? nil : next },
      claim: { _, _ in throw Failure("no majority") }, clock: clock, logger: quietLogger)
    let reported = Shared<[RangeTable]>([])
    let task = clock.start {
      await follower.follow(known, in: ranges) { change in reported.withLock { $0.append(change) } }
    }
    defer { task.cancel() }
    try await clock.pass(seconds: 2)
    #expect(reported.value == (node == 1 ? [next] : []))
  }

  @Test("The network stays while the settings are unknown, and goes with the pods")
  func demand() {
    var records = ComponentRecords(settings: [.kubelet: ["network": "on"]])
    func isWanted() -> Bool? {
      NetworkDemand(records: records, folder: "", isManaged: false).isWanted
    }
    #expect(isWanted() == true)
    records.forgetReleaseAndSettings()
    #expect(isWanted() == nil)
    records.hasNoPods = true
    #expect(isWanted() == false)
  }
}
