import Basics
import EventLog
import FeatureKit
import Kubernetes
import Lifecycle
import Logging
import Membership
import NodeKit
import Platform
import Replay

/// Starts and stops the role that node.json names, with its services. Changes call it for their
/// `RoleStep`s.
final class Roles: RoleHost {
  private let agent: RunningNode
  private let notify: NoticeHandler
  let listeners: Listeners
  let services: Services
  private let proxy = ServiceStack()
  /// What serves Kubernetes and its clients, and starts again with a new CA.
  private let servers = ServiceStack()
  private let jobs = ServiceStack()
  private let besideComponents = ServiceStack()

  init(_ agent: RunningNode) {
    self.agent = agent
    let features = AgentAccess(agent).makeFeatures()
    agent.features.replace(by: features)
    let listeners = Listeners(agent, features: features)
    self.listeners = listeners
    notify = { notice in agent.tasks.start { await NoticeFollower(agent).follow(notice) } }
    services = Services(agent, features: features, notify: notify) { listeners.isClusterPortOpen }
    agent.attach(self)
  }

  func end(_ failure: Failure) { agent.end(.failure(failure)) }

  func perform(_ step: RoleStep) async throws {
    switch step {
    case .saveWaitingHooks: await saveWaitingHookTriggers()
    case .storeHookTrigger(let trigger):
      if try !agent.hooks.hasStored(trigger.hook, cluster: trigger.cluster) {
        try agent.hooks.add(trigger)
      }
    case .stopNode(let keepsKubernetes): await stopNode(keepsKubernetes: keepsKubernetes)
    case .startNode: try await startNode()
    case .removePods:
      await removePods()
    case .closeClusterPort: await listeners.closeClusterPort()
    case .openClusterPort: try await listeners.openClusterPort()
    case .restartKubernetes:
      guard case .controlPlane(let node) = agent.mode else { return }
      await releaseComponents(withdraws: true)
      try await stopComponents()
      await stopServers()
      try await agent.reload()
      agent.setKubernetesRelease(nil)
      try await startServers(node)
      await startComponents()
    case .restartServers:
      guard case .controlPlane(let node) = agent.mode else { return }
      await servers.stop()
      try await startServers(node)
    case .outdateBackups:
      await agent.backups.update(of: agent.file.cluster) {
        $0.caRetired = Timestamp.now.milliseconds
        $0.scheduled = nil
      }
    case .announce: agent.announceEndpoints()
    }
  }

  // MARK: The node

  func startNode() async throws {
    try await agent.reload()
    agent.reportedDeparture.replace(by: nil)
    // Before the datastore serves: the node may have changed its cluster while no agent ran.
    try await Supervisor.clear(agent.directory, keeping: agent.componentNode, logger: agent.logger)
    do {
      if let departure = agent.file.departed {
        agent.enter(.departed(departure))
        agent.hooks.start(.ledgerOnly, agent.hookContext)
      } else if agent.file.role == .worker {
        let worker = try await WorkerNode.start(agent.context, client: agent.client, notify: notify)
        agent.enter(.worker(worker))
        agent.hooks.start(.worker(worker), agent.hookContext)
        try writeKubeconfig(as: .worker)
        jobs.start(services.ofWorker(worker))
      } else {
        let node = try await ControlPlane.start(agent.context, notify: notify)
        agent.enter(.controlPlane(node))
        agent.hooks.start(.controlPlane(node), agent.hookContext)
        try await Supervisor.endOrphanedAPIServer(agent.directory, host: ComponentCluster(agent))
        try await startServers(node)
        jobs.start(services.ofControlPlane(node))
      }
    } catch {
      await stopNode(keepsKubernetes: true)
      throw error
    }
    await startComponents()
  }

  func stopNode(keepsKubernetes: Bool) async {
    do { try await keepsKubernetes ? releaseComponents() : stopComponents() } catch {
      // `startNode` stops them before a datastore serves, or fails.
      agent.logger.error("the components are not stopped yet: \(error)")
    }
    await agent.hooks.stop()
    let mode = agent.enter(.starting)
    await stopJobs()
    switch mode {
    // A recovery keeps the log that it has shown, and a new leader would add an event to that.
    case .controlPlane(let node): await node.stop(handsOver: agent.changes.current != .recovery)
    case .worker(let worker): await worker.stop()
    case .starting, .departed: break
    }
    await agent.failover.addresses.clear(keepsServices: keepsKubernetes)
  }

  /// Stops all services of the role. Its log and its links stay open.
  func stopJobs() async {
    await jobs.stop()
    await stopServers()
  }

  /// Stores the waiting hook triggers before this node gives up its log or its server list, so
  /// that their hooks still run. Repeated calls have no further effect.
  private func saveWaitingHookTriggers() async {
    await agent.hooks.stop()
    let directory = agent.directory
    do {
      guard HookDirectory.exists(directory), var ledger = try HookLedger.load(directory),
        ledger.cluster == agent.file.cluster
      else { return }
      if let list = ledger.list, let now = try WorkerState.load(directory)?.list {
        ledger.keep(list, now, agent.hookContext)
      }
      if let handled = ledger.handled {
        if case .controlPlane(let node) = agent.mode {
          try ledger.keep(
            node.log, after: handled, through: node.appliedState.appliedIndex, agent.hookContext)
        } else if directory.hasContent(directory.log) {
          let log = try EventLog.open(directory: directory.log, mode: .readOnly)
          defer { log.close() }
          try ledger.keep(log, after: handled, through: LogSource(log).lastIndex, agent.hookContext)
        }
      }
      try ledger.save(directory)
    } catch {
      agent.logger.warning(
        "hooks: waiting hooks will not run, because they cannot be saved: \(error)")
    }
  }

  // MARK: What a control-plane node serves to Kubernetes and its clients

  private func startServers(_ node: ControlPlane) async throws {
    try writeKubeconfig(as: .controlPlane)
    let hasOwnAPI = agent.settings.apiserverEndpoint == nil && !agent.settings.isArbiter
    servers.start([
      hasOwnAPI ? try await listeners.readOnlyAPI(of: node) : try services.apiServerMonitor(node)
    ])
    if proxy.isEmpty { proxy.start([await services.proxy(node)]) }
    servers.start(await services.behindProxy(node))
  }

  private func stopServers() async {
    await servers.stop()
    agent.controlPlaneProxy.replace(by: nil)
    await proxy.stop()
  }

  /// The node does not need this file, so a failure such as a full disk is only logged.
  private func writeKubeconfig(as role: NodeRole) throws {
    do { try agent.settings.writeKubeconfig(as: role) } catch let failure as Failure {
      agent.logger.warning("\(failure); this node serves anyway")
    }
  }

  // MARK: The components of Kubernetes

  private func startComponents() async {
    await agent.failover.addresses.clear(keepsServices: true)
    if agent.file.departed != nil || agent.settings.isArbiter {
      await removePods()
    }
    guard let node = agent.componentNode, let programDirectory = agent.settings.kubernetes else {
      return besideComponents.start(services.withoutComponents())
    }
    do { try await KernelDefaults(agent.directory).note() } catch {
      agent.logger.warning("a purge will not put back all of the kernel's settings: \(error)")
    }
    let supervisor = Supervisor(
      node, directory: programDirectory, prerequisites: Prerequisites(),
      host: ComponentCluster(agent),
      group: agent.httpGroup, logger: agent.logger)
    if let release = await supervisor.release { agent.setKubernetesRelease(release) }
    await supervisor.begin()
    agent.supervisor.replace(by: supervisor)
    besideComponents.start(services.beside(supervisor))
  }

  private func removePods() async {
    let logger = agent.logger
    do {
      try await PodRemoval.run(in: agent.directory, longestGrace: PodRemoval.graceOfChange) {
        logger.warning("\($0)")
      }
    } catch {
      // The cluster has decided the change, so it goes on.
      logger.error("\(error)")
    }
  }

  /// Stops supervising the components, which go on.
  /// - Parameter withdraws: whether the API server ends if another one is ready.
  func releaseComponents(withdraws: Bool = false) async {
    await agent.failover.addresses.resign()
    let released = agent.supervisor.replace(by: nil)
    await besideComponents.stop()
    guard let supervisor = released else { return }
    if withdraws, case .controlPlane(let node) = agent.mode {
      // Agents that stop at the same moment take turns, so that the last API server stays.
      let turn = await node.cluster().apiServers.firstIndex { $0.id == agent.file.nodeID } ?? 0
      try? await Task.sleep(for: .milliseconds(500 * min(turn, 6)))
    }
    await withdraws ? supervisor.endWithAgent() : supervisor.end()
  }

  /// Stops the components, before this node changes its cluster, or becomes an arbiter.
  private func stopComponents() async throws {
    await releaseComponents()
    await agent.failover.addresses.clear(keepsServices: false)
    defer { agent.board.forgetReports() }
    try await Supervisor.clear(agent.directory, keeping: nil, logger: agent.logger)
  }
}
