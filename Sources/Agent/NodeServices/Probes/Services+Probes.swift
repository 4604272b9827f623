import AgentAPI
import Components
import Logging
import Membership
import NodeCommands
import NodeFiles
import NodeOptions
import NodeRuntime
import Platform
import PodNetwork
import Probes
import Replication

extension Services {
  /// What a node with components runs to find out whether pods work there.
  func probes(beside supervisor: Supervisor, _ desk: NetworkDesk) -> [(any NodeService)?] {
    let name = supervisor.node.name
    let machine = SystemProbeSender(in: nil, clock: clock)
    let pods = WaitingPods(
      on: name, kubernetes: agent.kubernetesAsKubelet, clock: clock, logger: logger)
    return [
      pods,
      PodStartProbe(
        name: name, demand: { await supervisor.probeDemand }, waitingPods: pods.withoutSandbox,
        board: agent.probes, clock: clock, logger: logger),
      PodNetworkProbe(
        name: name, demand: { await supervisor.probeDemand }, desk: desk,
        pod: SystemProbeSender(in: ProbePlaces.pod, clock: clock), machine: machine,
        nameIfExpected: nameIfExpected,
        setTunnel: { isTaken, own in
          try TunnelChoice(agent.directory).set(isTaken)
          guard let ranges = await supervisor.networkDemand.wish()?.ranges else { return }
          try await Networking(agent).claim(own, in: ranges)
        }, board: agent.probes, clock: clock, logger: logger),
      memberProbe(from: machine),
    ]
  }

  private func nameIfExpected(_ id: NodeID) async -> String? {
    do { return try await Networking(agent).name(ofProbed: id) } catch {
      logger.debug("it is not known whether the node \(id) should answer probes: \(error)")
      return nil
    }
  }

  private func memberProbe(from machine: any ProbeSender) -> (any NodeService)? {
    guard case .controlPlane(let node) = agent.mode, let id = agent.file.nodeID else { return nil }
    return MemberProbe(
      ownID: id, log: node,
      isPresent: { member in
        let isSilent = agent.failover.signs.withLock { $0.missesAgent(member.id, at: clock.time) }
        return !isSilent && node.kubernetes.value?.isUnready(member.name) != true
      }, address: { NodeAddress($0).preferring(agent.settings.peers).address }, sender: machine,
      board: agent.probes, clock: clock)
  }
}
