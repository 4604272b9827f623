// The members by key, which every connection and request is checked against.
//
// It holds the applied state for readers on any thread. It changes only with membership, so that
// other events cost nothing.

package import Basics
package import Membership
package import Replication
import Transport

package struct MemberDirectory: Sendable {
  package struct Entry: Sendable, Equatable {
    package var id: NodeID
    package var name: String
    package var role: NodeRole
    package var cluster: Address
    package var datastore: Address?
    package var key: Digest
    /// The index of the event that gave the node its role.
    package var since: UInt64

    package init(
      id: NodeID, name: String, role: NodeRole, cluster: Address, datastore: Address? = nil,
      key: Digest, since: UInt64
    ) {
      self.id = id
      self.name = name
      self.role = role
      self.cluster = cluster
      self.datastore = datastore
      self.key = key
      self.since = since
    }
  }

  package let cluster: ClusterID
  /// The state after the last event that changed a member, its key or its address.
  private var state = Cluster()
  /// Control-plane nodes that the log here does not have yet. They are known from the join's answer
  /// or a verified introduction.
  package var introduced: [Digest: Entry] = [:]
  package private(set) var endpoints: EndpointsAnswer

  package init(cluster: ClusterID) {
    self.cluster = cluster
    endpoints = EndpointsAnswer(cluster: cluster.description, incarnation: 0, index: 0, servers: [])
  }

  /// Returns the directory for a newer state, without introductions that the log has caught up
  /// with.
  package func updated(with state: Cluster) -> MemberDirectory {
    var updated = self
    updated.state = state
    updated.introduced = introduced.filter { key, entry in
      guard updated.departed(key) == nil else { return false }
      return updated.member(key).map { $0.role == .worker && $0.since < entry.since } ?? true
    }
    updated.endpoints = EndpointsAnswer(state)
    return updated
  }

  package var incarnation: UInt64 { state.incarnation }
  /// Nil also while the log here is still in the history of an imported cluster.
  package var recovery: RecoveryMark? { state.id == cluster ? state.recovery : nil }
  package var rotation: CARotation? { state.rotation }
  /// Whether the log here has any members.
  package var isFormed: Bool { state.isFormed }
  package var hasDeparted: Bool { state.hasDepartedNodes }
  package func contains(_ node: NodeID) -> Bool { state.node(node)?.isActive == true }

  /// Returns whether the log has an active member with a release before `OldestPeer`.
  package func isOutdated(_ node: NodeID) -> Bool {
    contains(node) && state.node(node)?.record.isOutdated == true
  }

  /// Returns whether the log has an active member with a release before that one.
  package func runs(_ node: NodeID, before release: String) -> Bool {
    contains(node) && state.node(node)?.record.reported.precedes(release) == true
  }

  /// Returns the active member with that key.
  package func member(_ key: Digest) -> Entry? { state.activeNode(key: key).map(Entry.init) }

  /// All active members.
  package var members: [Entry] { state.nodes.filter(\.isActive).map(Entry.init) }

  package var controlPlane: [Entry] { state.controlPlane.map(Entry.init) }

  package func departed(_ key: Digest) -> DepartedNode? { state.departed(key: key) }

  /// Returns the owner of a key. An introduction comes first: it may name a worker whose promotion
  /// the log here does not have yet.
  package func entry(_ key: Digest) -> Entry? { introduced[key] ?? member(key) }

  /// Verifies the peer's chain of introductions, which must begin with a known member and end with
  /// the peer.
  package func entry(introducedBy hello: Hello, key: Digest) -> Entry? {
    var trusted = Set(controlPlane.map(\.key)).union(introduced.keys)
    for introduction in hello.introductions {
      guard introduction.cluster == cluster,
        let signer = Digest(bytes: NodeIdentity.keyDigest(ofPublicKey: introduction.signer)),
        trusted.contains(signer), departed(introduction.key) == nil,
        NodeIdentity.verify(
          signature: introduction.signature, over: introduction.statement,
          publicKeyDER: introduction.signer)
      else { continue }
      // An introduction from before a node became a worker does not count, least of all its own.
      if let known = member(introduction.key), known.role == .worker,
        introduction.index <= known.since
      {
        continue
      }
      trusted.insert(introduction.key)
      if introduction.key == key, introduction.node == hello.node, let datastore = hello.datastore {
        return Entry(
          id: hello.node, name: hello.node.description, role: .controlPlane, cluster: datastore,
          datastore: datastore, key: key, since: introduction.index)
      }
    }
    return nil
  }

  /// Returns whether links with that key may stay open.
  package func admits(_ key: Digest) -> Bool {
    departed(key) == nil && entry(key)?.role != .worker
  }

  /// Returns a member's name; its id if the member is unknown here.
  package func name(of node: NodeID) -> String {
    if let member = state.node(node), member.isActive { return member.name }
    return introduced.values.first { $0.id == node }?.name ?? node.description
  }

  /// Returns the changes of addresses in the events that follow this state.
  package func addressChanges(in events: [RecordedEvent]) -> [AddressChange] {
    events.compactMap { recorded in
      guard case .endpointRefreshed(let refreshed) = recorded.envelope.event,
        let known = state.node(refreshed.node),
        known.record.endpoints.cluster != refreshed.endpoints.cluster
      else { return nil }
      return AddressChange(
        node: known.id, key: known.record.key, from: known.record.endpoints.cluster,
        to: refreshed.endpoints.cluster)
    }
  }

  /// Returns a node's datastore address from the log or an introduction.
  package func datastore(of node: UInt64) -> Address? {
    state.node(NodeID(node))?.record.endpoints.datastore
      ?? introduced.values.first { $0.id.rawValue == node }?.datastore
  }

  /// Returns the other control-plane nodes, to keep links with.
  package func peers(without ownID: NodeID) -> [Entry] {
    (controlPlane + introduced.values).filter { $0.id != ownID }.sorted { $0.id < $1.id }
  }
}

extension MemberDirectory.Entry {
  fileprivate init(_ member: Member) {
    self.init(
      id: member.id, name: member.name, role: member.record.role,
      cluster: member.record.endpoints.cluster, datastore: member.record.endpoints.datastore,
      key: member.record.key, since: member.roleIndex)
  }
}

extension EndpointsAnswer {
  /// Creates the list for workers: the API servers to use, and the control-plane nodes with their
  /// keys.
  package init(_ state: Cluster) {
    let serving = Set(state.servingAPIServers.map(\.id))
    self.init(
      cluster: state.id.description, incarnation: state.incarnation, index: state.endpointIndex,
      servers: state.controlPlane.map { member in
        let apiserver = member.record.endpoints.apiserver?.description
        let isServing = serving.contains(member.id)
        let isUnwatched = !isServing && member.isSuspected && member.apiserverReady
        return ListedServer(
          node: member.id.description, name: member.name, apiserver: isServing ? apiserver : nil,
          unwatched: isUnwatched ? apiserver : nil,
          cluster: member.record.endpoints.cluster.description, key: member.record.key.description)
      })
    rotation = state.rotation.map(RotationNotice.init)
  }
}

/// A member's change of address, as recorded in the log.
package struct AddressChange: Sendable {
  package var node: NodeID
  package var key: Digest
  package var from: Address
  package var to: Address
}
