// Brings a deleted Node back. A kubelet registers only once, so it has to start again.

import Logging
package import NIOCore
import Platform
import Synchronization

extension Supervisor {
  /// Watches this node's own Node until the task is cancelled.
  package nonisolated func keepRegistered(group: any EventLoopGroup) async {
    let path = "/api/v1/nodes?fieldSelector=metadata.name%3D\(node.name)"
    while !Task.isCancelled {
      if let server = node.anyAPIServer {
        try? await KubernetesClient.with(
          server, as: .node, node.directory, group: group, patience: KubernetesClient.watchPatience
        ) { client in
          try await client.follow(path) { (change: ListChange<WatchedNode>) in
            let exists =
              switch change {
              case .all(let nodes): !nodes.isEmpty
              case .changed: true
              case .deleted: false
              }
            hasNode.withLock { $0 = exists }
          }
        }
      }
      hasNode.withLock { $0 = nil }
      try? await Task.sleep(for: .milliseconds(1000 + Random.number() % 2000))
    }
  }

  /// Has the kubelet restarted if its Node is gone. A kubelet that has never registered keeps
  /// trying by itself.
  func checkRegistration(_ state: ComponentState) {
    let exists = hasNode.withLock { $0 }
    if exists == true, state.process != nil { state.mayBeRegistered = true }
    guard exists == false, state.mayBeRegistered else { return state.unregisteredSince = nil }
    // The Node of a node that leaves is deleted, too. By then, its components have stopped.
    let since = state.unregisteredSince ?? now
    state.unregisteredSince = since
    guard now - since >= .seconds(3) else { return }
    logger.warning("the Node \(node.name) was deleted; the kubelet restarts to register again")
    (state.mustRestart, state.mayBeRegistered) = (true, false)
  }
}
