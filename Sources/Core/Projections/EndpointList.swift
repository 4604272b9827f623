// What a worker needs to know about the control plane. Workers ignore a list with a lower index or
// of another incarnation, so a late answer never replaces a newer one.

package import Basics
package import Membership

/// The control-plane servers as workers know them.
package struct EndpointList: Hashable, Sendable {
  package struct Server: Hashable, Sendable {
    package var node: NodeID
    package var name: String
    /// The SHA-256 of the public key that the server must present.
    package var key: Digest
    /// The addresses of its cluster API, the preferred one first.
    package var cluster: [Address]
    package var apiserver: Address?
    /// Whether workers should connect to the Kubernetes API there.
    package var serving: Bool
    package init(
      node: NodeID, name: String, key: Digest, cluster: [Address], apiserver: Address?,
      serving: Bool
    ) {
      self.node = node
      self.name = name
      self.key = key
      self.cluster = cluster
      self.apiserver = apiserver
      self.serving = serving
    }
  }

  package var cluster: ClusterID
  package var incarnation: UInt64
  /// The index of the event that last changed this list.
  package var index: UInt64
  /// All active control-plane members, in the order of joining.
  package var servers: [Server]

  package init(cluster: ClusterID, incarnation: UInt64, index: UInt64, servers: [Server]) {
    self.cluster = cluster
    self.incarnation = incarnation
    self.index = index
    self.servers = servers
  }

  package init(_ state: Cluster) {
    let serving = Set(state.servingAPIServers.map(\.id))
    self.init(
      cluster: state.id, incarnation: state.incarnation, index: state.endpointIndex,
      servers: state.controlPlane.map { member in
        let endpoints = member.record.endpoints
        return Server(
          node: member.id, name: member.name, key: member.record.key,
          cluster: [endpoints.cluster] + endpoints.extra, apiserver: endpoints.apiserver,
          serving: serving.contains(member.id))
      })
  }

  /// The API servers to use, in the order of joining.
  package var apiservers: [Address] { servers.filter(\.serving).compactMap(\.apiserver) }
}
