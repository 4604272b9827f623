// The kinds of objects in a node's Kubernetes API, and the discovery documents that list them.
//
// Pods, events and leases are always empty and not in discovery. They can be listed only because
// `kubectl describe node` requests them without discovery.

package import Basics
import Membership
import Replay

/// A kind of object in the Kubernetes API.
package enum KubernetesKind: String, CaseIterable, Sendable {
  case nodes
  case namespaces
  case services
  case endpoints
  case endpointSlices = "endpointslices"
  case pods
  case events
  case leases

  /// The API group; empty for the core group. The version of every group is v1.
  var group: String {
    switch self {
    case .nodes, .namespaces, .services, .endpoints, .pods, .events: ""
    case .endpointSlices: "discovery.k8s.io"
    case .leases: "coordination.k8s.io"
    }
  }

  package var apiVersion: String { group.isEmpty ? "v1" : group + "/v1" }

  package var kind: String {
    switch self {
    case .nodes: "Node"
    case .namespaces: "Namespace"
    case .services: "Service"
    case .endpoints: "Endpoints"
    case .endpointSlices: "EndpointSlice"
    case .pods: "Pod"
    case .events: "Event"
    case .leases: "Lease"
    }
  }

  var singular: String { kind.lowercased() }

  var shortNames: [String] {
    switch self {
    case .nodes: ["no"]
    case .namespaces: ["ns"]
    case .services: ["svc"]
    case .endpoints: ["ep"]
    case .endpointSlices, .pods, .events, .leases: []
    }
  }

  /// The categories; `all` means that `kubectl get all` includes the kind.
  var categories: [String] { self == .services ? ["all"] : [] }

  var isNamespaced: Bool { self != .nodes && self != .namespaces }

  /// The name with its group, as in messages: `endpointslices.discovery.k8s.io`.
  var qualified: String { group.isEmpty ? rawValue : rawValue + "." + group }

  /// The kinds that are in discovery.
  static let served: [KubernetesKind] = [
    .nodes, .namespaces, .services, .endpoints, .endpointSlices,
  ]

  static let verbs = ["get", "list", "watch"]
}

/// The documents that tell clients which kinds there are.
package enum KubernetesDiscovery {
  /// The answer to `GET /`.
  package static var root: JSONValue {
    let groups = namedGroups.flatMap { ["/apis/\($0)", "/apis/\($0)/v1"] }
    let paths =
      ["/api", "/api/v1", "/apis"] + groups + ["/healthz", "/livez", "/readyz", "/version"]
    return .object([("paths", .strings(paths))])
  }

  /// The answer to `GET /api`.
  package static var coreVersions: JSONValue {
    .object([
      ("kind", .string("APIVersions")), ("versions", .strings(["v1"])),
      ("serverAddressByClientCIDRs", .array([])),
    ])
  }

  /// The answer to `GET /apis`.
  package static var groups: JSONValue {
    .object([
      ("kind", .string("APIGroupList")), ("apiVersion", .string("v1")),
      ("groups", .objects(namedGroups) { group($0) }),
    ])
  }

  /// Returns the answer to `GET /apis/GROUP`; nil if there is no such group.
  package static func group(named name: String) -> JSONValue? {
    guard namedGroups.contains(name) else { return nil }
    return .object([("kind", .string("APIGroup")), ("apiVersion", .string("v1"))] + group(name))
  }

  /// Returns the answer to `GET /api/v1` or `/apis/GROUP/v1`; nil if there is no such group.
  package static func resources(group: String) -> JSONValue? {
    let kinds = KubernetesKind.served.filter { $0.group == group }
    guard !kinds.isEmpty else { return nil }
    return .object([
      ("kind", .string("APIResourceList")), ("apiVersion", .string("v1")),
      ("groupVersion", .string(kinds[0].apiVersion)), ("resources", .array(kinds.map(resource))),
    ])
  }

  /// Returns the answer to `GET /api` or `/apis` with all resources, which kubectl requests from
  /// 1.26 on.
  /// - Parameter version: `v2` or `v2beta1`.
  package static func aggregated(core: Bool, version: String) -> JSONValue {
    let items = JSONValue.objects(core ? [""] : namedGroups) { group in
      let kinds = KubernetesKind.served.filter { $0.group == group }
      let v1 = JSONValue.object([
        ("version", .string("v1")), ("resources", .array(kinds.map(aggregatedResource))),
        ("freshness", .string("Current")),
      ])
      let name: [(String, JSONValue)] = group.isEmpty ? [] : [("name", .string(group))]
      return [("metadata", .object(name)), ("versions", .array([v1]))]
    }
    return .object([
      ("kind", .string("APIGroupDiscoveryList")),
      ("apiVersion", .string("apidiscovery.k8s.io/" + version)), ("metadata", .object([])),
      ("items", items),
    ])
  }

  private static var namedGroups: [String] {
    KubernetesKind.served.map(\.group).filter { !$0.isEmpty }.withoutRepeats
  }

  private static func group(_ name: String) -> [(String, JSONValue)] {
    let version = JSONValue.object([
      ("groupVersion", .string(name + "/v1")), ("version", .string("v1")),
    ])
    return [
      ("name", .string(name)), ("versions", .array([version])), ("preferredVersion", version),
    ]
  }

  private static func resource(_ kind: KubernetesKind) -> JSONValue {
    .object(
      [
        ("name", .string(kind.rawValue)), ("singularName", .string(kind.singular)),
        ("namespaced", .bool(kind.isNamespaced)), ("kind", .string(kind.kind)),
        ("verbs", .strings(KubernetesKind.verbs)),
      ] + names(kind))
  }

  private static func aggregatedResource(_ kind: KubernetesKind) -> JSONValue {
    .object(
      [
        ("resource", .string(kind.rawValue)),
        (
          "responseKind",
          .object([
            ("group", .string(kind.group)), ("version", .string("v1")),
            ("kind", .string(kind.kind)),
          ])
        ),
        ("scope", .string(kind.isNamespaced ? "Namespaced" : "Cluster")),
        ("singularResource", .string(kind.singular)), ("verbs", .strings(KubernetesKind.verbs)),
      ] + names(kind))
  }

  private static func names(_ kind: KubernetesKind) -> [(String, JSONValue)] {
    (kind.shortNames.isEmpty ? [] : [("shortNames", .strings(kind.shortNames))])
      + (kind.categories.isEmpty ? [] : [("categories", .strings(kind.categories))])
  }
}
