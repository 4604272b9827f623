import Basics
import Kubernetes
import Lifecycle
import Membership
import NIOCore
import NodeKit
import Platform
import Transport

extension ActingAgent: JoinAccess {
  var ownHosts: [Host] {
    [settings.address, settings.listen] + settings.extraAddresses
      + (settings.address.isLoopback ? [] : ThisMachine.addresses().map(\.host))
  }

  var runsComponents: Bool { agent.componentNode != nil }

  func fetchCertificate(of connection: JoinString) async throws -> ServerCertificate {
    let der: [UInt8]
    do {
      der = try await PinnedProbe.fetchCertificate(
        HostPort(connection.host.description, Int(connection.port)),
        expectedFingerprint: connection.check, timeout: .seconds(5), group: httpGroup)
    } catch {
      let transport = TransportError(error, subject: connection.address)
      throw Failure("\(transport)", transport.kind == .unexpectedKey ? .identity : .unreachable)
    }
    return ServerCertificate(
      der: der, key: Digest(bytes: try NodeIdentity.keyDigest(ofCertificate: der)),
      isOwn: NodeIdentity.fingerprint(ofCertificate: der) == identity.certificateFingerprint)
  }

  func send(
    _ route: Route<some Any, some Any>, to address: Address, certificate: [UInt8], timeout: Duration
  ) async throws -> [UInt8] {
    try await client.send(route, to: address, certificate: certificate, timeout: timeout)
  }

  func requireReadableHookLedger() throws { try HookLedger.requireReadable(in: directory) }

  func requireUnusedDatastore() async throws {
    try await DatastoreQueries(agent).requireEmptyDatastore()
    try await DatastoreQueries(agent).requireNoDatastoreClients(to: "join")
  }

  func waitForOwnPrograms() async { await agent.supervisor.value?.waitForPrograms() }

  func preparePrograms(
    for answer: JoinAnswer, _ connection: JoinString, as role: NodeRole, isDryRun: Bool,
    report: @escaping ProgressHandler
  ) async throws -> String? {
    try await NodeProvisioner(agent).prepare(
      for: answer, connection, as: role, isDryRun: isDryRun, report: report)
  }

  func joinRequest(for intent: JoinIntent, token: String, isDryRun: Bool) throws -> JoinRequest {
    let role: NodeRole = intent.worker ? .worker : .controlPlane
    var settings = settings
    settings.isArbiter = intent.arbiter == true
    if let programDirectory = intent.programs {
      settings.use(programs: programDirectory)
      settings.kubernetesRelease = try ProgramStore(directory).set(in: programDirectory)?.release
    }
    let endpoints = settings.endpoints(for: role)
    var request = JoinRequest(
      command: intent.command, token: token, node: intent.node ?? file.node,
      name: intent.name ?? settings.name,
      role: role.name, clusterAddress: endpoints.cluster.description,
      datastoreAddress: endpoints.datastore?.description,
      apiserverAddress: endpoints.apiserver?.description,
      extraAddresses: endpoints.extra.map(\.description), failureDomain: settings.domainField,
      version: settings.version(for: role), eventFormat: Version.eventFormat,
      newestEventFormat: Version.newestEventFormat, clock: Timestamp.now.milliseconds,
      dryRun: isDryRun, replaces: intent.replaces)
    request.networks = ThisMachine.networks(of: [settings.address]).map(\.description)
    if settings.takesPrograms, !settings.isArbiter, intent.programs == nil, intent.node == nil {
      request.takesPrograms = true
    }
    return request
  }

  func announceEndpoints() { agent.announceEndpoints() }

  func waitForJoinHooks(index: UInt64?, report: @escaping ProgressHandler) async throws {
    try await agent.hooks.waitForHooks(
      .joined, index: index, achieved: "this node is a member of its cluster", report: report)
  }
}
