import Basics
import Fakes
import Logging
import Membership
import Platform

@testable import Lifecycle
@testable import NodeKit

/// A node without a process, a disk or a network. Whatever could fail goes through `Calls`.
final class FakeAgent: ActingNode, IntentStore {
  struct State {
    var file: NodeFile
    var key: Digest
    var log: FakeLog
    var intents: [PendingIntent: [UInt8]] = [:]
    var isOn = true
    var isCordoned = false
    /// Whether a disruption budget keeps its pods, and whether a drain would delete an `emptyDir`.
    var hasBudget = false
    var hasEmptyDir = false
    var hasWithdrawn = false
    /// The images that it has.
    var images: Set<String> = []
    /// Whether this worker has fetched the programs of a server.
    var hasAllPrograms = false
  }

  unowned let agents: FakeAgents
  let settings: AgentSettings
  let state: Shared<State>
  let changes = ChangeLock(raising: VersionSignal())
  let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
  let invitationDrafts = Shared(InvitationDrafts())
  let isStopping = false
  let reportedDeparture: NodeFile.DepartureRecord? = nil

  init(number: Int, at agents: FakeAgents) {
    let host = Host.ipv4(0x0a00_0000 + UInt32(number))
    self.agents = agents
    settings = AgentSettings(
      dataDirectory: DataDirectory("/nowhere"), name: "n\(number)", address: host, listen: host,
      extraAddresses: [], clusterPort: 25000, datastorePort: 19001, apiserverPort: 16443)
    var file = NodeFile(firstNodeWith: settings)
    file.cluster = ClusterID(UInt64(number)).description
    file.node = NodeID(UInt64(number)).description
    state = Shared(Self.alone(with: file, settings, clock: agents.calls.clock))
  }

  private static func alone(with file: NodeFile, _ settings: AgentSettings, clock: FakeClock)
    -> State
  {
    let key = Digest(secret: file.cluster)
    let first = record(of: file, key: key, as: .controlPlane, settings)
    let log = FakeLog(id: file.clusterID ?? ClusterID(1), first: first, clock: clock)
    return State(file: file, key: key, log: log)
  }

  private static func record(
    of file: NodeFile, key: Digest, as role: NodeRole, _ settings: AgentSettings
  ) -> NodeRecord {
    let version =
      role == .controlPlane && file.isArbiter == true
      ? NodeVersion("0.7.0", duty: .arbiter).field
      : role == .worker ? "0.7.0+kubelet.1.36.0" : "0.7.0+kubernetes.1.36.0"
    return NodeRecord(
      id: file.nodeID ?? NodeID(1), name: file.name, role: role,
      endpoints: settings.endpoints(for: role), key: key, failureDomain: "1", version: version)
  }

  var calls: Calls { agents.calls }
  var log: FakeLog { state.value.log }
  var id: NodeID { record(as: .worker).id }

  func record(as role: NodeRole) -> NodeRecord {
    Self.record(of: file, key: state.value.key, as: role, settings)
  }

  func enter(_ log: FakeLog, as role: NodeRole) {
    state.withLock {
      $0.log = log
      $0.file.cluster = log.cluster.id.description
      $0.file.role = role == .worker ? .worker : .controlPlane
    }
  }

  /// Takes the role that the log gives it, and reports its version.
  func followLog() {
    guard state.value.isOn, log.hasQuorum, let member = log.cluster.node(id), member.isActive else {
      return
    }
    let role = member.record.role
    enter(log, as: role)
    let record = record(as: role)
    // A role that has no such component ends it, and its Node goes with its kubelet.
    state.withLock {
      if role == .worker { $0.hasWithdrawn = false }
      if record.isArbiter { $0.isCordoned = false }
    }
    let isReady = role == .controlPlane && !record.isArbiter
    guard member.record.version != record.version || member.apiserverReady != isReady else {
      return
    }
    log.require(
      .refreshEndpoints(
        .init(
          node: id, endpoints: record.endpoints, apiserverReady: isReady, version: record.version)))
  }

  var picture: String {
    let cluster = log.cluster
    let state = state.value
    let members = cluster.nodes.filter(\.isActive).map { member in
      let role = RequestedRole(
        isWorker: !member.isControlPlane, isArbiter: member.record.isArbiter)
      return "\(member.name) \(role.rawValue)"
    }
    var facts = ["\(name) is a \(state.file.role) among \(members.sorted())"]
    facts += cluster.tokens.filter { $0.actor == "root" }.map { _ in "has an invitation of root" }
    if cluster.recovery != nil { facts.append("was recovered") }
    facts += cluster.setup[FakeAgent.flag].map { ["flag \($0)"] } ?? []
    facts += state.intents.keys.map { "has \($0.noun) pending" }.sorted()
    if cluster.node(id)?.isActive == true {
      if state.isCordoned { facts.append("is cordoned") }
      if state.hasWithdrawn { facts.append("has withdrawn its API server") }
    }
    return facts.joined(separator: ", ")
  }

  // MARK: ActingNode

  var file: NodeFile { state.value.file }
  var key: Digest? { state.value.key }
  var clock: any ServiceClock { calls.clock }
  var intents: any IntentStore { self }
  var caller: any NodeCaller { self }

  var phase: NodePhase {
    if let departure = file.departed { return .departed(departure) }
    return file.role == .worker
      ? .worker(FakeWorker(node: self)) : .controlPlane(FakeReplica(node: self, log: log))
  }

  func replica(to verb: String) throws -> any ReplicaAccess {
    guard let replica = runningReplica else {
      throw APIError("cannot \(verb) here; run muster on a server", code: .worker, .refused)
    }
    return replica
  }

  func probe(_ key: Digest, at address: Address) async throws {
    try await calls.remote("\(name) probes \(address)", timeout: .seconds(2)) {
      guard try agents.machine(at: address).key == key else {
        throw Failure("it has another key", .identity)
      }
    }
  }

  func requireRoomToArchive() throws { try calls.local("\(name) looks for room") {} }

  func apply(_ change: NodeChange, report: @escaping ProgressHandler) async throws -> String? {
    try calls.local("\(name) changes", .writes) { try carryOut(change) }
    // As in the real plans, the intent goes last.
    switch change {
    case .join: try drop(.join)
    case .leave: try drop(.leave)
    default: break
    }
    return nil
  }

  private func carryOut(_ change: NodeChange) throws {
    if case .leave(let intent, let new, _) = change {
      guard intent.cluster == file.cluster else { return }
      var alone = Self.alone(with: new, settings, clock: calls.clock)
      alone.intents[.leave] = state.value.intents[.leave]
      state.replace(by: alone)
      return
    }
    let new = try change.applied(to: file, settings)
    state.withLock { $0.file = new }
    switch change {
    case .join(let intent, _):
      let connection = try JoinString(parsing: intent.connection)
      let server = try agents.machine(at: Address(parsing: connection.address))
      state.withLock { $0.log = server.log }
    case .recovery(let recovered): recover(with: recovered.envelope)
    default: break
    }
    agents.followLog()
  }

  /// Continues a copy of the log. The followers change to it, and the lost nodes keep the old one.
  private func recover(with envelope: Envelope) {
    guard case .clusterRecovered(let event) = envelope.event else { return }
    let new = FakeLog(log.cluster, clock: calls.clock)
    new.append(envelope, term: log.cluster.term + 1)
    new.elect(id)
    for survivor in [id] + event.followers {
      agents[Int(survivor.rawValue)].state.withLock { $0.log = new }
    }
  }

  // MARK: IntentStore

  func has(_ kind: PendingIntent) -> Bool { state.value.intents[kind] != nil }

  func load<Stored: Intent>(_ type: Stored.Type) throws -> Stored? {
    try calls.local("\(name) reads its \(Stored.kind)") {
      try state.value.intents[Stored.kind].map { try JSON.decode(Stored.self, $0) }
    }
  }

  func save(_ intent: some Intent) throws {
    let kind = type(of: intent).kind
    let bytes = try JSON.encode(intent)
    try calls.local("\(name) saves its \(kind)", .writes) {
      state.withLock { $0.intents[kind] = bytes }
    }
  }

  func drop(_ kind: PendingIntent) throws {
    try calls.local("\(name) drops its \(kind)", .writes) {
      state.withLock { $0.intents[kind] = nil }
    }
  }
}
