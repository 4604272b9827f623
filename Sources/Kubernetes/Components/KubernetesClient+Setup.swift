// Requests about what the log has of Kubernetes: its ranges, its key for Secrets and its CA.

import AsyncHTTPClient
package import Membership
import NIOCore
import NIOHTTP1
import Platform

extension KubernetesClient {
  private struct Addressed: Decodable {
    struct Spec: Decodable {
      var clusterIP: String?
      var podCIDR: String?
    }
    var spec: Spec?
  }

  /// Returns whether the Service `kubernetes` and the Nodes have their addresses from these ranges.
  package func uses(_ ranges: ClusterRanges) async throws -> Bool {
    guard let pods = AddressRange.list(ranges.pods),
      let services = AddressRange.list(ranges.services),
      let service: Addressed = try await get("/api/v1/namespaces/default/services/kubernetes")
    else { return false }
    let nodes: [Addressed] = try await list("/api/v1/nodes")
    let given = nodes.compactMap { $0.spec?.podCIDR.flatMap { AddressRange($0) } }
    // Some network plugins give out addresses of their own, and Nodes have none then.
    return [nil, "\(services[0][1])"].contains(service.spec?.clusterIP)
      && (given.isEmpty || given.contains { $0.overlaps(pods[0]) })
  }

  /// Returns the first range of pods that a Node has.
  package func podRange(of node: String) async throws -> AddressRange? {
    let object: Addressed? = try await get("/api/v1/nodes/\(node)")
    return object?.spec?.podCIDR.flatMap { AddressRange($0) }
  }

  /// Has one page of Secrets written with the newest key. An API server stores an update without a
  /// change only if the Secret has another key.
  /// - Parameter page: what the last call returned; nil for the first.
  /// - Returns: nil after the last page.
  package func rewriteSecrets(page: String?) async throws -> String? {
    let path =
      "/api/v1/secrets?limit=48"
      + (page.map { $0.isEmpty ? "" : "&continue=" + percentEncoded($0) } ?? "")
    let heads = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
    // A page that was compacted away begins the list again.
    guard let bytes = try await send(.GET, path, accepting: heads, tolerating: [410]) else {
      return ""
    }
    let list = try JSON.decode(ObjectList<Head>.self, bytes)
    let paths = (list.items ?? []).map {
      "/api/v1/namespaces/\($0.metadata.namespace ?? "")/secrets/\($0.metadata.name ?? "")"
    }
    try await withThrowingDiscardingTaskGroup { calls in
      for lane in 0..<4 {
        calls.addTask {
          for place in stride(from: lane, to: paths.count, by: 4) {
            try await send(.PATCH, paths[place], [String: String](), tolerating: [404])
          }
        }
      }
    }
    return list.metadata?.continue.flatMap { $0.isEmpty ? nil : $0 }
  }

  /// Has the API servers write anew whom extensions should trust. They only ever add to that list.
  package func resetExtensionTrust() async throws {
    let path = "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication"
    try await send(.DELETE, path, tolerating: [404])
  }
}
