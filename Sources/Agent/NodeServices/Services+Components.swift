import AgentAPI
package import Components
import Hooks
import Logging
import Membership
import NodeCommands
import NodeFiles
import NodeOptions
import NodeRuntime
package import Platform
import Projections
import Replication
import Schema

extension Services {
  /// For as long as muster runs Kubernetes on this node.
  package func beside(_ supervisor: Supervisor, _ conditions: LocalConditions) -> [(
    any NodeService
  )?] {
    [
      agent.file.nodeID.map {
        ComponentReporter(
          ownID: $0, problems: { await supervisor.answer.alerts(on: agent.settings.name) },
          known: agent.componentAlerts,
          servers: otherControlPlaneNodes, client: agent.client, clock: clock, logger: logger)
      },
      settingsFollower(),
      agent.file.nodeID.map { id in
        OwnFlagsReporter(
          changes: supervisor.changes, flags: { await supervisor.ownFlags },
          report: {
            try await Configuring(agent).append(.flagsReported(id, $0), actor: agent.settings.name)
          }, clock: clock)
      },
      OwnNodeWatch(supervisor.node, group: agent.httpGroup, logger: logger) {
        conditions.noteNode(exists: $0)
      },
      networkKeeper(supervisor, conditions),
      ImageKeeper(
        importer: { await supervisor.imageImporter }, conditions: conditions, clock: clock,
        logger: logger),
      TrashKeeper(folders: VolumeFolders(agent.directory), clock: clock, logger: logger),
      agent.localProxy.map {
        PodFailover(supervisor: supervisor, proxy: $0, context: agent.context, clock: clock)
      },
    ] + failover(beside: supervisor, conditions)
  }

  /// Follows the settings of Kubernetes. A control-plane node without components keeps their files,
  /// since it may be the only one to survive.
  package func settingsFollower() -> (any NodeService)? {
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

  private func networkKeeper(_ supervisor: Supervisor, _ conditions: LocalConditions) -> (
    any NodeService
  )? {
    guard let id = agent.file.nodeID else { return nil }
    let networking = Networking(agent)
    let ranges = RangeFollower(
      node: id, poll: networking.change, claim: { try await networking.claim($0, in: $1) },
      clock: clock, logger: logger)
    return NetworkKeeper(
      node: supervisor.node, cluster: agent.file.cluster,
      isWanted: { await supervisor.networkDemand.isWanted },
      wish: { await supervisor.networkDemand.wish() }, changes: supervisor.changes, ranges: ranges,
      conditions: conditions, clock: clock, logger: logger)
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
