package import Logging
import Membership
package import NIOCore
import Platform

/// Watches this node's own Node.
package struct OwnNodeWatch: NodeService {
  private let node: ComponentNode
  private let group: any EventLoopGroup
  private let logger: Logger
  private let report: @Sendable (Bool?) -> Void

  /// - Parameter report: gets whether the Node exists; nil if that is unknown.
  package init(
    _ node: ComponentNode, group: any EventLoopGroup, logger: Logger,
    report: @escaping @Sendable (Bool?) -> Void
  ) {
    self.node = node
    self.group = group
    self.logger = logger
    self.report = report
  }

  /// Watches until the task is cancelled.
  package func run() async {
    while !Task.isCancelled {
      do { try await watch() } catch {
        logger.debug("the watch of the Node \(node.name) has ended: \(error)")
      }
      report(nil)
      try? await Task.sleep(for: .milliseconds(1000 + Random.number() % 2000))
    }
  }

  private func watch() async throws {
    guard let server = node.anyAPIServer else { return }
    let path = "/api/v1/nodes?fieldSelector=metadata.name%3D\(node.name)"
    try await KubernetesClient.with(
      server, as: .node, node.directory, group: group, patience: KubernetesClient.watchPatience
    ) { client in
      try await client.follow(path) { (change: ListChange<WatchedNode>) in
        switch change {
        case .all(let nodes): report(!nodes.isEmpty)
        case .changed: report(true)
        case .deleted: report(false)
        }
      }
    }
  }
}
