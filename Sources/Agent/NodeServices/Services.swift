import AgentAPI
import Components
import ControllerLoop
import Controllers
import Hooks
import Logging
package import Membership
import NodeCommands
import NodeFiles
import NodeOptions
package import NodeRuntime
package import Platform
import Projections
import Replication
import Schema

/// The services of the agent and of each role, in the order in which they start. This is the only
/// type here that sees the whole node: each service gets what it reads.
package struct Services: Sendable {
  let agent: RunningNode
  private let notify: NoticeHandler
  private let isListening: @Sendable () -> Bool
  let clock = SystemClock()
  var logger: Logger { agent.logger }

  /// - Parameter isListening: returns whether the cluster port is open.
  package init(
    _ agent: RunningNode, notify: @escaping NoticeHandler,
    isListening: @escaping @Sendable () -> Bool
  ) {
    self.agent = agent
    self.notify = notify
    self.isListening = isListening
  }

  /// For as long as the agent serves, in any role.
  /// - Parameters:
  ///   - isManaged: whether a service manager listens.
  ///   - moved: called if the machine has another address.
  package func ofAgent(isManaged: Bool, moved: @escaping @Sendable (Host) -> Void) -> [(
    any NodeService
  )?] {
    [
      IntentSettler(
        intents: PendingIntents(agent), changed: agent.changed, clock: clock, logger: logger),
      AddressWatch(
        settings: agent.settings, addresses: { ThisMachine.addresses() }, moved: moved, clock: clock
      ),
      agent.settings.backup.map { schedule in
        BackupScheduler(
          schedule: schedule, records: agent.backups, changed: agent.changed,
          log: { try? agent.controlPlane("take backups") },
          takeBackup: {
            await schedule.take(in: agent.directory, logger: logger) { agent.isStopping }
          }, clock: clock, logger: logger)
      },
      isManaged
        ? ServiceStatus(line: statusLine, send: { ServiceNotification.send($0) }, clock: clock)
        : nil,
    ]
  }

  /// For as long as a control-plane node runs.
  package func ofControlPlane(_ node: ControlPlane) -> [(any NodeService)?] {
    let (state, file, settings, client) = (
      node.appliedState, agent.file, agent.settings, agent.client
    )
    let predecessor = (try? Succession.load(agent.directory)).flatMap {
      $0.proof.cluster == file.cluster ? $0 : nil
    }
    return [
      MembershipCheck(
        cluster: file.cluster, contact: { (state.timeWithoutLeader, state.hasFlappingLinks) },
        contactChanges: state.contactChanges,
        peers: {
          state.directory.peers(without: file.nodeID ?? NodeID(0)).map {
            NodeAddress($0).preferring(settings.peers)
          }
        },
        client: client, notify: notify, noteAlerts: { state.noteAlerts($0) }, clock: clock),
      DuplicateWatch(
        moves: state.addressChanges, log: node, client: client,
        found: { state.noteDuplicate($0.node, at: [$0.from, $0.to]) }, clock: clock),
      predecessor.map {
        PredecessorNotifier(
          predecessor: $0, name: settings.name, address: settings.clusterAddress,
          state: agent.succession, isListening: isListening,
          takeRejectedConnection: { state.takeRejectedConnection() },
          invitation: {
            try await Inviting(agent).connectionString(
              for: .worker, seconds: 600, actor: settings.name)
          },
          client: client, clock: clock, logger: logger)
      },
      RivalWatch(
        log: node, client: client, hosts: settings.peers, rivals: agent.rivals, clock: clock,
        logger: logger),
      AuthorityFollower(
        ownID: file.nodeID, log: node, resume: { try await Rotating(agent).resumeRotation(node) },
        adopt: { try await Rotating(agent).adoptRotation() }, clock: clock, logger: logger),
      file.nodeID.map {
        PeerRecorder(ownID: $0, log: node, directory: agent.directory, clock: clock, logger: logger)
      },
      rolloutDriver(node),
      file.nodeID.map { objectArchiver(node, as: $0) },
      UndoDriver(
        log: node, isLeading: { await node.driver.withReplica(\.isLeader) },
        carryOut: Undoing(agent).carryOut,
        append: { try await Configuring(agent).append(.archive($0), actor: settings.name) },
        clock: clock, logger: logger),
      RestoredVolumes(agent).areAwaited
        ? VolumeRestorer(bringBack: RestoredVolumes(agent).bringBack, clock: clock, logger: logger)
        : nil,
      EndpointReporter(
        announcements: agent.announcements, after: agent.announcements.version,
        report: {
          // Compared with a confirmed state: a copy of this node's disk may have recorded another
          // address while this node was down.
          guard await node.confirm(within: .seconds(30)) else { return .notLeader(leader: nil) }
          return await node.report(agent.settings, isReady: nil, timeout: .seconds(30))
        }, pause: { .milliseconds(100) }, refusal: "this node's addresses were not recorded",
        clock: clock, logger: logger),
    ]
  }

  /// For as long as a worker runs.
  package func ofWorker(_ worker: WorkerNode) -> [(any NodeService)?] {
    [
      ArchiveRemover(directory: agent.directory, logger: logger),
      WorkerAuthorityFollower(
        notice: { worker.endpoints.rotation }, listChanges: worker.listChanges,
        fetch: { try await worker.ask(API.authority).certificate },
        files: KubernetesFiles(agent.directory),
        changed: {
          try agent.settings.writeKubeconfig(as: .worker)
          try? await agent.supervisor.value?.reloadFiles()
        }, clock: clock, logger: logger),
      EndpointReporter(
        announcements: agent.announcements, after: agent.announcements.version,
        report: { await worker.report(agent.settings) },
        pause: { .milliseconds(1000 + Random.number() % 4000) },
        refusal: "this worker's address was not recorded", clock: clock, logger: logger),
    ]
  }

  /// Watches the real API server of a control-plane node; nil if it has none.
  package func apiServerWatch(_ node: ControlPlane) throws -> (any NodeService)? {
    guard let endpoint = agent.settings.apiserverEndpoint, let ownID = agent.file.nodeID else {
      return nil
    }
    let credentials =
      agent.settings.kubernetes == nil ? nil : agent.directory.readinessCredentials()
    let authority = try KubernetesFiles(agent.directory).authorityPEM()?.certificate
    return APIServerWatch(
      endpoint: endpoint, isSupervised: credentials != nil,
      probe: APIServerProbe(
        endpoint, authority: authority, credentials: credentials, agent.context),
      recorded: {
        await node.driver.withReplica {
          $0.cluster.node(ownID).flatMap { $0.isActive ? $0.apiserverReady : nil }
        }
      },
      report: { await node.report(agent.settings, isReady: $0, timeout: .seconds(5)) },
      clock: clock, logger: logger)
  }

  /// Opens the proxy of a control-plane node; nil if it has none.
  package func proxy(_ node: ControlPlane) async -> (any NodeService)? {
    let service = await ControlPlaneProxy.start(agent.context, node.appliedState)
    agent.controlPlaneProxy.replace(by: service?.proxy)
    return service
  }

  /// What a control-plane node runs for Kubernetes once it has its proxy.
  package func behindProxy(_ node: ControlPlane) async -> [(any NodeService)?] {
    let controllers = ControllerGroup(
      standingControllers, client: agent.kubernetes, host: ControllerCluster(agent, node),
      clock: clock, logger: logger)
    let observation = NodeObservation(controllers, through: agent.localProxy)
    node.kubernetes.replace(by: observation)
    return [
      await DatastoreServer.start(agent.context, node.datastore),
      DeferredServices(services: [controllers], log: node, clock: clock) { $0.runsKubernetes },
      failover(node, observation),
    ]
  }

  private func objectArchiver(_ node: ControlPlane, as id: NodeID) -> ObjectArchiver {
    let directory = agent.directory
    return ObjectArchiver(
      node: id, name: agent.settings.name, directory: directory, folderName: agent.file.cluster,
      desk: agent.archive,
      log: node, host: Archiving(agent), space: { DiskSpace(at: directory.path) }, clock: clock,
      logger: logger)
  }

  private func rolloutDriver(_ node: ControlPlane) -> RolloutDriver {
    let name = agent.settings.name
    return RolloutDriver(
      log: node,
      leading: { await node.driver.withReplica(\.isLeader) ? await node.observed() : nil },
      ask: StepTaking(agent).ask, drain: { await Administering(agent).drain($0, for: .turn) },
      rewriteSecrets: Administering(agent).rewriteSecrets,
      beginWithSecrets: { try await RollingOut(agent).beginWithSecrets(actor: name) { _ in } },
      append: { try await Configuring(agent).append(.rolloutAdvanced($0), actor: name) },
      clock: clock, logger: logger)
  }

  func otherControlPlaneNodes() -> [NodeAddress] {
    let list: EndpointsAnswer? =
      switch agent.mode {
      case .controlPlane(let node): node.memberDirectory.endpoints
      case .worker(let worker): worker.endpoints
      case .starting, .departed: nil
      }
    return (list?.servers ?? []).filter { $0.node != agent.file.node }.compactMap(NodeAddress.init)
  }

  private func statusLine() async -> String {
    let name = agent.settings.name
    if let reason = agent.unreadiness { return "\(name) is not ready: \(reason)" }
    guard case .controlPlane(let node) = agent.mode else { return "\(name) serves as a worker" }
    if let failure = await DatastoreQueries(agent).datastoreCondition(node, asksPeers: false)
      .failures.first
    {
      return "\(name) serves, but \(failure.text)"
    }
    return name + " serves" + (await node.availability().map { " · \($0.sentence)" } ?? "")
  }
}
