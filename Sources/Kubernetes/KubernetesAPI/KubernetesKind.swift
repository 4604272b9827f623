// The kinds of objects in a node's Kubernetes API, and the discovery documents that list them.
//
// Pods, events and leases are always empty and not in discovery. They can be listed only because
// `kubectl describe node` requests them without discovery.

package import EventHistory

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
  package static var root: Document {
    let groups = namedGroups.flatMap { ["/apis/\($0)", "/apis/\($0)/v1"] }
    let paths =
      ["/api", "/api/v1", "/apis"] + groups + ["/healthz", "/livez", "/readyz", "/version"]
    return .object([("paths", .texts(paths))])
  }

  /// The answer to `GET /api`.
  package static var coreVersions: Document {
    .object([
      ("kind", .text("APIVersions")), ("versions", .texts(["v1"])),
      ("serverAddressByClientCIDRs", .list([])),
    ])
  }

  /// The answer to `GET /apis`.
  package static var groups: Document {
    .object([
      ("kind", .text("APIGroupList")), ("apiVersion", .text("v1")),
      ("groups", .objects(namedGroups) { group($0) }),
    ])
  }

  /// Returns the answer to `GET /apis/GROUP`; nil if there is no such group.
  package static func group(named name: String) -> Document? {
    guard namedGroups.contains(name) else { return nil }
    return .object([("kind", .text("APIGroup")), ("apiVersion", .text("v1"))] + group(name))
  }

  /// Returns the answer to `GET /api/v1` or `/apis/GROUP/v1`; nil if there is no such group.
  package static func resources(group: String) -> Document? {
    let kinds = KubernetesKind.served.filter { $0.group == group }
    guard !kinds.isEmpty else { return nil }
    return .object([
      ("kind", .text("APIResourceList")), ("apiVersion", .text("v1")),
      ("groupVersion", .text(kinds[0].apiVersion)), ("resources", .list(kinds.map(resource))),
    ])
  }

  /// Returns the answer to `GET /api` or `/apis` with all resources, which kubectl requests from
  /// 1.26 on.
  /// - Parameter version: `v2` or `v2beta1`.
  package static func aggregated(core: Bool, version: String) -> Document {
    let items = Document.objects(core ? [""] : namedGroups) { group in
      let kinds = KubernetesKind.served.filter { $0.group == group }
      let v1 = Document.object([
        ("version", .text("v1")), ("resources", .list(kinds.map(aggregatedResource))),
        ("freshness", .text("Current")),
      ])
      let name: [(String, Document)] = group.isEmpty ? [] : [("name", .text(group))]
      return [("metadata", .object(name)), ("versions", .list([v1]))]
    }
    return .object([
      ("kind", .text("APIGroupDiscoveryList")),
      ("apiVersion", .text("apidiscovery.k8s.io/" + version)), ("metadata", .object([])),
      ("items", items),
    ])
  }

  private static var namedGroups: [String] {
    KubernetesKind.served.map(\.group).filter { !$0.isEmpty }.withoutRepeats
  }

  private static func group(_ name: String) -> [(String, Document)] {
    let version = Document.object([
      ("groupVersion", .text(name + "/v1")), ("version", .text("v1")),
    ])
    return [
      ("name", .text(name)), ("versions", .list([version])), ("preferredVersion", version),
    ]
  }

  private static func resource(_ kind: KubernetesKind) -> Document {
    .object(
      [
        ("name", .text(kind.rawValue)), ("singularName", .text(kind.singular)),
        ("namespaced", .bool(kind.isNamespaced)), ("kind", .text(kind.kind)),
        ("verbs", .texts(KubernetesKind.verbs)),
      ] + names(kind))
  }

  private static func aggregatedResource(_ kind: KubernetesKind) -> Document {
    .object(
      [
        ("resource", .text(kind.rawValue)),
        (
          "responseKind",
          .object([
            ("group", .text(kind.group)), ("version", .text("v1")), ("kind", .text(kind.kind)),
          ])
        ),
        ("scope", .text(kind.isNamespaced ? "Namespaced" : "Cluster")),
        ("singularResource", .text(kind.singular)), ("verbs", .texts(KubernetesKind.verbs)),
      ] + names(kind))
  }

  private static func names(_ kind: KubernetesKind) -> [(String, Document)] {
    (kind.shortNames.isEmpty ? [] : [("shortNames", .texts(kind.shortNames))])
      + (kind.categories.isEmpty ? [] : [("categories", .texts(kind.categories))])
  }
}
