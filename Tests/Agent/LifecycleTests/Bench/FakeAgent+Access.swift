// What each act needs of its node.

import Basics
import Fakes
import Membership
import NodeKit
import Platform
import Projections
import Replication

@testable import Lifecycle

extension FakeAgent: InvitationAccess {
  var certificateCheck: String { String(repeating: "0123456789abcdef", count: 2) }
}

extension FakeAgent: JoinAccess {
  var ownHosts: [Host] { [settings.address] }
  var runsComponents: Bool { true }

  func fetchCertificate(of connection: JoinString) async throws -> ServerCertificate {
    try await calls.remote("\(name) fetches a certificate", timeout: .seconds(5)) {
      let server = try agents.machine(at: Address(parsing: connection.address))
      return ServerCertificate(der: [], key: server.key, isOwn: server.key == key)
    }
  }

  func requireReadableHookLedger() throws { try calls.local("\(name) reads its hooks") {} }
  func requireUnusedDatastore() async throws { try calls.local("\(name) looks for objects") {} }
  func waitForOwnPrograms() async {}
  func announceEndpoints() {}

  func preparePrograms(
    for answer: JoinAnswer, _ connection: JoinString, as role: NodeRole, isDryRun: Bool,
    report: @escaping ProgressHandler
  ) async throws -> String? {
    try await calls.remote("\(name) fetches programs", timeout: .seconds(60)) { nil }
  }

  func joinRequest(for intent: JoinIntent, token: String, isDryRun: Bool) throws -> JoinRequest {
    var request = joinRequest(as: intent.worker ? .worker : .controlPlane, token: token)
    request.command = intent.command
    request.dryRun = isDryRun
    return try calls.local("\(name) describes itself") { request }
  }

  func joinRequest(as role: NodeRole, token: String) -> JoinRequest {
    let record = record(as: role)
    return JoinRequest(
      command: CommandID.generate().description, token: token, node: file.node, name: name,
      role: role.name, clusterAddress: record.endpoints.cluster.description,
      datastoreAddress: record.endpoints.datastore?.description,
      apiserverAddress: record.endpoints.apiserver?.description, extraAddresses: [],
      failureDomain: "1", version: record.version, eventFormat: Version.eventFormat,
      newestEventFormat: Version.newestEventFormat, clock: calls.clock.wall.milliseconds,
      dryRun: false)
  }

  func waitForJoinHooks(index: UInt64?, report: @escaping ProgressHandler) async throws {
    try calls.local("\(name) waits for hooks") {}
  }
}

extension FakeAgent: AdmissionAccess {
  func isRunning(_ key: Digest, at address: Address) async -> Bool {
    (try? await probe(key, at: address)) != nil
  }

  func bundle(for role: NodeRole, to action: String) throws -> OfferedBundle {
    try calls.local("\(name) reads its bundle") { OfferedBundle(digest: nil, files: nil) }
  }

  func joinAnswer(for record: NodeRecord, index: UInt64) throws -> JoinAnswer {
    let directory = try replica(to: "admit nodes").memberDirectory
    return try calls.local("\(name) reads the CA") {
      JoinAnswer(
        cluster: file.cluster, incarnation: directory.incarnation, index: index, name: name,
        endpoints: directory.endpoints,
        members: directory.peers(without: record.id).compactMap(MemberAddress.init),
        introductions: [], clock: calls.clock.wall.milliseconds)
    }
  }
}

extension FakeAgent: LeaveAccess {
  var hasCAKey: Bool { true }
  var hasRemovedPods: Bool { true }
  var hasVolumes: Bool { false }

  func handOverBackupKeys() async throws {}

  func drain(_ name: String, within limit: Duration, ignoresBudgets: Bool) async -> DepartureDrain?
  {
    guard let address = log.cluster.node(named: name)?.record.endpoints.cluster,
      let machine = try? agents.machine(at: address)
    else { return nil }
    machine.state.withLock { $0.isCordoned = true }
    let isBlocked = machine.state.value.hasBudget && !ignoresBudgets
    return DepartureDrain(summary: "\(name) had a drain.", isBlocked: isBlocked) {
      machine.state.withLock { $0.isCordoned = false }
    }
  }

  func setAPIServer(isWithdrawn: Bool) async { state.withLock { $0.hasWithdrawn = isWithdrawn } }

  /// An image takes one more question to arrive.
  func takeOver(from id: NodeID, fetches: Bool) async throws -> [String: String] {
    let lacking = agents[Int(id.rawValue)].state.value.images.subtracting(state.value.images)
    return try calls.local("\(name) takes over", .writes) {
      if fetches { state.withLock { $0.images.formUnion(lacking) } }
      return Dictionary(uniqueKeysWithValues: lacking.map { ($0, "\(name) is fetching it") })
    }
  }

  /// They take one more question to arrive.
  func completePrograms() async throws -> [String] {
    try calls.local("\(name) completes its programs", .writes) {
      state.withLock { exchange(&$0.hasAllPrograms, with: true) } ? [] : ["kube-apiserver"]
    }
  }

  func requireNoDatastoreClients(to change: String) async throws {
    try calls.local("\(name) looks for clients") {}
  }

  func withdrawPods(report: ProgressHandler) async {}

  func viewForHooks() async -> JSONValue? { nil }

  func waitForLeaveHooks(report: @escaping ProgressHandler) async throws {
    try calls.local("\(name) waits for hooks") {}
  }

  func outcome(unlessOvertaken request: @escaping @Sendable () async throws -> RequestOutcome)
    async throws -> RequestOutcome?
  {
    try await request()
  }
}

extension FakeAgent: RoleAccess {
  func roleAnswer() -> RoleAnswer {
    RoleAnswer(
      node: file.node, role: file.role.rawValue, version: Version.program,
      eventFormat: Version.eventFormat, newestEventFormat: Version.newestEventFormat,
      datastoreAddress: settings.datastoreAddress.description,
      apiserverAddress: settings.apiserverAddress.description)
  }

  func waitUntilWorker() async -> Bool {
    // The outcome of the request always comes first here, so that each run takes the same way.
    await VersionSignal().wait(above: 0)
    return false
  }
}

extension FakeAgent: RecoveryAccess {
  var hasEnded: Bool { false }

  func tail() async throws -> Cluster { try calls.local("\(name) reads its log") { log.cluster } }

  func inventory() async throws -> NodeInventory {
    var inventory = NodeInventory(
      incarnation: max(log.cluster.incarnation, file.promisedIncarnation ?? 0))
    inventory.hasLeader = log.hasQuorum
    inventory.log = NodeInventory.LogEnd(term: log.cluster.term, index: log.cluster.lastIndex)
    return try calls.local("\(name) looks at what it has") { inventory }
  }

  func hasEvent(_ event: NodeInventory.HeldEvent) throws -> Bool { true }
  func lastRevision() async -> UInt64? { nil }
  func spaceProblem() -> String? { nil }
}

extension FakeAgent: RolloutAccess {
  /// The setting that the tests change.
  static let flag = "kubelet.max-pods"

  func programDirectory() async -> String? { nil }
  func outdated(_ request: Request) async throws -> Refusal? { nil }
  func storeNewSecretsKey() throws -> String { throw Failure("the bench has no keys") }
  func drainWarnings(on members: [Member]) async -> [String] {
    state.value.hasEmptyDir && !members.isEmpty ? ["the emptyDir of shop/cache"] : []
  }
  func drainObstacles(of member: Member) async -> [String] { [] }
  func awaitPods(of plan: RolloutPlan, report: ProgressHandler) async throws -> String? { nil }
  func changesToPods(in plan: RolloutPlan) -> [Setting] { [] }
  func awaitAPI(at address: Address) async {}
  func isInstalling() async throws -> Bool { false }
  func isRebootRequired() async throws -> Bool { false }

  func append(_ event: SetupEvent, actor: String, reason: String) async throws {
    let request = Request(id: .generate(), command: .setUp(event), actor: actor, reason: reason)
    _ = try await replica(to: "change the cluster").submit(request, timeout: .seconds(5)).appended()
  }

  func checkOwnTurn(in plan: RolloutPlan, withFiles: Bool) async throws -> String {
    try calls.local("\(name) checks its turn") { "" }
  }

  func checkFeatures(for plan: RolloutPlan, in cluster: Cluster) async throws -> [String] {
    try calls.local("\(name) checks the features") { [] }
  }

  func prepareFeatures(for plan: RolloutPlan, in cluster: Cluster) async throws -> [String] {
    try calls.local("\(name) prepares the features") { [] }
  }
}
