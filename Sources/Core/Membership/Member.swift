package import Basics

/// A node, with everything that the log says about it.
package struct Member: Hashable, Sendable, Identifiable {
  package enum State: Hashable, Sendable {
    case active
    /// The node left at its own request, or a recovery went on without it. It stays listed until
    /// `remove-node` deletes its record.
    case left(index: UInt64, time: Timestamp)
  }

  /// The maintenance of a node, during which it may be unreachable.
  package struct Maintenance: Hashable, Sendable {
    /// The index of the event that began or last extended it.
    package var index: UInt64
    package var since: Timestamp
    /// The time at which it ends; nil to last until an operator ends it.
    package var until: Timestamp?
    package init(index: UInt64, since: Timestamp, until: Timestamp?) {
      self.index = index
      self.since = since
      self.until = until
    }
  }

  package var record: NodeRecord
  package var joined: Timestamp
  package var joinIndex: UInt64
  /// The token that admitted it; nil for the first node.
  package var token: TokenID?
  /// The role in Raft's configuration; nil for workers and for new, departing and left nodes.
  package var datastoreRole: DatastoreRole?
  package var state: State
  package var apiserverReady: Bool
  package var suspectedSince: Timestamp?
  /// The time since which it lacks entries that it had acknowledged; nil if it has them all.
  package var replicaLostSince: Timestamp?
  /// The node's maintenance; nil if it is not in maintenance.
  package var maintenance: Maintenance?
  /// The node that got its vote during maintenance; nil if none did.
  package var voteLentTo: NodeID?
  /// The times of the last `suspicionLimit` suspicions, oldest first.
  package var suspicions: [Timestamp]
  /// The index of the event with its current endpoints.
  package var endpointIndex: UInt64
  /// The index of the event that made it a control-plane node or a worker.
  package var roleIndex: UInt64
  /// The last `certificateLimit` Kubernetes certificates that were signed for it, oldest first.
  package var certificates: [Certificate] = []

  /// How many suspicions of a node are remembered.
  package static let suspicionLimit = 6

  package init(
    record: NodeRecord, joined: Timestamp, joinIndex: UInt64, token: TokenID? = nil,
    datastoreRole: DatastoreRole? = nil, state: State = .active, apiserverReady: Bool = false,
    suspectedSince: Timestamp? = nil, suspicions: [Timestamp] = [], endpointIndex: UInt64
  ) {
    self.record = record
    self.joined = joined
    self.joinIndex = joinIndex
    self.token = token
    self.datastoreRole = datastoreRole
    self.state = state
    self.apiserverReady = apiserverReady
    self.suspectedSince = suspectedSince
    self.suspicions = suspicions
    self.endpointIndex = endpointIndex
    roleIndex = joinIndex
  }

  package var id: NodeID { record.id }
  package var name: String { record.name }
  package var isActive: Bool { state == .active }
  package var isControlPlane: Bool { record.role == .controlPlane }
  package var isSuspected: Bool { suspectedSince != nil }
  /// Whether the node is neither suspected nor lacks entries that it had acknowledged.
  package var isHealthy: Bool { suspectedSince == nil && replicaLostSince == nil }

  /// How many times longer than usual the node must stay in contact before it recovers. The factor
  /// doubles with the fourth, fifth and sixth suspicion within an hour.
  package var recoveryFactor: Int {
    guard let newest = suspicions.last else { return 1 }
    return 1 << max(0, suspicions.count { newest - $0 < .seconds(3600) } - 3)
  }
}

extension Endpoints {
  /// All addresses, sorted and without duplicates.
  package var all: [Address] {
    Array(Set(allWithDuplicates)).sorted()
  }

  /// Returns whether this is one of the addresses.
  package func contains(_ address: Address) -> Bool {
    cluster == address || datastore == address || apiserver == address || extra.contains(address)
  }
}

/// A former member. It is kept forever, so that its key is never admitted again.
package struct DepartedNode: Hashable, Sendable, Identifiable {
  /// The way in which a node departed.
  package enum DepartureKind: Hashable, Sendable {
    case left
    case removed(forced: Bool)
    /// A new identity of the same or another machine replaced it.
    case replaced(by: NodeID)
    /// Another cluster succeeded its cluster and imported the log, without it.
    case clusterSuperseded
    /// It did not answer when the cluster was recovered from a lost quorum.
    case lostInRecovery
  }
  package var node: NodeID
  package var name: String
  package var key: Digest
  package var how: DepartureKind
  package var index: UInt64
  package var time: Timestamp
  package var actor: String
  package var reason: String

  package init(
    node: NodeID, name: String, key: Digest, how: DepartureKind, index: UInt64, time: Timestamp,
    actor: String, reason: String
  ) {
    self.node = node
    self.name = name
    self.key = key
    self.how = how
    self.index = index
    self.time = time
    self.actor = actor
    self.reason = reason
  }

  /// The key, which is unique because a departed key cannot join again.
  package var id: Digest { key }
}
