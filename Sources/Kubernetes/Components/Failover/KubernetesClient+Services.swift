// Follows the Services of the type LoadBalancer, and writes their addresses.

package import Membership
import NIOHTTP1
package import Platform

extension KubernetesClient {
  private struct Slice: Decodable {
    struct Endpoint: Decodable {
      var nodeName: String?
      var conditions: [String: Bool]?
    }
    var endpoints: [Endpoint]?
  }
  private struct ServicePatch: Encodable {
    var metadata: ObjectHead
    var status: BalancedService.Status
  }

  /// Keeps a list of those that muster serves, the oldest first, until that fails.
  package func followBalancedServices(into list: Shared<[BalancedService]?>) async throws {
    defer { list.replace(by: nil) }
    var all: [String: BalancedService] = [:]
    try await follow("/api/v1/services?fieldSelector=spec.type%3DLoadBalancer") {
      (change: ListChange<BalancedService>) in
      switch change {
      case .all(let items): all = Dictionary(items.map { ($0.name, $0) }) { $1 }
      case .changed(let item): all[item.name] = item
      case .deleted(let item): all[item.name] = nil
      }
      list.replace(
        by: all.values.filter(\.isBalanced).sorted {
          ($0.metadata.creationTimestamp ?? "", $0.name) < (
            $1.metadata.creationTimestamp ?? "", $1.name
          )
        })
    }
  }

  /// Returns the names of the nodes that have a ready pod of a Service.
  package func nodes(of service: BalancedService) async throws -> Set<String> {
    let selector = percentEncoded("kubernetes.io/service-name=\(service.metadata.name ?? "")")
    let slices: [Slice] = try await list(
      "/apis/discovery.k8s.io/v1/namespaces/\(service.metadata.namespace ?? "")/endpointslices"
        + "?resourceVersion=0&labelSelector=\(selector)")
    let ready = slices.flatMap { $0.endpoints ?? [] }.filter { $0.conditions?["ready"] != false }
    return Set(ready.compactMap(\.nodeName))
  }

  /// Returns the ports that pods have on a node, for which no program listens there.
  package func hostPorts(on node: String) async throws -> [String] {
    struct Port: Decodable {
      var hostPort: Int?
      var `protocol`: String?
    }
    struct Pod: Decodable { var spec: Spec }
    struct Spec: Decodable { var containers: [Container] }
    struct Container: Decodable { var ports: [Port]? }
    let pods: [Pod] = try await list(
      "/api/v1/pods?resourceVersion=0&fieldSelector=spec.nodeName%3D\(node)")
    return pods.flatMap(\.spec.containers).flatMap { $0.ports ?? [] }.compactMap { port in
      port.hostPort.map { "\(port.protocol ?? "TCP")/\($0)" }
    }
  }

  package func publish(_ addresses: [Host], of service: BalancedService) async throws {
    let head = service.metadata
    let patch = ServicePatch(
      metadata: ObjectHead(resourceVersion: head.resourceVersion),
      status: .init(loadBalancer: .init(ingress: addresses.map { .init(ip: $0.description) })))
    let path = "/api/v1/namespaces/\(head.namespace ?? "")/services/\(head.name ?? "")/status"
    try await send(.PATCH, path, patch, tolerating: [404, 409])
  }
}
