import Basics
import Datastore
import FakeKubernetes
import Fakes
import FeatureKit
import Logging
import NIOCore
import NetworkFeature
import NodeKit
import Platform
import PodNetwork
import Rules
import VolumesFeature

@testable import Kubernetes
@testable import Membership

/// The node n1 on a `FakeMachine`, with its cluster. It answers as a worker and as a server.
final class FakeNode: NodeAccess, WorkerAccess, ControlPlaneAccess {
  static let freezer = "/sys/fs/cgroup/freezer/kubepods/pod1/freezer.state"

  let system = KeeperSystem()
  let machine: FakeMachine
  let settings: AgentSettings
  let components: FakeComponents
  let file = NodeFile(
    cluster: "c", node: "\(NodeID(1))", name: "n1", role: .controlPlane, address: "10.0.0.1",
    clusterPort: 25000, datastorePort: 19001, apiserverPort: 16443)
  let key: Digest? = TestLog.record(1).key
  let logger = quietLogger
  let jobs = JobTable(among: OwnedTasks())
  let api = FakeAPIServer()
  let applied = VersionSignal()
  let observation: NodeObservation? = nil
  /// What the log says of Kubernetes.
  let setup = Shared(KubernetesSetup())
  let store: Shared<Store>
  /// What n2 answers, by path.
  let answers = Shared<[String: [UInt8]]>([:])
  let log = TestLog()
  let owner = Shared(FakeOwner())

  /// Runs `body` with a node whose machine takes all calls.
  static func with<Value>(_ body: (FakeNode) async throws -> Value) async throws -> Value {
    let node = try FakeNode()
    return try await node.machine.use { try await body(node) }
  }

  private init() throws {
    machine = FakeMachine(system, hasOwnFiles: true, clock: .forKeepers())
    settings = try AgentTests.settings(in: machine.base + "/data")
    try machine.write("", to: "/data/bin/containerd")
    try machine.write(OwnRuntime.pauseImage, to: "/pause.tar")
    var importer = ImageImport(settings.dataDirectory, programs: "/bin")
    importer.pauseTarball = "/pause.tar"
    components = FakeComponents(settings.dataDirectory, importer: importer)
    store = Shared(try Store())
  }

  var clock: any ServiceClock { machine.clock }
  var kubernetes: KubernetesClient { KubernetesClient(api) }
  var kubernetesAsNode: KubernetesClient { kubernetes }
  var kubernetesAsKubelet: KubernetesClient { kubernetes }
  var kubernetesAsKubeProxy: KubernetesClient { kubernetes }
  var worker: (any WorkerAccess)? { self }
  var caller: any StreamingCaller { self }
  var objects: any DatastoreAccess { self }
  var listChanges: VersionSignal { applied }
  var memberDirectory: MemberDirectory { log.memberDirectory }
  var otherServers: [NodeAddress] {
    [NodeAddress("n2", at: TestLog.record(2).endpoints.cluster, key: TestLog.record(2).key)]
  }

  func controlPlane(_ verb: String) -> any ControlPlaneAccess { self }
  func missesHeartbeats(of member: NodeID) -> Bool { false }
  func confirm(within limit: Duration) -> Bool { true }
  func isLeading() -> Bool { owner.value.isLeading }
  func actor(ofEvent index: UInt64) -> String { "ann" }
  func beginKubernetes(from directory: String) {}

  func settingFile(_ digest: Digest) throws -> [UInt8] {
    guard let bytes = owner.value.files[digest] else { throw Failure("no such file") }
    return bytes
  }

  func cluster() async -> Cluster {
    var cluster = await log.cluster()
    cluster.setup = setup.value
    cluster.troubles = owner.value.troubles
    return cluster
  }

  func append(_ event: SetupEvent, actor: String, reason: String) throws {
    try machine.request("append", isChange: true)
    if case .notified = event {
      setup.withLock { $0.apply(event, at: ($0.deliveries.values.map(\.index).max() ?? 99) + 1) }
    }
    guard case .rangeAssigned(var range) = event else { return }
    range.number = 0
    setup.withLock { setup in
      let old = setup.nodeRanges[0]
      range.encryption = range.encryption ?? old?.value.encryption
      guard range != old?.value else { return }
      setup.nodeRanges[0] = .init(range, at: range.encryption == nil ? 9 : (old?.index ?? 8) + 1)
    }
  }

  func refreshSettings() throws -> NodeSettings {
    try machine.request("settings")
    var settings = NodeSettings()
    settings.programs = machine.text(of: "/data/programs/current/list")
    return settings
  }

  func ask<Answer>(_ route: Route<some Any, Answer>, timeout: Duration) async throws -> Answer {
    func answer(_ value: some Encodable) throws -> Answer {
      try route.decode(JSON.encode(value), as: Answer.self)
    }
    // A job waits for the log for as long as it takes, so this request is never disturbed.
    if route.path == API.volumePlace.path {
      return try answer(VolumeLocation(of: "pvc-1", in: await cluster()))
    }
    try machine.request(route.path)
    if route.path == API.ranges.path { return try answer(RangeTable(await cluster(), since: [])) }
    var policy = NodePolicy()
    policy.isActive = true
    return try answer(PolicyUpdate(version: "1", policy: policy))
  }
}

extension FakeNode: StreamingCaller {
  func send(_ route: Route<some Any, some Any>, to node: NodeAddress, timeout: Duration) throws
    -> [UInt8]
  {
    try machine.request(route.path)
    guard let bytes = answers.value[route.path] else { throw Failure("it lacks it") }
    return bytes
  }

  func stream(
    _ route: Route<some Any, [UInt8]>, from node: NodeAddress, silence: Duration,
    to consume: (ByteBuffer) async throws -> Void
  ) async throws {
    try await consume(ByteBuffer(bytes: send(route, to: node, timeout: silence)))
  }
}

extension FakeNode: DatastoreAccess {
  func snapshot() throws -> Store? { try confirmedSnapshot() }

  func confirmedSnapshot() throws -> Store {
    try machine.request("snapshot")
    return store.value
  }

  func appliedTimes() -> AppliedTimes {
    var times = AppliedTimes()
    times.begin(at: store.value.revision)
    return times
  }

  func apply(transaction: [UInt8]) throws -> Revision? { throw Failure("it takes no writes") }
}
