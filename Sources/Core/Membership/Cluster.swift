// The state of a cluster, folded from its log. `decide` returns what a request would do, without
// changing the state. `evolve` applies an event, and is the only way to change the state. The state
// depends on no clock, randomness or live observation, so equal logs give equal states.

package import Basics

/// The state of a cluster after a prefix of its log.
package struct Cluster: Equatable, Sendable {
  package internal(set) var id: ClusterID
  /// 0 before the cluster is formed, then 1. It increases when a lost quorum is overridden and when
  /// another cluster imports this log.
  package internal(set) var incarnation: UInt64
  package internal(set) var formed: Timestamp
  var members: MemberTable
  var tombstones: OrderedMap<DepartedNode>
  var tombstonesByNode: SecondaryIndex<NodeID, Digest>
  var tokensByID: OrderedMap<Token>
  var tokenIDsBySecret: SecretIndex
  /// The node in the newest `leader.elected`.
  package internal(set) var leader: NodeID?
  package internal(set) var term: UInt64
  package internal(set) var joint: JointConfiguration?
  package internal(set) var departure: Departure?
  package internal(set) var policy: Policy
  /// The index of the event that last changed the policy; 1 if none did.
  package internal(set) var policyIndex: UInt64
  /// The founding of the Kubernetes datastore; nil if the cluster has none.
  package internal(set) var datastore: DatastoreFounding?
  /// When the newest backup was recorded; nil if none was.
  package internal(set) var lastBackup: Timestamp?
  /// The newest recovery of this cluster; nil if it had none.
  package internal(set) var recovery: RecoveryMark?
  /// The newest step in replacing the Kubernetes CA; nil if it was never replaced.
  package internal(set) var rotation: CARotation?
  package internal(set) var setup: KubernetesSetup
  package internal(set) var troubles: TroubleState
  /// The event schema that a version of muster needs to read this log, imported events included.
  package internal(set) var eventFormat: Int
  /// The index and time of the last applied event; 0 before the first.
  package internal(set) var lastIndex: UInt64
  package internal(set) var lastTime: Timestamp
  /// The index of the last event that changed the control plane's endpoints, keys or readiness.
  package internal(set) var endpointIndex: UInt64
  package internal(set) var recentCommands: RecentCommands

  /// Creates the state before the first event.
  /// - Parameter remembersCommands: whether the state records executed commands. One that does not
  ///   is for reading only: its decisions must not be carried out.
  package init(remembersCommands: Bool = true) {
    self.init(
      id: ClusterID(0), incarnation: 0, formed: Timestamp(milliseconds: 0),
      recentCommands: RecentCommands(isEnabled: remembersCommands))
  }

  /// Creates a state from a checkpoint.
  /// - Parameters:
  ///   - nodes: all nodes, in the order of joining.
  ///   - unread: the departed nodes and the tokens, if they are to be loaded on demand.
  package init(
    id: ClusterID, incarnation: UInt64, formed: Timestamp, nodes: [Member] = [],
    departed: [DepartedNode] = [], tokens: [Token] = [], leader: NodeID? = nil, term: UInt64 = 0,
    joint: JointConfiguration? = nil, departure: Departure? = nil, policy: Policy = Policy(),
    policyIndex: UInt64 = 1, datastore: DatastoreFounding? = nil, lastBackup: Timestamp? = nil,
    recovery: RecoveryMark? = nil, rotation: CARotation? = nil,
    setup: KubernetesSetup = KubernetesSetup(), troubles: TroubleState = TroubleState(),
    eventFormat: Int = EventType.formatVersion,
    lastIndex: UInt64 = 0, lastTime: Timestamp = Timestamp(milliseconds: 0),
    endpointIndex: UInt64 = 0,
    recentCommands: RecentCommands = RecentCommands(),
    unread: (departed: LazyElements<DepartedNode>, tokens: LazyElements<Token>)? = nil
  ) {
    self.id = id
    self.incarnation = incarnation
    self.formed = formed
    members = MemberTable(nodes, isIndexed: recentCommands.isEnabled)
    tombstones = unread.map { OrderedMap(unread: $0.departed) } ?? OrderedMap(departed)
    tombstonesByNode = SecondaryIndex(isEnabled: recentCommands.isEnabled)
    for tombstone in departed { tombstonesByNode.set(tombstone.node, to: tombstone.key) }
    tokensByID = unread.map { OrderedMap(unread: $0.tokens) } ?? OrderedMap(tokens)
    tokenIDsBySecret = SecretIndex(tokens, isEnabled: recentCommands.isEnabled)
    self.leader = leader
    self.term = term
    self.joint = joint
    self.departure = departure
    self.policy = policy
    self.policyIndex = policyIndex
    self.datastore = datastore
    self.lastBackup = lastBackup
    self.recovery = recovery
    self.rotation = rotation
    self.setup = setup
    self.troubles = troubles
    self.eventFormat = eventFormat
    self.lastIndex = lastIndex
    self.lastTime = lastTime
    self.endpointIndex = endpointIndex
    self.recentCommands = recentCommands
  }
}

// Queries.
extension Cluster {
  package var isFormed: Bool { incarnation > 0 }

  /// Whether the state records which commands were executed.
  package var remembersCommands: Bool { recentCommands.isEnabled }

  /// This state without its record of executed commands.
  package var withoutCommands: Cluster {
    var bare = self
    bare.recentCommands = RecentCommands(isEnabled: false)
    return bare
  }

  /// All nodes, in the order of joining. Nodes that left are included until they are removed.
  package var nodes: [Member] { members.all }

  /// All departed nodes, in log order. The list only grows.
  package var departed: [DepartedNode] { tombstones.all }

  /// All tokens, in the order of issue.
  package var tokens: [Token] { tokensByID.all }

  /// The number of tokens.
  package var tokenCount: Int { tokensByID.count }

  /// Calls `body` with each of `tokens`, without collecting them.
  package func forEachToken(_ body: (Token) -> Void) { tokensByID.visit(body) }

  package func node(_ id: NodeID) -> Member? { members[id] }

  /// The number of active nodes.
  package var activeCount: Int { members.activeCount }

  /// Returns the node with this name, which may have left. Case is ignored, as in DNS.
  package func node(named name: String) -> Member? { members[name: name.lowercased()] }

  /// Returns the active node with this key.
  package func activeNode(key: Digest) -> Member? {
    members[key: key].flatMap { $0.isActive ? $0 : nil }
  }

  /// Returns the departed node with this key.
  package func departed(key: Digest) -> DepartedNode? { tombstones[key] }

  /// Whether any node has departed.
  package var hasDepartedNodes: Bool { tombstones.count > 0 }

  package func departed(_ id: NodeID) -> DepartedNode? {
    tombstonesByNode.find(id) { tombstones.first { $0.node == id }?.key }.flatMap { tombstones[$0] }
  }

  package func token(_ id: TokenID) -> Token? { tokensByID[id] }

  /// Returns the newest token with this secret, and the roles that the secret admits.
  package func token(secret: Digest) -> (token: Token, roles: [NodeRole])? {
    func match(_ token: Token) -> (token: Token, roles: [NodeRole])? {
      token.issued.secrets.first { $0.hash == secret }.map { (token, $0.roles) }
    }
    let newest = tokenIDsBySecret.find(secret) {
      tokens.last { match($0) != nil }?.id
    }
    guard let newest = newest.flatMap({ tokensByID[$0] }) else { return nil }
    // Another secret's digest may begin with the same bits; then the wanted token may be older.
    return match(newest) ?? tokens.reversed().lazy.compactMap(match).first
  }

  /// The active control-plane nodes, in the order of joining.
  package var controlPlane: [Member] {
    members.controlPlane.compactMap { members[$0] }
  }

  /// Returns the nodes with this role, in the order of joining.
  package func nodes(_ role: DatastoreRole) -> [Member] {
    controlPlane.filter { $0.datastoreRole == role }
  }

  /// The voters, sorted by id as in Raft's configuration.
  package var voters: [NodeID] { nodes(.voter).map(\.id).sorted() }

  /// The outgoing voters of a joint configuration, sorted; else empty.
  package var outgoingVoters: [NodeID] { joint?.outgoing ?? [] }

  /// The voters, of both halves of a joint configuration, that are healthy according to the log.
  package var healthyVoters: Set<NodeID> {
    Set((voters + outgoingVoters).filter { members[$0]?.isHealthy ?? false })
  }

  /// The active control-plane nodes that run a Kubernetes API server, in the order of joining. If
  /// none does, all that serve muster's own API.
  package var apiServers: [Member] {
    let all = controlPlane.filter { $0.record.endpoints.apiserver != nil && !$0.record.isArbiter }
    guard all.contains(where: \.record.hasKubernetes) else { return all }
    return all.filter(\.record.mayHaveKubernetes)
  }

  /// The API servers that workers should use: the ready ones on nodes that are not suspected, or
  /// all if there are none.
  package var servingAPIServers: [Member] {
    let ready = apiServers.filter { !$0.isSuspected && $0.apiserverReady }
    return ready.isEmpty ? apiServers : ready
  }

  /// Returns the name of a node, departed or not, or its id if it is unknown.
  package func name(of id: NodeID) -> String {
    members[id]?.name ?? departed(id)?.name ?? id.description
  }
}
