// All objects of the Kubernetes API at one time. They depend only on the cluster's state after an
// event and, for the current state, on the nodes' readiness. So all servers return the same objects
// for the same event.

package import Basics
package import Membership
package import Projections

package struct KubernetesView: Sendable {
  /// The index of the last event in the view.
  package let index: UInt64
  /// The resource version. It is the index alone, unless a server assigned another one.
  package private(set) var version: KubernetesVersion
  /// The nodes, sorted by name.
  private(set) var nodes: [KubernetesObject]
  private var apiServerObjects: [KubernetesObject]

  /// The readiness of nodes and the time of the last contact: those that are known now, or those
  /// that a client was sent.
  package struct NodeReadiness: Sendable {
    package var statuses: [NodeID: NodeRow.Status] = [:]
    var contacts: [NodeID: Timestamp] = [:]

    package init(statuses: [NodeID: NodeRow.Status] = [:], contacts: [NodeID: Timestamp] = [:]) {
      self.statuses = statuses
      self.contacts = contacts
    }
  }

  /// Creates a view of the current state.
  package init(_ cluster: Cluster, observedHealth health: ObservedHealth, now: Timestamp) {
    self.init(cluster, Self.readiness(cluster, observedHealth: health, now: now))
  }

  /// Creates a view of an earlier state, with the readiness that follows from the log.
  init(past cluster: Cluster) {
    self.init(cluster, Self.readiness(cluster, observedHealth: nil, now: cluster.lastTime))
  }

  /// Creates a view with the given readiness. It is unknown for nodes that `readiness` lacks.
  package init(_ cluster: Cluster, _ readiness: NodeReadiness) {
    index = cluster.lastIndex
    version = KubernetesVersion(index: index)
    nodes = cluster.nodes.map { Self.node($0, cluster, readiness) }.sorted { $0.name < $1.name }
    apiServerObjects = cluster.isFormed ? Self.apiServerObjects(cluster) : []
  }

  /// Returns the same view with another version.
  package func withVersion(_ version: KubernetesVersion) -> KubernetesView {
    guard version != self.version else { return self }
    var view = self
    view.version = version
    for i in view.nodes.indices { view.nodes[i].version = version.number }
    for i in view.apiServerObjects.indices { view.apiServerObjects[i].version = version.number }
    return view
  }

  /// Returns the readiness of all nodes.
  /// - Parameter health: the observed health; nil for an earlier state.
  package static func readiness(
    _ cluster: Cluster, observedHealth health: ObservedHealth?, now: Timestamp
  )
    -> NodeReadiness
  {
    var readiness = NodeReadiness()
    for row in NodeTable(cluster, now: now, observedHealth: health).rows {
      readiness.statuses[row.id] = row.agentStatus
      if row.isHere {
        readiness.contacts[row.id] = now
      } else if let age = row.contactAge {
        readiness.contacts[row.id] = now - max(.zero, age)
      }
    }
    return readiness
  }

  /// Returns the objects of a kind, sorted by namespace and name. Continued lists rely on this
  /// order.
  package func objects(_ kind: KubernetesKind) -> [KubernetesObject] {
    kind == .nodes ? nodes : apiServerObjects.filter { $0.kind == kind }
  }

  /// The readiness of all nodes.
  package var statuses: KubernetesVersions.Statuses {
    var statuses: KubernetesVersions.Statuses = [:]
    for object in nodes {
      if case .node(let node) = object.content { statuses[node.record.id] = node.status }
    }
    return statuses
  }

  /// Whether the readiness of all nodes is what the log implies.
  package var isExpected: Bool {
    nodes.allSatisfy { object in
      guard case .node(let node) = object.content else { return true }
      return node.status == node.expectedStatus
    }
  }

  /// Returns whether a client would see no difference.
  package func hasSameContent(as other: KubernetesView) -> Bool {
    func same(_ a: [KubernetesObject], _ b: [KubernetesObject]) -> Bool {
      a.count == b.count && zip(a, b).allSatisfy { $0.hasSameContent(as: $1) }
    }
    return version == other.version && same(nodes, other.nodes)
      && same(apiServerObjects, other.apiServerObjects)
  }

  // MARK: Objects

  /// Returns the object of a member.
  static func node(
    _ member: Member, _ cluster: Cluster, _ readiness: NodeReadiness
  ) -> KubernetesObject {
    KubernetesObject(
      kind: .nodes, name: member.name, uid: uid(cluster.id, member.id.rawValue),
      created: member.joined, version: cluster.lastIndex,
      content: .node(
        .init(
          record: member.record, datastoreRole: member.datastoreRole, state: member.state,
          suspectedSince: member.suspectedSince, wasSuspected: !member.suspicions.isEmpty,
          status: readiness.statuses[member.id])),
      lastContact: readiness.contacts[member.id])
  }

  /// Returns the objects other than nodes, which lead to the API servers. They depend on the log
  /// only.
  static func apiServerObjects(_ cluster: Cluster) -> [KubernetesObject] {
    let servers = cluster.servingAPIServers.compactMap { member in
      member.record.endpoints.apiserver.map {
        KubernetesObject.ControlPlaneServer(
          node: member.name, zone: member.record.failureDomain, address: $0)
      }
    }
    // With the inverted cluster id their UIDs cannot equal a node's.
    let invertedID = ClusterID(~cluster.id.rawValue)
    func object(
      _ kind: KubernetesKind, _ name: String, _ number: UInt64,
      _ content: KubernetesObject.Content
    ) -> KubernetesObject {
      KubernetesObject(
        kind: kind, name: name, uid: uid(invertedID, number), created: cluster.formed,
        version: cluster.lastIndex, content: content)
    }
    var objects = [
      object(.namespaces, "default", 1, .namespace),
      object(
        .services, "kubernetes", 2, .service(port: servers.first?.address.port ?? 16443)),
      object(
        .endpoints, "kubernetes", 3,
        .endpoints(servers.filter { $0.address.host.family != "FQDN" })),
    ]
    // All servers of a slice have the same address family and port.
    let keys = servers.map { "\($0.address.host.family.lowercased())-\($0.address.port)" }
    for (number, key) in keys.withoutRepeats.enumerated() {
      let name = number == 0 ? "kubernetes" : "kubernetes-" + key
      let slice = zip(servers, keys).filter { $1 == key }.map(\.0)
      objects.append(object(.endpointSlices, name, 4 + UInt64(number), .slice(slice)))
    }
    return objects
  }

  /// Returns a UUID for custom use (RFC 9562, version 8), made of the cluster's id and the node's
  /// id or another number.
  static func uid(_ cluster: ClusterID, _ low: UInt64) -> String {
    let first = cluster.rawValue & ~0xf000 | 0x8000
    let second = low & ~(3 << 62) | 2 << 62
    let digits = Array(hex(first) + hex(second))
    return [0..<8, 8..<12, 12..<16, 16..<20, 20..<32].map { String(digits[$0]) }
      .joined(separator: "-")
  }
}
