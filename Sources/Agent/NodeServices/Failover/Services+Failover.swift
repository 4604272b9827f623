import AgentAPI
import Components
import Membership
import NodeCommands
import NodeFiles
import NodeOptions
import NodeRuntime
import Platform

extension Services {
  /// Those of a control-plane node. They cost nothing until the cluster has settings.
  func failover(_ node: ControlPlane, _ observation: NodeObservation, proxy: Address?)
    -> (any NodeService)?
  {
    guard let id = agent.file.nodeID else { return nil }
    let (memory, fencing, floating) = (agent.failover, Fencing(agent), Floating(agent))
    let (settings, clock) = (agent.settings, SystemClock())
    let api = KubernetesAccess(log: node, proxy: proxy, context: agent.context)
    let isLeading: @Sendable () -> Bool = { node.appliedState.leader == id }
    let all: [any NodeService] = [
      HeartbeatReceiver(
        cluster: agent.file.cluster, node: id, host: settings.listen,
        port: settings.clusterAddress.port, isMember: { node.memberDirectory.contains($0) },
        signs: memory.signs, clock: clock),
      KubeletFinder(log: node, signs: memory.signs, reaches: fencing.reachesKubelet, clock: clock),
      OutageDetector(
        log: node, isLeading: isLeading, signs: memory.signs,
        isUnready: observation.watch.isUnready,
        survey: fencing.survey, record: fencing.record, clock: clock),
      OutageResponder(
        log: node, isLeading: isLeading, memory: memory, nodes: observation.watch,
        claims: observation.addOns.claims, api: api,
        record: fencing.record, clock: clock),
      AddressKeeper(
        log: node, isLeading: isLeading, memory: memory, nodes: floating, record: fencing.record,
        clock: clock),
      LoadBalancerKeeper(
        log: node, isLeading: isLeading, memory: memory, nodes: floating, api: api, clock: clock),
    ]
    return OnceSetUp(log: node, services: all, clock: clock)
  }
}

/// Runs services once the log has the settings of Kubernetes.
private struct OnceSetUp: NodeService {
  let log: any ClusterLog
  let services: [any NodeService]
  let clock: any ServiceClock

  func run() async {
    while case let index = log.applied.version, await log.cluster().setup.since == nil {
      await log.applied.wait(above: index)
      guard await clock.sleep(.seconds(1)) else { return }
    }
    await withDiscardingTaskGroup { tasks in
      for service in services { tasks.addTask { await service.run() } }
    }
  }
}
