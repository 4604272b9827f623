// Commands, and the context in which the leader decides on them.

package import Basics

/// A change that a client or the leader asks for. `Cluster.decide` turns it into an event or
/// refuses.
package indirect enum Command: Hashable, Sendable {
  case issueToken(TokenIssued)
  case revokeToken(TokenID)
  case join(Join)
  /// The node itself asks to leave.
  case leave(NodeID)
  case removeNode(RemoveNode)
  case changeRole(ChangeRole)
  /// A node reports its current endpoints.
  case refreshEndpoints(EndpointRefreshed)
  /// From the leader's `RolePolicy`, never from a client.
  case assignRoles(RoleAssigned)
  /// From the leader: leave the joint configuration, or complete a departure.
  case settle
  /// From the leader, once a node has been out of contact, or in contact again, for long enough.
  case suspect(NodeID)
  case recover(NodeID)
  /// A control-plane node reports that it lost acknowledged entries, or that it has them again.
  case loseReplica(ReplicaLost)
  case refetchReplica(ReplicaRefetched)
  case enterMaintenance(EnterMaintenance)
  /// The node's name, id or address.
  case exitMaintenance(String)
  case changePolicy(PolicyChanged)
  /// A control-plane node signed a Kubernetes certificate for a node that has no key.
  case issueCertificate(CertificateIssued)
  /// Begins the Kubernetes datastore.
  case foundDatastore
  /// A control-plane node wrote a backup.
  case recordBackup(BackupTaken)
  /// The next step in replacing the Kubernetes CA.
  case rotateCA(CARotation)
  /// A change of the settings or the users of Kubernetes, or a step of a rollout.
  case setUp(SetupEvent)
  /// From the leader, or a note from any control-plane node.
  case recordTrouble(TroubleEvent)

  /// A node asks to join.
  package struct Join: Hashable, Sendable {
    package var node: NodeRecord
    /// SHA-256 of the secret that the node presents.
    package var secret: Digest
    /// The member to replace (a name, an id or an address), which must have left or be unreachable;
    /// nil to add a node.
    package var replaces: String?
    /// SHA-256 of the files that the node will receive; nil if there are none. The answering node
    /// sets it, so it is excluded from the fingerprint.
    package var bundle: Digest?
    package init(
      node: NodeRecord, secret: Digest, replaces: String? = nil, bundle: Digest? = nil
    ) {
      self.node = node
      self.secret = secret
      self.replaces = replaces
      self.bundle = bundle
    }
  }

  package struct EnterMaintenance: Hashable, Sendable {
    /// A name, an id, or an address (with or without port).
    package var target: String
    /// In whole seconds; nil to last until an operator ends it.
    package var duration: Duration?
    package init(target: String, duration: Duration?) {
      self.target = target
      self.duration = duration
    }
  }

  package struct RemoveNode: Hashable, Sendable {
    /// A name, an id, or an address (with or without port).
    package var target: String
    package var force: Bool
    package init(target: String, force: Bool) {
      self.target = target
      self.force = force
    }
  }
}

extension Command {
  /// Whether the decision depends on whether a node is alive that may be a worker.
  package var dependsOnWorkerLiveness: Bool {
    switch self {
    case .removeNode: true
    case .join(let join): join.replaces != nil
    default: false
    }
  }
}

/// A command with its id, actor and reason.
package struct Request: Hashable, Sendable {
  package var id: CommandID
  package var command: Command
  package var actor: String
  package var reason: String
  /// The node whose agent received the request; nil if it is not a member (a joiner).
  package var origin: NodeID?
  package init(
    id: CommandID, command: Command, actor: String, reason: String = "", origin: NodeID? = nil
  ) {
    self.id = id
    self.command = command
    self.actor = actor
    self.reason = reason
    self.origin = origin
  }
}
