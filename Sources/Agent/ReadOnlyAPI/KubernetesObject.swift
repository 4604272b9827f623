// An object of the Kubernetes API as a value, made from the log and, for nodes, their readiness.
//
// It becomes a JSON document only when it is sent. Thousands of objects can therefore be kept,
// compared and shared.

package import Basics
import Membership
import Projections
import Replay

package struct KubernetesObject: Sendable {
  /// The content of a node object.
  struct NodeDetails: Hashable, Sendable {
    var record: NodeRecord
    var datastoreRole: DatastoreRole?
    var state: Member.State
    var suspectedSince: Timestamp?
    /// Whether the log ever suspected the node. Then the time since which it is ready is unknown.
    var wasSuspected: Bool
    /// The readiness; nil if it is not known what the client was sent.
    var status: NodeRow.Status?

    /// The readiness that follows from the log: an active member that is not suspected is ready.
    var expectedStatus: NodeRow.Status {
      guard state == .active, suspectedSince == nil else { return .notReady }
      return record.hasNoNodeKey ? .unknown : .ready
    }
  }

  /// One API server of the control plane.
  struct ControlPlaneServer: Hashable, Sendable {
    var node: String
    var zone: String
    var address: Address
  }

  enum Content: Hashable, Sendable {
    case node(NodeDetails)
    case namespace
    case service(port: UInt16)
    case endpoints([ControlPlaneServer])
    /// An endpoint slice. All its servers have the same address family and port.
    case slice([ControlPlaneServer])
  }

  var kind: KubernetesKind
  package var name: String
  var uid: String
  var created: Timestamp
  /// The resource version of the event or state from which the object was made.
  package var version: UInt64
  var content: Content
  /// The time of the last contact with the node.
  var lastContact: Timestamp?

  static let namespace = "default"

  var namespace: String? { kind.isNamespaced ? Self.namespace : nil }

  /// Returns whether a client would see no difference. Versions and contact times do not count.
  func hasSameContent(as other: KubernetesObject) -> Bool {
    uid == other.uid && content == other.content
  }

  // MARK: Labels and fields for selectors

  var labels: [(String, String)] {
    switch content {
    case .node(let node): nodeLabels(node)
    case .namespace: [("kubernetes.io/metadata.name", name)]
    case .service: [("component", "apiserver"), ("provider", "kubernetes")]
    case .endpoints: [("endpointslice.kubernetes.io/skip-mirror", "true")]
    case .slice: [("kubernetes.io/service-name", "kubernetes")]
    }
  }

  /// Returns the labels of a node. Names and failure domains that are not valid label values are
  /// left out.
  private func nodeLabels(_ node: NodeDetails) -> [(String, String)] {
    var labels = [("kubernetes.io/hostname", name)]
    if let role = node.datastoreRole { labels.append(("muster/datastore-role", role.name)) }
    if node.record.role == .controlPlane {
      labels.append(("node-role.kubernetes.io/control-plane", ""))
    }
    labels.append(("topology.kubernetes.io/zone", node.record.failureDomain))
    return labels.filter { LabelSyntax.isValue($0.1) }
  }

  /// Returns whether a field selector for the kind may name the field.
  static func hasField(_ field: String, _ kind: KubernetesKind) -> Bool {
    switch field {
    case "metadata.name": true
    case "metadata.namespace": kind.isNamespaced
    case "spec.unschedulable": kind == .nodes
    case "status.phase": kind == .namespaces || kind == .pods
    // There are no pods and events, so any selector gives the right result.
    default: kind == .pods || kind == .events
    }
  }

  /// Returns the value of a field for a field selector.
  func field(_ field: String) -> String? {
    switch field {
    case "metadata.name": name
    case "metadata.namespace": namespace
    case "spec.unschedulable": "false"
    case "status.phase": "Active"
    default: nil
    }
  }

  // MARK: Documents

  /// The object's metadata as JSON.
  var metadata: JSONValue {
    var fields: [(String, JSONValue)] = [("name", .string(name))]
    if let namespace { fields.append(("namespace", .string(namespace))) }
    fields += [
      ("uid", .string(uid)), ("resourceVersion", .string("\(version)")),
      ("creationTimestamp", .string(created.rfc3339)),
      ("labels", .object(labels.map { ($0, .string($1)) })),
    ]
    let annotations = annotations
    if !annotations.isEmpty {
      fields.append(("annotations", .object(annotations.map { ($0, .string($1)) })))
    }
    return .object(fields)
  }

  private var annotations: [(String, String)] {
    guard case .node(let node) = content else { return [] }
    var annotations = [("muster/cluster-address", node.record.endpoints.cluster.description)]
    if let address = node.record.endpoints.datastore {
      annotations.append(("muster/datastore-address", address.description))
    }
    if let address = node.record.endpoints.apiserver {
      annotations.append(("muster/apiserver-address", address.description))
    }
    annotations.append(("muster/failure-domain", node.record.failureDomain))
    annotations.append(("muster/node-id", node.record.id.description))
    return annotations
  }

  /// The whole object as JSON.
  package var document: JSONValue {
    .object(
      [
        ("kind", .string(kind.kind)), ("apiVersion", .string(kind.apiVersion)),
        ("metadata", metadata),
      ] + body)
  }

  private var body: [(String, JSONValue)] {
    switch content {
    case .node(let node): [("spec", .object([])), ("status", nodeStatus(node))]
    case .namespace:
      [
        ("spec", .object([("finalizers", .strings(["kubernetes"]))])),
        ("status", .object([("phase", .string("Active"))])),
      ]
    case .service(let port): Self.service(port)
    case .endpoints(let servers): [("subsets", Self.subsets(servers))]
    case .slice(let servers): Self.slice(servers)
    }
  }

  /// A headless service: muster has no service network.
  private static func service(_ port: UInt16) -> [(String, JSONValue)] {
    let https = JSONValue.object([
      ("name", .string("https")), ("protocol", .string("TCP")), ("port", .number(443)),
      ("targetPort", .number(port)),
    ])
    let spec = JSONValue.object([
      ("ports", .array([https])), ("clusterIP", .string("None")),
      ("clusterIPs", .strings(["None"])),
      ("type", .string("ClusterIP")), ("sessionAffinity", .string("None")),
    ])
    return [("spec", spec), ("status", .object([("loadBalancer", .object([]))]))]
  }

  /// The subsets of an Endpoints object. It can have IP addresses only, no host names.
  private static func subsets(_ servers: [ControlPlaneServer]) -> JSONValue {
    .objects(servers.map(\.address.port).withoutRepeats) { port in
      let addresses = JSONValue.objects(servers.filter { $0.address.port == port }) {
        [("ip", .string($0.address.host.description)), ("nodeName", .string($0.node))]
      }
      return [("addresses", addresses), ("ports", .array([Self.port(port)]))]
    }
  }

  private static func slice(_ servers: [ControlPlaneServer]) -> [(String, JSONValue)] {
    let conditions = JSONValue.object([
      ("ready", .bool(true)), ("serving", .bool(true)), ("terminating", .bool(false)),
    ])
    let endpoints = JSONValue.objects(servers) {
      [
        ("addresses", .strings([$0.address.host.description])), ("conditions", conditions),
        ("nodeName", .string($0.node)), ("zone", .string($0.zone)),
      ]
    }
    return [
      ("addressType", .string(servers.first?.address.host.family ?? "IPv4")),
      ("endpoints", endpoints),
      ("ports", .array(servers.first.map { [port($0.address.port)] } ?? [])),
    ]
  }

  private static func port(_ number: UInt16) -> JSONValue {
    .object([
      ("name", .string("https")), ("port", .number(number)), ("protocol", .string("TCP")),
    ])
  }

  // MARK: Nodes

  private func nodeStatus(_ node: NodeDetails) -> JSONValue {
    let unknown = [
      "machineID", "systemUUID", "bootID", "kernelVersion", "osImage", "containerRuntimeVersion",
    ].map { ($0, JSONValue.string("")) }
    return .object([
      ("conditions", .array([readyCondition(node)])), ("addresses", addresses(node)),
      (
        "daemonEndpoints", .object([("kubeletEndpoint", .object([("Port", .number(0))]))])
      ),
      (
        "nodeInfo",
        .object(
          unknown + [
            ("kubeletVersion", .string(node.record.program)),
            ("kubeProxyVersion", .string("")), ("operatingSystem", .string("")),
            ("architecture", .string("")),
          ])
      ),
    ])
  }

  private func addresses(_ node: NodeDetails) -> JSONValue {
    let endpoints = node.record.endpoints
    let hosts = ([endpoints.cluster] + endpoints.extra).map(\.host).withoutRepeats
    let own = hosts.map { ($0.family == "FQDN" ? "InternalDNS" : "InternalIP", $0.description) }
    return .objects(own + [("Hostname", name)]) {
      [("type", .string($0)), ("address", .string($1))]
    }
  }

  /// The Ready condition. It says only what muster knows, since no kubelet reports here.
  private func readyCondition(_ node: NodeDetails) -> JSONValue {
    let (status, reason, message, since) = readiness(node)
    var fields: [(String, JSONValue)] = [("type", .string("Ready")), ("status", .string(status))]
    if let lastContact { fields.append(("lastHeartbeatTime", .string(lastContact.rfc3339))) }
    if let since { fields.append(("lastTransitionTime", .string(since.rfc3339))) }
    fields += [("reason", .string(reason)), ("message", .string(message))]
    return .object(fields)
  }

  private func readiness(_ node: NodeDetails) -> (String, String, String, since: Timestamp?) {
    let unknown = "; no kubelet is known here"
    if case .left(let index, let time) = node.state {
      return (
        "False", "Left",
        "it left the cluster at index \(index); muster remove-node \(name) closes its record",
        time
      )
    }
    switch node.status {
    case .ready:
      return (
        "True", "MembershipOnly", "it is a member and answers" + unknown,
        node.record.role == .controlPlane && !node.wasSuspected ? created : nil
      )
    case .notReady:
      return (
        "Unknown", "Unreachable",
        (node.suspectedSince == nil
          ? "it is a member and does not answer" : "it is a member, and suspected to be down")
          + unknown, node.suspectedSince
      )
    case .unknown where node.record.hasNoNodeKey:
      return (
        "Unknown", "MembershipOnly",
        "it is a member that runs MicroK8s, and tells muster nothing" + unknown, nil
      )
    case .unknown, nil:
      return (
        "Unknown", "MembershipOnly",
        "it is a member; whether it answered then is not in the log" + unknown, nil
      )
    }
  }
}

extension Host {
  /// The `addressType` of an endpoint slice.
  var family: String {
    switch self {
    case .ipv4: "IPv4"
    case .ipv6: "IPv6"
    case .name: "FQDN"
    }
  }
}

extension Array where Element: Hashable {
  /// The first occurrence of each element, in order.
  var withoutRepeats: [Element] {
    var seen: Set<Element> = []
    return filter { seen.insert($0).inserted }
  }
}
