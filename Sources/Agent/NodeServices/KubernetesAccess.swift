import Components
import Membership
import NIOCore
import NodeRuntime
import Platform

/// How a service of a control-plane node calls Kubernetes.
struct KubernetesAccess: Sendable {
  let log: any ClusterLog
  let proxy: Address?
  let context: NodeContext

  func with<Value>(watches: Bool = false, _ body: (KubernetesClient) async throws -> Value)
    async throws -> Value
  {
    guard let server = await log.apiServer(through: proxy, context) else {
      throw Failure("the cluster has no API server")
    }
    return try await KubernetesClient.with(
      server, context.directory, group: context.group,
      patience: watches ? KubernetesClient.watchPatience : .seconds(5), body)
  }
}
