// Reads the addresses of a cluster's API servers from the service `kubernetes`, whose Endpoints and
// EndpointSlices the API servers maintain. A kubelet's credentials may get the Endpoints but not
// list the EndpointSlices, so the Endpoints are tried first.

import Basics
import FoundationEssentials
import Membership

/// The paths of the two objects, and the addresses in them.
enum KubernetesEndpoints {
  static let path = "/api/v1/namespaces/default/endpoints/kubernetes"
  static let slicesPath =
    "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
    + "?labelSelector=kubernetes.io%2Fservice-name%3Dkubernetes"

  private struct Port: Decodable {
    var name: String?
    var port: Int?
  }

  private struct Endpoints: Decodable {
    struct Subset: Decodable {
      struct EndpointAddress: Decodable { var ip: String }
      var addresses: [EndpointAddress]?
      var ports: [Port]?
    }
    var subsets: [Subset]?
  }

  private struct Slices: Decodable {
    struct Slice: Decodable {
      struct Endpoint: Decodable { var addresses: [String] }
      var endpoints: [Endpoint]?
      var ports: [Port]?
    }
    var items: [Slice]?
  }

  /// Returns the addresses of an `Endpoints` object, sorted and without duplicates.
  static func addresses(inEndpoints body: [UInt8]) throws -> [Address] {
    let subsets = try JSONDecoder().decode(Endpoints.self, from: Data(body)).subsets ?? []
    return addresses(subsets.map { ($0.addresses?.map(\.ip) ?? [], $0.ports ?? []) })
  }

  /// Returns the addresses of an `EndpointSliceList`, sorted and without duplicates.
  static func addresses(inSlices body: [UInt8]) throws -> [Address] {
    let slices = try JSONDecoder().decode(Slices.self, from: Data(body)).items ?? []
    return addresses(slices.map { ($0.endpoints?.flatMap(\.addresses) ?? [], $0.ports ?? []) })
  }

  /// Uses the port named `https`, else MicroK8s's.
  private static func addresses(_ groups: [(hosts: [String], ports: [Port])]) -> [Address] {
    let all = groups.flatMap { hosts, ports in
      let port = ports.first { $0.name == "https" }?.port ?? 16443
      return hosts.compactMap { text -> Address? in
        guard let host = try? Host(parsing: text), let number = UInt16(exactly: port) else {
          return nil
        }
        return Address(host: host, port: number)
      }
    }
    return Set(all).sorted()
  }
}
