// How a node reaches the API servers.

import Basics
package import Kubernetes
import Membership
import NodeKit
import Platform

extension RunningNode {
  /// Calls Kubernetes with all rights, which only a control-plane node can.
  package var kubernetes: KubernetesClient {
    KubernetesClient(HTTPTransport(administratorConnection, servers: apiServers))
  }

  /// Returns such a client with a connection of its own. The proxy leads a new connection past a
  /// server that has just failed, where the lasting one may still hang.
  package func kubernetesOnNewConnection() -> KubernetesClient {
    KubernetesClient(HTTPTransport(administratorConnection.another(), servers: apiServers))
  }

  /// Calls Kubernetes as this node, which may read Nodes.
  package var kubernetesAsNode: KubernetesClient {
    KubernetesClient(HTTPTransport(nodeConnection, servers: apiServers))
  }

  /// Calls Kubernetes as this node's kubelet.
  package var kubernetesAsKubelet: KubernetesClient {
    KubernetesClient(
      HTTPTransport(nodeConnection, as: .kubelet(node: file.name), servers: apiServers))
  }

  /// Calls Kubernetes as kube-proxy.
  package var kubernetesAsKubeProxy: KubernetesClient {
    KubernetesClient(HTTPTransport(nodeConnection, as: .kubeProxy, servers: apiServers))
  }

  /// Returns this node's proxy, which finds a server also while the node's own has withdrawn.
  /// Without a proxy, it returns the servers themselves, the node's own first.
  private func apiServers() async -> [Address] {
    if controlPlaneProxy.value != nil { return [settings.proxyAddress] }
    let local = [supervisor.value?.node.anyAPIServer].compactMap(\.self)
    guard case .controlPlane(let node) = mode else { return local }
    let serving = await node.cluster().servingAPIServers
    let own = serving.filter { $0.id == file.nodeID }
    let others = serving.filter { $0.id != file.nodeID }
    let recorded = (own + others).compactMap(\.record.endpoints.apiserver)
    return recorded + local.filter { !recorded.contains($0) }
  }
}
