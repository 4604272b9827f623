// A control-plane node's one view of Kubernetes, from which status, nodes, health, the doctor, the
// metrics and the page are made.

import Components
import Logging
import Membership
import NodeFiles
import NodeOptions
import Projections
import Proxy
import Replication
import Synchronization
import Transport

/// Watches and reconciles the Nodes while muster runs Kubernetes in this node's cluster. Arbiters
/// do that, too.
final class KubernetesObserver: Sendable {
  private let watch = NodeWatch()
  private let reconciler: NodeReconciler
  private let proxy: TCPProxy?
  private let task = Mutex<Task<Void, Never>?>(nil)

  init(_ node: ControlPlane, settings: Settings, proxy: TCPProxy?) {
    (self.proxy, reconciler) = (proxy, NodeReconciler(watch))
    let task = Task { await run(node, through: proxy == nil ? nil : settings.proxyAddress) }
    self.task.withLock { $0 = task }
  }

  func stop() async {
    guard let task = task.withLock({ $0.take() }) else { return }
    task.cancel()
    await task.value
  }

  var alerts: [Alert] { reconciler.alerts }

  func observed(in cluster: Cluster) -> ObservedKubernetes {
    let ready = proxy.map { Set($0.backends.filter(\.isReady).map(\.address)) }
    let servers = ready.map { ready in
      cluster.apiServers.filter { member in
        member.record.endpoints.apiserver.map {
          ready.contains(HostPort($0.host.description, Int($0.port)))
        } ?? false
      }
    }
    return ObservedKubernetes(
      nodes: watch.observed(in: cluster), readyServers: servers.map { Set($0.map(\.id)) })
  }

  private func run(_ node: ControlPlane, through proxy: Address?) async {
    let (context, applied) = (node.context, node.appliedState.applied)
    // Where muster runs no Kubernetes, this costs one look a second at most.
    while case let index = applied.version,
      await !node.driver.withReplica({ $0.cluster.runsKubernetes })
    {
      _ = await applied.wait(above: index, timeout: .seconds(600))
      guard (try? await Task.sleep(for: .seconds(1))) != nil else { return }
    }
    let server: @Sendable () async -> Address? = {
      if let proxy { return proxy }
      let servers = await node.driver.withReplica { $0.cluster.servingAPIServers }
      let own = servers.first { $0.id == context.file.nodeID }
      return (own ?? servers.randomElement())?.record.endpoints.apiserver
    }
    await withDiscardingTaskGroup { [watch, reconciler] tasks in
      tasks.addTask { await watch.run(context.directory, group: context.group, server: server) }
      tasks.addTask {
        await reconciler.run(
          context.directory, group: context.group, logger: context.logger, server: server
        ) { isConfirmed in
          if isConfirmed, await !node.driver.confirm(timeout: .seconds(1)) { return nil }
          return await node.driver.withReplica { $0.cluster }
        }
      }
      while !Task.isCancelled {
        let index = applied.version
        reconciler.membersChanged()
        _ = await applied.wait(above: index, timeout: .seconds(600))
        try? await Task.sleep(for: .milliseconds(200))
      }
    }
  }
}

extension ControlPlane {
  /// Returns the state, and all that this node observes now.
  func observed() async -> (cluster: Cluster, health: ObservedHealth) {
    var (cluster, health) = await driver.withReplica { ($0.cluster, $0.observedHealth) }
    if cluster.runsKubernetes {
      health.kubernetes =
        kubernetes.withLock { $0 }?.observed(in: cluster)
        ?? ObservedKubernetes(nodes: .unknown("the agent is starting"))
    }
    return (cluster, health)
  }
}
