package import Basics
package import FeatureKit
import Kubernetes
import Lifecycle
import Logging
import Membership
import NodeKit
package import Platform
import Projections
import Replication
import Rules
import VolumesFeature

/// The services of the agent and of each role, in the order in which they start. This is the only
/// type here that sees the whole node: each service gets what it reads.
package struct Services: Sendable {
  let agent: RunningNode
  private let features: [any AgentFeature]
  private let notify: NoticeHandler
  private let isListening: @Sendable () -> Bool
  let clock = SystemClock()
  var logger: Logger { agent.logger }

  /// - Parameter isListening: returns whether the cluster port is open.
  package init(
    _ agent: RunningNode, features: [any AgentFeature], notify: @escaping NoticeHandler,
    isListening: @escaping @Sendable () -> Bool
  ) {
    self.agent = agent
    self.features = features
    self.notify = notify
    self.isListening = isListening
  }

  private func loop(_ keeper: any Keeper) -> any NodeService {
    KeeperLoop(keeper, on: agent.settings.name, board: agent.board, logger: logger)
  }

  /// Returns the loops of some keepers of the node's own life, and those of the features.
  func loops(_ own: [(any Keeper)?], for lifetime: KeeperLifetime) -> [(any NodeService)?] {
    (own.compactMap(\.self) + features.flatMap { $0.keepers(for: lifetime) }).map(loop)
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
        intents: PendingIntents(agent.acting), changed: agent.changed, clock: clock,
        logger: logger),
      loop(
        NodeAddressKeeper(
          settings: agent.settings, addresses: { try ThisMachine.readAddresses() },
          isClusterIPv6: {
            await agent.supervisor.value?.networkRequirements.ranges?.whole[0].isIPv6
          },
          moved: moved)),
      loop(backupScheduleKeeper),
      loop(LedgerKeeper(directory: agent.directory, backups: agent.backups)),
      ConditionReporter(
        board: agent.board, servers: { agent.otherServers }, client: { agent.client }, clock: clock,
        logger: logger),
      stopAnnouncer,
      TrialReporter(
        isOnTrial: { RolloutStepRunner(agent).mayBeOnTrial },
        pass: RolloutStepRunner(agent).passTrial, clock: clock, logger: logger),
      isManaged
        ? ServiceStatus(line: statusLine, send: { ServiceNotification.send($0) }, clock: clock)
        : nil,
    ]
  }

  private var backupScheduleKeeper: BackupScheduleKeeper {
    let directory = agent.directory
    let schedule = agent.settings.backup ?? BackupSchedule(usualIn: directory.localBackups)
    let local = agent.settings.backup == nil ? LocalBackups(directory) : nil
    return BackupScheduleKeeper(
      schedule: schedule, records: agent.backups, changed: agent.changed,
      log: { try? agent.controlPlane("take backups") },
      takeBackup: { try await schedule.take(in: directory, as: local, logger: logger) },
      local: local)
  }

  private var stopAnnouncer: StopAnnouncer {
    StopAnnouncer(
      servers: { agent.otherServers }, client: { agent.client }, clock: clock, logger: logger)
  }

  /// Tells the servers that this agent stops in order.
  package func announceStop() async { await stopAnnouncer.announce() }

  /// For as long as a control-plane node runs.
  package func ofControlPlane(_ node: ControlPlane) -> [(any NodeService)?] {
    let state = node.appliedState
    let file = agent.file
    let settings = agent.settings
    let client = agent.client
    // Without that file, the machines of an earlier cluster are only not invited.
    let predecessor = (try? Succession.load(agent.directory)).flatMap {
      $0.proof.cluster == file.cluster ? $0 : nil
    }
    let healthRecorder = HealthRecorder(
      node, directory: agent.directory, board: agent.board, clock: clock)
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
      DuplicateDetector(
        moves: state.addressChanges, log: node, client: client,
        found: { state.noteDuplicate($0.node, at: [$0.from, $0.to]) }, clock: clock),
      agent.context.key.map { key in
        WorkerFinder(
          leading: { await node.driver.withReplica(\.isLeader) ? await node.observed() : nil },
          notice: {
            try ServerNotice(
              EndpointsAnswer($0), from: key,
              ca: KubernetesFiles(agent.directory).ca())
          },
          client: client, clock: clock, logger: logger)
      },
      predecessor.map {
        PredecessorNotifier(
          predecessor: $0, name: settings.name, address: settings.clusterAddress,
          state: agent.succession, isListening: isListening,
          takeRejectedConnection: { state.takeRejectedConnection() },
          invitation: {
            try await InvitationOperation(agent.acting).connectionString(
              for: .worker, lifetime: .seconds(600), actor: settings.name)
          },
          client: client, clock: clock, logger: logger)
      },
      EndpointReporter(
        announcements: agent.announcements, after: agent.announcements.version,
        report: {
          // Compared with a confirmed state: a copy of this node's disk may have recorded another
          // address while this node was down.
          guard await node.confirm(within: .seconds(30)) else { return .notLeader(leader: nil) }
          return await node.report(agent.settings, isReady: nil, timeout: .seconds(30))
        }, pause: { .milliseconds(100) }, refusal: "this node's addresses were not recorded",
        clock: clock, logger: logger),
      healthRecorder, troubleReporter(node, healthRecorder),
    ] + loops(keepers(of: node), for: .controlPlane(node))
  }

  private func troubleReporter(_ node: ControlPlane, _ health: HealthRecorder) -> TroubleReporter {
    TroubleReporter(
      alerts: {
        guard node.appliedState.leader == node.context.file.nodeID else { return [] }
        let datastore = await DatastoreQueries(agent).datastoreTroubles(node)
        // Machines that are left over from a preceding cluster are no fault, and only the survey
        // speaks for the datastore.
        return datastore + health.alerts
          + agent.board.alerts.filter { $0.kind != Alert.predecessor && $0.kind != Alert.datastore }
          + agent.board.absences
      },
      report: { node.driver.post(.alerts($0)) },
      contact: { await node.driver.withReplica(\.contactToStore) },
      store: { try await ContactFile.store($0, in: node.context.directory) }, clock: clock,
      logger: logger)
  }

  private func reloadComponents() async {
    // The supervisor itself reports a component that does not come back.
    try? await agent.supervisor.value?.reloadFiles()
  }

  private func keepers(of node: ControlPlane) -> [(any Keeper)?] {
    [
      SplitBrainKeeper(log: node, client: agent.client, hosts: agent.settings.peers),
      CAKeeper(
        ownID: agent.file.nodeID, log: node,
        resume: { try await CARotator(agent).resumeRotation(node) },
        adopt: {
          try await CARotator(agent).adoptFiles()
          await reloadComponents()
        }),
      agent.file.nodeID.map { PeerFileKeeper(ownID: $0, log: node, directory: agent.directory) },
      rolloutKeeper(node),
      WorkloadAlertKeeper(log: node, check: WorkloadCheck(agent).alert),
    ] + upgradeKeepers(of: node)
  }

  /// For as long as a worker runs.
  package func ofWorker(_ worker: WorkerNode) -> [(any NodeService)?] {
    let ca = WorkerCAKeeper(
      notice: { worker.endpoints.rotation }, listChanges: worker.listChanges,
      fetch: { try await worker.ask(API.ca).certificate },
      directory: agent.directory,
      changed: {
        try agent.settings.writeKubeconfig(as: .worker)
        await reloadComponents()
      })
    let keys = BackupKeyRemovalKeeper(directory: agent.directory) {
      _ = try await worker.ask(API.keepBackupKey($0))
    }
    return loops([ca, keys], for: .worker) + [
      EndpointReporter(
        announcements: agent.announcements, after: agent.announcements.version,
        report: { await worker.report(agent.settings) },
        pause: { .milliseconds(1000 + Random.number() % 4000) },
        refusal: "this worker's address was not recorded", clock: clock, logger: logger)
    ]
  }

  /// Monitors the real API server of a control-plane node; nil if it has none.
  package func apiServerMonitor(_ node: ControlPlane) throws -> (any NodeService)? {
    guard let endpoint = agent.settings.apiserverEndpoint, let ownID = agent.file.nodeID else {
      return nil
    }
    let credentials =
      agent.settings.kubernetes == nil ? nil : agent.directory.readinessCredentials()
    let ca = try KubernetesFiles(agent.directory).caPEM()?.certificate
    return APIServerMonitor(
      endpoint: endpoint, isSupervised: credentials != nil,
      probe: APIServerProbe(
        endpoint, ca: ca, credentials: credentials, agent.context),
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
      allControllers, client: agent.kubernetes, host: ControllerCluster(agent, node),
      clock: clock, logger: logger)
    let observation = NodeObservation(controllers, through: agent.localProxy)
    node.kubernetes.replace(by: observation)
    return [
      await DatastoreServer.start(agent.context, node.datastore),
      DeferredServices(services: [controllers], log: node, clock: clock) { $0.runsKubernetes },
      failover(node, observation),
    ]
  }

  private func rolloutKeeper(_ node: ControlPlane) -> RolloutKeeper {
    let name = agent.settings.name
    return RolloutKeeper(
      log: node,
      leading: { await node.driver.withReplica(\.isLeader) ? await node.observed() : nil },
      ask: RolloutStepRunner(agent).ask,
      drain: { await KubernetesAdministrator(agent).drain($0, for: .turn) },
      rewriteSecrets: KubernetesAdministrator(agent).rewriteSecrets,
      beginWithSecrets: { try await RolloutOperation(agent.acting).beginWithSecrets(actor: name) },
      append: { try await SettingsInstaller(agent).append(.rolloutAdvanced($0), actor: name) },
      clock: clock)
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
