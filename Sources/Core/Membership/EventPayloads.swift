// What each type of event records. Larger payloads stand beside their rules, such as
// `RoleAssigned`.

package import Basics

/// A cluster was formed, with one node, a voter.
package struct ClusterFormed: Hashable, Sendable {
  package var cluster: ClusterID
  package var first: NodeRecord
  package init(cluster: ClusterID, first: NodeRecord) {
    self.cluster = cluster
    self.first = first
  }
}

/// A cluster was formed, with one node, a voter, after the log of an old cluster. The old members
/// and tokens are void.
package struct ClusterImported: Hashable, Sendable {
  package var cluster: ClusterID
  package var first: NodeRecord
  /// The old cluster.
  package var source: ClusterID
  /// The last index of the old log, and the chain hash there.
  package var sourceIndex: UInt64
  package var sourceHash: Digest
  /// SHA-256 of the export that the old log was read from; nil if it was the log itself.
  package var file: Digest?
  /// Whether it only tries a backup, while the old cluster goes on.
  package var isRehearsal: Bool = false
  package init(
    cluster: ClusterID, first: NodeRecord, source: ClusterID, sourceIndex: UInt64,
    sourceHash: Digest, file: Digest?
  ) {
    self.cluster = cluster
    self.first = first
    self.source = source
    self.sourceIndex = sourceIndex
    self.sourceHash = sourceHash
    self.file = file
  }
}

/// A node became leader. This is the first entry of each term.
package struct LeaderElected: Hashable, Sendable {
  /// Why the winner campaigned. The names are frozen.
  package enum Cause: String, CaseIterable, Sendable {
    /// The cluster is new.
    case first
    /// The previous leader asked it to.
    case handover
    /// It lost the contact to its leader, or as the leader to its majority.
    case leaderLost = "leader-lost"
    /// It has known no leader since it started.
    case start
    /// An operator overrode a lost quorum.
    case recovery
  }

  package var node: NodeID
  /// Nil in the elections of releases before 0.7.0, which skip both fields.
  package var cause: Cause?
  /// The last time at which the winner knew that a leader recorded whatever was wrong; nil if it
  /// does not remember one.
  package var lastContact: Timestamp?

  package init(node: NodeID, cause: Cause? = nil, lastContact: Timestamp? = nil) {
    self.node = node
    self.cause = cause
    self.lastContact = lastContact
  }
}

/// A join token was issued.
package struct TokenIssued: Hashable, Sendable {
  /// A secret, of which the log has only the SHA-256, and the roles that it admits.
  package struct Secret: Hashable, Sendable {
    package var hash: Digest
    /// Sorted, without duplicates.
    package var roles: [NodeRole]
    package init(hash: Digest, roles: [NodeRole]) {
      self.hash = hash
      self.roles = roles
    }
  }
  package var id: TokenID
  package var secrets: [Secret]
  /// The number of nodes that it admits; 0 for any number.
  package var uses: UInt32
  /// Nil if it never expires.
  package var expires: Timestamp?
  package init(id: TokenID, secrets: [Secret], uses: UInt32, expires: Timestamp?) {
    self.id = id
    self.secrets = secrets
    self.uses = uses
    self.expires = expires
  }
}

package struct TokenRevoked: Hashable, Sendable {
  package var id: TokenID
  package init(id: TokenID) { self.id = id }
}

/// A node joined and spent a token.
package struct NodeJoined: Hashable, Sendable {
  package var node: NodeRecord
  package var token: TokenID
  /// SHA-256 of the files that the node received; nil if there were none.
  package var bundle: Digest?
  /// Whether the parts of the version have fields of their own, as from event schema 3 on.
  package var hasDetails: Bool = false
  package init(node: NodeRecord, token: TokenID, bundle: Digest? = nil) {
    self.node = node
    self.token = token
    self.bundle = bundle
  }
}

/// A node left at its own request.
package struct NodeLeft: Hashable, Sendable {
  package var node: NodeID
  package init(node: NodeID) { self.node = node }
}

/// A node was removed by others. For a node that had left, this deletes its record.
package struct NodeRemoved: Hashable, Sendable {
  package var node: NodeID
  package var forced: Bool
  package init(node: NodeID, forced: Bool) {
    self.node = node
    self.forced = forced
  }
}

/// A rebuilt machine joined under a new identity, spent a token and replaced its old identity.
package struct NodeReplaced: Hashable, Sendable {
  /// The old identity.
  package var node: NodeID
  /// The new one, and the token that admitted it.
  package var joined: NodeJoined
  /// The role changes, as in `RoleAssigned`, if the old identity had a datastore role; else empty.
  package var assignments: [RoleAssigned.Assignment]
  package var joint: Bool
  package init(
    node: NodeID, joined: NodeJoined, assignments: [RoleAssigned.Assignment] = [],
    joint: Bool = false
  ) {
    self.node = node
    self.joined = joined
    self.assignments = assignments
    self.joint = joint
  }
}

/// A node's endpoints, its version or the readiness of its API server changed.
package struct EndpointRefreshed: Hashable, Sendable {
  package var node: NodeID
  package var endpoints: Endpoints
  package var apiserverReady: Bool
  package var version: String
  /// Whether the parts of the version have fields of their own, as from event schema 3 on.
  package var hasDetails: Bool = false
  package init(node: NodeID, endpoints: Endpoints, apiserverReady: Bool, version: String) {
    self.node = node
    self.endpoints = endpoints
    self.apiserverReady = apiserverReady
    self.version = version
  }
}

/// The joint configuration was left. Only the new voters vote.
package struct RolesSettled: Hashable, Sendable {
  package init() {}
}

/// The leader was out of contact with a control-plane node for `Policy.suspectAfter`.
package struct NodeSuspected: Hashable, Sendable {
  package var node: NodeID
  package init(node: NodeID) { self.node = node }
}

/// A suspected node was in contact again for `Policy.recoverAfter`.
package struct NodeRecovered: Hashable, Sendable {
  package var node: NodeID
  package init(node: NodeID) { self.node = node }
}

/// A control-plane node restarted without entries that it had acknowledged, since its disk was
/// rolled back, damaged or set aside. It abstains until it has caught up.
package struct ReplicaLost: Hashable, Sendable {
  package var node: NodeID
  /// The last index that the node is known to have acknowledged, and the last that it still has.
  package var acknowledged: UInt64
  package var found: UInt64
  /// Its boot number.
  package var boot: UInt64
  package init(node: NodeID, acknowledged: UInt64, found: UInt64, boot: UInt64) {
    self.node = node
    self.acknowledged = acknowledged
    self.found = found
    self.boot = boot
  }
}

/// A node that had lost entries has everything up to `index` again, and votes again.
package struct ReplicaRefetched: Hashable, Sendable {
  package var node: NodeID
  package var index: UInt64
  package init(node: NodeID, index: UInt64) {
    self.node = node
    self.index = index
  }
}

/// Maintenance of a node began or was extended. Another node leads and, if possible, votes in its
/// place.
package struct MaintenanceEntered: Hashable, Sendable {
  package var node: NodeID
  /// The time at which it ends; nil to last until an operator ends it.
  package var until: Timestamp?
  package init(node: NodeID, until: Timestamp?) {
    self.node = node
    self.until = until
  }
}

/// Maintenance of a node ended. `RolePolicy` then returns the vote that it lent.
package struct MaintenanceExited: Hashable, Sendable {
  package var node: NodeID
  package init(node: NodeID) { self.node = node }
}
