import AgentAPI
package import Components
import ControllerLoop
import Distribution
import Hooks
import Logging
import Membership
import NodeCommands
import NodeFiles
import NodeOptions
import NodeRuntime
package import Platform
import PodNetwork
import Projections
import Replication
import Schema
import Volumes

extension Services {
  /// For as long as muster runs Kubernetes on this node.
  package func beside(_ supervisor: Supervisor, _ conditions: LocalConditions) -> [(
    any NodeService
  )?] {
    let trashAlert = Shared<Alert?>(nil)
    let pressureAlert = Shared<Alert?>(nil)
    let policyAlert = Shared<Alert?>(nil)
    let archiveAlert = Shared<Alert?>(nil)
    let desk = NetworkDesk()
    return [
      problemReporter(with: trashAlert, pressureAlert, policyAlert, archiveAlert),
      settingsFollower(),
      agent.file.nodeID.map { id in
        OwnFlagsReporter(
          changes: supervisor.changes, flags: { await supervisor.ownFlags },
          report: {
            try await Configuring(agent).append(.flagsReported(id, $0), actor: agent.settings.name)
          }, clock: clock)
      },
      OwnNodeWatch(
        name: supervisor.node.name, kubernetes: agent.kubernetesAsNode, alert: pressureAlert,
        clock: clock, logger: logger
      ) {
        conditions.noteNode(exists: $0)
      },
      networkKeeper(supervisor, conditions, desk, policyAlert: policyAlert),
      ImageKeeper(
        importer: { await supervisor.imageImporter }, conditions: conditions, clock: clock,
        logger: logger),
      ArchiveKeeper(
        name: supervisor.node.name, changes: supervisor.changes,
        wanted: { await supervisor.wantedArchives }, importer: { await supervisor.imageImporter },
        source: NodeArchives(agent), conditions: conditions, alert: archiveAlert, clock: clock,
        logger: logger),
      ProgramSweeper(
        store: ProgramStore(agent.directory), settings: { try await Configuring(agent).refresh() },
        clock: clock, logger: logger),
      TrashKeeper(
        folders: VolumeFolders(agent.directory), node: agent.settings.name, space: DiskSpace.init,
        givesWay: { await trashGivesWay(supervisor) }, alert: trashAlert, clock: clock,
        logger: logger),
      agent.localProxy.map {
        PodFailover(
          supervisor: supervisor, proxy: $0, connect: agent.kubernetesOnNewConnection,
          context: agent.context, clock: clock)
      },
    ] + failover(beside: supervisor, conditions) + probes(beside: supervisor, desk)
  }

  /// For as long as muster runs no Kubernetes on this node. An arbiter may lead all the same.
  package func withoutComponents() -> [(any NodeService)?] {
    let programAlert = Shared<Alert?>(nil)
    let fetcher = programFetcher(programAlert)
    if case .controlPlane = agent.mode {
      return [problemReporter(with: programAlert), settingsFollower(), fetcher]
    }
    return [
      fetcher == nil ? nil : problemReporter(with: programAlert), settingsFollower(), fetcher,
    ]
  }

  /// Asks the cluster, since a worker follows a setting that restarts nothing a minute late.
  private func trashGivesWay(_ supervisor: Supervisor) async -> Bool {
    do {
      try await Configuring(agent).refresh()
    } catch {
      logger.debug("the last known value of trash-gives-way counts: \(error)")
    }
    return await supervisor.trashGivesWay
  }

  private func programFetcher(_ alert: Shared<Alert?>) -> (any NodeService)? {
    let settings = agent.settings
    guard settings.takesPrograms, !settings.isArbiter, settings.kubernetes == nil else {
      return nil
    }
    let changes: VersionSignal
    let wanted: @Sendable () async throws -> ProgramSet?
    switch agent.mode {
    case .controlPlane(let node):
      changes = node.applied
      wanted = { await node.cluster().setup.programs }
    // A machine that joined as a worker and took no programs may have a kubelet of its own.
    case .worker(let worker) where agent.file.roleIndex != nil:
      changes = worker.listChanges
      wanted = { try await Configuring(agent).refresh().programs.flatMap(ProgramSet.init) }
    default: return nil
    }
    let provisioning = Provisioning(agent)
    return ProgramFetcher(
      changes: changes, wanted: wanted, node: settings.name,
      directoryOption: agent.directory.option, fetch: provisioning.obtain,
      begin: provisioning.beginKubernetes, alert: alert, clock: clock, logger: logger)
  }

  /// - Parameter alerts: the problems that other services of the list have found.
  private func problemReporter(with alerts: Shared<Alert?>...) -> (any NodeService)? {
    guard let id = agent.file.nodeID else { return nil }
    return ComponentReporter(
      ownID: id, problems: { await localProblems() + alerts.compactMap(\.value) },
      known: agent.componentAlerts,
      servers: otherControlPlaneNodes, client: agent.client, clock: clock, logger: logger)
  }

  /// Returns the problems with Kubernetes that no other node can see.
  private func localProblems() async -> [Alert] {
    let ofComponents = await agent.supervisor.value?.answer.alerts(on: agent.settings.name) ?? []
    let own = ofComponents + agent.probes.summary.failures
    guard case .controlPlane(let node) = agent.mode else { return own }
    let ofArchive = agent.archive.alert.value.map { [$0] } ?? []
    return own + ofArchive + (node.kubernetes.value?.controllers.leaderAlerts ?? [])
  }

  /// Follows the settings of Kubernetes. A control-plane node without components keeps their files,
  /// since it may be the only one to survive.
  private func settingsFollower() -> (any NodeService)? {
    let configuring = Configuring(agent)
    switch agent.mode {
    case .worker(let worker):
      guard agent.componentNode != nil else { return nil }
      return SettingsFollower(
        changes: worker.listChanges, index: { nil },
        refresh: {
          try await configuring.refresh()
          return true
        }, clock: clock, logger: logger)
    case .controlPlane(let node):
      let hasComponents = agent.componentNode != nil
      return SettingsFollower(
        changes: node.applied, index: { await node.driver.withReplica { $0.cluster.setup.index } },
        refresh: {
          if !hasComponents, await node.cluster().setup.since == nil { return true }
          try await configuring.refresh()
          return hasComponents ? try await configuring.recordExisting() : true
        }, clock: clock, logger: logger)
    case .starting, .departed: return nil
    }
  }

  private func networkKeeper(
    _ supervisor: Supervisor, _ conditions: LocalConditions, _ desk: NetworkDesk,
    policyAlert: Shared<Alert?>
  ) -> (any NodeService)? {
    guard let id = agent.file.nodeID else { return nil }
    let networking = Networking(agent)
    let ranges = RangeFollower(
      node: id, poll: networking.change, claim: { try await networking.claim($0, in: $1) },
      clock: clock, logger: logger)
    return NetworkKeeper(
      node: supervisor.node, cluster: agent.file.cluster,
      isWanted: { await supervisor.networkDemand.isWanted },
      wish: { await supervisor.networkDemand.wish() }, changes: supervisor.changes, ranges: ranges,
      conditions: conditions, desk: desk,
      keepPolicies: { await keepPolicies(as: $0, on: supervisor.node, alert: policyAlert) },
      clock: clock, logger: logger)
  }

  private func keepPolicies(as wish: NetworkWish, on node: ComponentNode, alert: Shared<Alert?>)
    async
  {
    let firewall = KernelPolicyFirewall(node.directory)
    guard wish.hasPolicies else {
      do { try await firewall.remove() } catch {
        logger.warning("the rules of the NetworkPolicies are not removed: \(error)")
      }
      return
    }
    let guarding = Guarding(agent)
    let keeper = PolicyKeeper(
      name: node.name, firewall: firewall, starting: agent.startingPods,
      poll: { try await guarding.update(after: $0) }, publish: guarding.publish, alert: alert,
      clock: clock, logger: logger)
    await keeper.keep(in: wish.ranges.whole)
  }

  /// Those of a node that runs components.
  func failover(beside supervisor: Supervisor, _ conditions: LocalConditions) -> [(
    any NodeService
  )?] {
    var all: [(any NodeService)?] = [
      agent.file.nodeID.map {
        HeartbeatSender(
          cluster: agent.file.cluster, node: $0,
          targets: { otherControlPlaneNodes().map { $0.preferring(agent.settings.peers) } },
          clock: clock)
      },
      ServiceAddressKeeper(look: Floating(agent).keepServiceAddresses, clock: clock),
      ComebackReporter(
        conditions: conditions, isAwaited: { await supervisor.awaitsComeback },
        changes: supervisor.changes, comeBack: { try await Fencing(agent).comeBack() }, clock: clock
      ),
    ]
    if case .controlPlane(let node) = agent.mode {
      all.append(
        ForeignAddressServer(
          log: node, supervisor: supervisor, context: agent.context, clock: clock))
    }
    return all
  }
}
