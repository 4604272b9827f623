import FeatureKit
package import Kubernetes
import Logging
import Membership
import NodeKit
package import Platform
import PodNetwork
import Projections
import Replication
import VolumesFeature

extension Services {
  /// For as long as muster runs Kubernetes on this node.
  package func beside(_ supervisor: Supervisor) -> [(any NodeService)?] {
    let keepers: [(any Keeper)?] = [
      ComponentAlertKeeper(problems: localProblems),
      settingsKeeper(),
      agent.file.nodeID.map { id in
        OwnFlagsKeeper(
          changes: supervisor.changes, flags: { await supervisor.ownFlags },
          report: {
            try await SettingsInstaller(agent).append(
              .flagsReported(id, $0), actor: agent.settings.name)
          })
      },
      OwnNodeKeeper(
        cache: ObjectCache(agent.kubernetesAsNode, clock: clock),
        report: supervisor.prerequisites.noteNode),
    ]
    let pods = agent.localProxy.map {
      PodFailover(
        supervisor: supervisor, proxy: $0, connect: agent.kubernetesOnNewConnection,
        context: agent.context, clock: clock)
    }
    return loops(keepers, for: .components(supervisor)) + [pods] + failover(beside: supervisor)
  }

  /// For as long as muster runs no Kubernetes on this node. An arbiter may lead all the same.
  package func withoutComponents() -> [(any NodeService)?] {
    let alerts = agent.file.role == .worker ? nil : ComponentAlertKeeper(problems: localProblems)
    return loops([alerts, settingsKeeper()], for: .noComponents)
  }

  /// Returns the problems of the components, and those that only the leader's controllers meet.
  private func localProblems() async -> [Alert] {
    let own = await agent.supervisor.value?.answer.alerts(on: agent.settings.name) ?? []
    guard case .controlPlane(let node) = agent.mode else { return own }
    return own + (node.kubernetes.value?.controllers.leaderAlerts ?? [])
  }

  /// Follows the settings of Kubernetes. A control-plane node without components keeps their files,
  /// since it may be the only one to survive.
  private func settingsKeeper() -> (any Keeper)? {
    let installer = SettingsInstaller(agent)
    switch agent.mode {
    case .worker(let worker):
      guard agent.componentNode != nil else { return nil }
      return SettingsKeeper(
        changes: worker.listChanges, index: { nil },
        refresh: {
          try await installer.refresh()
          return true
        })
    case .controlPlane(let node):
      let hasComponents = agent.componentNode != nil
      return SettingsKeeper(
        changes: node.applied, index: { await node.driver.withReplica { $0.cluster.setup.index } },
        refresh: {
          let setup = await node.cluster().setup
          if !hasComponents, setup.since == nil, setup.files.isEmpty { return true }
          try await installer.refresh()
          return hasComponents ? try await installer.recordExisting() : true
        })
    case .starting, .departed: return nil
    }
  }

  /// Returns the failover services of a node that runs components.
  func failover(beside supervisor: Supervisor) -> [(any NodeService)?] {
    var all: [(any NodeService)?] = [
      agent.file.nodeID.map {
        HeartbeatSender(
          cluster: agent.file.cluster, node: $0, identity: agent.identity,
          targets: { agent.otherServers.map { $0.preferring(agent.settings.peers) } },
          clock: clock)
      },
      ServiceAddressHolder(look: FloatingAddresses(agent).keepServiceAddresses, clock: clock),
      StartPermitRequester(
        prerequisites: supervisor.prerequisites, isAwaited: { await supervisor.awaitsComeback },
        changes: supervisor.changes, comeBack: { try await MachineFencer(agent).comeBack() },
        clock: clock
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
