// Tables for kubectl (meta.k8s.io, Table). kubectl prints them as they are, and columns of priority
// 1 only with `-o wide`. The first five columns of a node are those of real clusters, so that
// scripts that count columns work.

package import Basics
import Membership
import Projections
import Replay

package struct KubernetesTable {
  /// `v1` or `v1beta1`.
  package var version: String
  package var include: Include
  package var kind: KubernetesKind
  /// The current time, from which the ages follow.
  package var now: Timestamp

  package init(
    version: String = "v1", include: Include = .metadata, kind: KubernetesKind, now: Timestamp
  ) {
    self.version = version
    self.include = include
    self.kind = kind
    self.now = now
  }

  /// The object that comes with each row.
  package enum Include: String {
    case metadata = "Metadata"
    case object = "Object"
    case none = "None"
  }

  /// Returns the table as JSON.
  /// - Parameters:
  ///   - metadata: the metadata of the list.
  ///   - hasColumns: whether to define the columns. A watch does so in its first event only.
  package func document(
    _ objects: [KubernetesObject], metadata: JSONValue, hasColumns: Bool = true
  ) -> JSONValue {
    .object([
      ("kind", .string("Table")), ("apiVersion", .string("meta.k8s.io/" + version)),
      ("metadata", metadata),
      ("columnDefinitions", hasColumns ? .array(columns) : .null),
      ("rows", .array(objects.map(row))),
    ])
  }

  private func column(_ name: String, format: String = "", priority: Int = 0) -> JSONValue {
    .object([
      ("name", .string(name)), ("type", .string("string")), ("format", .string(format)),
      ("description", .string("")), ("priority", .number(priority)),
    ])
  }

  private func row(_ object: KubernetesObject) -> JSONValue {
    var fields: [(String, JSONValue)] = [("cells", .strings(cells(object)))]
    switch include {
    case .none: break
    case .object: fields.append(("object", object.document))
    case .metadata:
      fields.append(("object", Self.partial(object, version: version)))
    }
    return .object(fields)
  }

  /// Returns only the metadata of an object.
  package static func partial(_ object: KubernetesObject, version: String) -> JSONValue {
    .object([
      ("kind", .string("PartialObjectMetadata")),
      ("apiVersion", .string("meta.k8s.io/" + version)), ("metadata", object.metadata),
    ])
  }

  private var columns: [JSONValue] {
    let names: [String] =
      switch kind {
      case .nodes: ["Status", "Roles", "Age", "Version"]
      case .namespaces: ["Status", "Age"]
      case .services: ["Type", "Cluster-IP", "External-IP", "Port(s)", "Age"]
      case .endpoints: ["Endpoints", "Age"]
      case .endpointSlices: ["AddressType", "Ports", "Endpoints", "Age"]
      case .pods: ["Ready", "Status", "Restarts", "Age"]
      case .events: ["Type", "Reason", "Object", "Message", "Age"]
      case .leases: ["Holder", "Age"]
      }
    let wide =
      kind == .nodes
      ? ["Internal-IP", "External-IP", "Datastore", "Failure-Domain"]
      : kind == .services ? ["Selector"] : []
    return [column("Name", format: "name")] + names.map { column($0) }
      + wide.map { column($0, priority: 1) }
  }

  private func cells(_ object: KubernetesObject) -> [String] {
    let age = Age(now - object.created).description
    let none = "<none>"
    switch object.content {
    case .node(let node):
      return [
        object.name, node.status == .ready ? "Ready" : "NotReady",
        node.record.role == .controlPlane ? "control-plane" : none, age,
        node.record.program, node.record.endpoints.cluster.host.description, none,
        node.datastoreRole?.name ?? none, node.record.failureDomain,
      ]
    case .namespace: return [object.name, "Active", age]
    case .service: return [object.name, "ClusterIP", "None", none, "443/TCP", age, none]
    case .endpoints(let servers):
      return [object.name, Self.abbreviatedList(servers.map(\.address.description)), age]
    case .slice(let servers):
      return [
        object.name, servers.first?.address.host.family ?? none,
        servers.first.map { "\($0.address.port)" } ?? none,
        Self.abbreviatedList(servers.map(\.address.host.description)), age,
      ]
    }
  }

  /// Joins texts and, like kubectl, abbreviates more than three.
  private static func abbreviatedList(_ all: [String]) -> String {
    if all.isEmpty { return "<none>" }
    let shown = all.prefix(3).joined(separator: ",")
    return all.count > 3 ? "\(shown) + \(all.count - 3) more..." : shown
  }
}
