import Components
import Membership
import NodeFiles
import NodeRuntime
import Platform

/// Watches and reconciles the Nodes while muster runs Kubernetes in this node's cluster. Arbiters
/// do that, too.
struct KubernetesObserver: NodeService {
  let observation: NodeObservation
  let log: any ClusterLog
  /// The address of this node's proxy; nil if it has none.
  let proxy: Address?
  let context: NodeContext
  let clock: any ServiceClock

  func run() async {
    // Where muster runs no Kubernetes, this costs one look a second at most.
    while case let index = log.applied.version, await !log.cluster().runsKubernetes {
      await log.applied.wait(above: index)
      guard await clock.sleep(.seconds(1)) else { return }
    }
    await withDiscardingTaskGroup { tasks in
      tasks.addTask {
        await observation.watch.run(context.directory, group: context.group, server: server)
      }
      tasks.addTask {
        await observation.reconciler.run(
          context.directory, group: context.group, logger: context.logger, server: server
        ) { isConfirmed in
          if isConfirmed, await !log.confirm(within: .seconds(1)) { return nil }
          return await log.cluster()
        }
      }
      repeat {
        let index = log.applied.version
        observation.reconciler.membersChanged()
        await log.applied.wait(above: index, timeout: .seconds(600))
      } while await clock.sleep(.milliseconds(200))
    }
  }

  private func server() async -> Address? { await log.apiServer(through: proxy, context) }
}

extension ClusterLog {
  /// Returns the address of this node's proxy if it has one, else that of a serving API server.
  func apiServer(through proxy: Address?, _ context: NodeContext) async -> Address? {
    if let proxy { return proxy }
    let servers = await cluster().servingAPIServers
    let own = servers.first { $0.id == context.file.nodeID }
    return (own ?? Random.shuffled(servers).first)?.record.endpoints.apiserver
  }
}
