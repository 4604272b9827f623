import Basics
import FeatureKit
import Kubernetes
import Logging
import Membership
import NodeKit
import Platform
import Rules

extension Services {
  /// What a control-plane node runs to find dead machines and to move floating addresses.
  func failover(_ node: ControlPlane, _ observation: NodeObservation) -> (any NodeService)? {
    guard let id = agent.file.nodeID else { return nil }
    let memory = agent.failover
    let fencer = MachineFencer(agent)
    let isLeading: @Sendable () -> Bool = { node.appliedState.leader == id }
    let all: [any NodeService] = [
      HeartbeatReceiver(
        cluster: agent.file.cluster, node: id, identity: agent.identity,
        host: agent.settings.listen,
        port: agent.settings.clusterAddress.port, members: { node.memberDirectory },
        signs: memory.signs, clock: clock),
      KubeletFinder(log: node, signs: memory.signs, reaches: fencer.reachesKubelet, clock: clock),
      DeadDiskReporter(node: id, board: agent.board, memory: memory, clock: clock),
      OutageDetector(
        log: node, isLeading: isLeading, signs: memory.signs, isUnready: observation.isUnready,
        survey: fencer.survey,
        foundMissing: { name in
          logger.notice("\(name) is missing: no server reaches it")
          memory.newlyMissing.raise()
        }, record: recorder(of: "that a node is down"), clock: clock),
      AddressAssigner(
        log: node, isLeading: isLeading, memory: memory,
        candidates: { observation.controllers.controller(LoadBalancerController.self)?.candidates },
        nodes: FloatingAddresses(agent), record: recorder(of: "who holds an address"),
        clock: clock),
    ]
    return DeferredServices(services: all, log: node, clock: clock) { $0.setup.since != nil }
  }

  /// Returns a function that appends an event, and logs the first of a series of failures.
  private func recorder(of fact: String) -> @Sendable (FailoverEvent) async -> Bool {
    let isFailing = Shared(false)
    return { event in
      do {
        try await MachineFencer(agent).record(event)
        isFailing.replace(by: false)
        return true
      } catch {
        let isFirst = !isFailing.replace(by: true)
        if isFirst, !Task.isCancelled { logger.warning("cannot record \(fact): \(error)") }
        return false
      }
    }
  }
}
