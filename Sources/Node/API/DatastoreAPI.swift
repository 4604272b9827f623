// The JSON type that describes the Kubernetes datastore. Its keys are as stable as those of the
// cluster API.

/// The answer to `GET /v1/datastore`.
package struct DatastoreAnswer: Codable, Sendable {
  package enum State: String, Codable, Sendable {
    /// The cluster has none yet: it begins with the first client.
    case absent
    /// It refuses clients until an operator has loaded objects.
    case empty
    /// It waits until the cluster has a leader.
    case starting
    case running
    /// A copy of another datastore is being loaded, and clients are refused.
    case loading
    case failed
  }
  package struct Member: Codable, Sendable {
    package var name: String
    /// `voter`, `standby` or `spare`; nil for a node without a role yet.
    package var role: String?
    /// How many entries it lacks; nil if the leader was not reached or does not know.
    package var lag: UInt64?
    /// Whether the leader is in contact with it; nil if that is not known either.
    package var inContact: Bool?
    /// Whether it has the same objects as the leader; nil if they were not compared.
    package var sameObjects: Bool?

    package init(
      name: String, role: String?, lag: UInt64?, inContact: Bool?, sameObjects: Bool? = nil
    ) {
      self.name = name
      self.role = role
      self.lag = lag
      self.inContact = inContact
      self.sameObjects = sameObjects
    }
  }

  package enum DiskProblem: String, Codable, Sendable {
    /// It has no space, and this node takes no writes.
    case full
    /// Objects were damaged or lost, and this node fetches them from the others.
    case lostObjects = "lost-objects"
    /// Objects were damaged or lost, and no other node has them. The datastore does not start.
    case damaged
  }

  package var schemaVersion = 1
  package var state: State
  /// Why it failed here, or why the cluster cannot begin one.
  package var failure: String?
  package var revision: UInt64?
  package var compactedRevision: UInt64?
  package var keys: Int?
  package var usedBytes: Int?
  package var limitBytes: Int?
  /// What is wrong with this node's disk; nil if nothing is.
  package var disk: DiskProblem?
  /// A file that was moved, deleted or replaced under the running node, which takes no writes.
  package var misplacedFile: String?
  /// How long its syncs take, if the last ones took a second or more.
  package var slowSyncMilliseconds: Int64?
  /// For how long a write has not returned, if that is ten seconds or more.
  package var hangingWriteMilliseconds: Int64?
  /// True if its last writes took so long that it does not count for high availability.
  package var isDiskTooSlow: Bool?
  /// The nodes whose objects differ from this node's, while no majority has decided between them.
  package var differsFrom: [String]?
  /// The directory with objects that this node set aside, because a majority had others.
  package var outvotedObjects: String?
  package var leader: String?
  /// For how long this node has known that leader, or none; nil from earlier versions.
  package var leadershipMilliseconds: Int64?
  package var members: [Member] = []
  /// The connections of clients on this machine that know no other node; nil while it does not run.
  package var localConnections: Int?
  /// Where clients on this machine connect.
  package var socket: String
  /// Where clients connect over the network: one URL for each control-plane node.
  package var urls: [String] = []

  package init(state: State, socket: String) {
    self.state = state
    self.socket = socket
  }
}
