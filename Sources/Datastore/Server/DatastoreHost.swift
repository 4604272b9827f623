// What a node's datastore needs from its host, and its options.

package import Basics
package import Logging
package import Raft
package import Replication

/// What the node's host provides.
package struct DatastoreHost: Sendable {
  /// Sends encoded frames to a peer. Any thread may call it.
  package var send: @Sendable (_ frames: [[UInt8]], _ peer: PeerID) -> Void
  /// The datastore cannot go on. The host keeps serving everything else. If it is outvoted, its
  /// objects differ from those of a majority, and the host replaces them.
  package var failed: @Sendable (_ reason: String, _ isOutvoted: Bool) -> Void
  package var members: @Sendable () -> [EtcdMember]
  /// Called when the members have changed or caught up.
  package var progressed: @Sendable (DatastoreProgress) -> Void
  /// Stores whether this node abstains, before it acts on it.
  package var abstains: @Sendable (Bool) -> Void
  /// Examines a copy of the records in another process, as damage could end this one. Returns what
  /// is damaged; nil if nothing is.
  package var examine: @Sendable (_ directory: String) throws -> String?
  package var randomNumber: @Sendable () -> UInt64
  /// Reads a clock that never goes back.
  package var clock: @Sendable () -> Instant
  package var logger: Logger

  package init(
    send: @escaping @Sendable ([[UInt8]], PeerID) -> Void,
    failed: @escaping @Sendable (String, Bool) -> Void,
    members: @escaping @Sendable () -> [EtcdMember],
    progressed: @escaping @Sendable (DatastoreProgress) -> Void,
    abstains: @escaping @Sendable (Bool) -> Void,
    examine: @escaping @Sendable (String) throws -> String?,
    randomNumber: @escaping @Sendable () -> UInt64, clock: @escaping @Sendable () -> Instant,
    logger: Logger
  ) {
    self.send = send
    self.failed = failed
    self.members = members
    self.progressed = progressed
    self.abstains = abstains
    self.examine = examine
    self.randomNumber = randomNumber
    self.clock = clock
    self.logger = logger
  }

  /// Sends everything for one peer at once.
  func send(messages: [Message], after notes: [(to: PeerID, note: DatastoreNote)] = []) {
    var byPeer: [(peer: PeerID, frames: [[UInt8]])] = []
    func add(_ frame: DatastoreFrame, for peer: PeerID) {
      if let place = byPeer.firstIndex(where: { $0.peer == peer }) {
        byPeer[place].frames.append(frame.encoded())
      } else {
        byPeer.append((peer, [frame.encoded()]))
      }
    }
    for (peer, note) in notes { add(.note(note), for: peer) }
    for message in messages { add(.raft(message), for: message.to) }
    for (peer, frames) in byPeer { send(frames, peer) }
  }
}

/// The options of a node's datastore.
package struct DatastoreOptions: Sendable {
  package var cluster: UInt64
  package var node: PeerID
  /// An existing directory.
  package var directory: String
  /// The members with which the datastore began.
  package var founders: DatastoreRoles
  /// The size at which the store takes no more data, in bytes, until the node gets another one.
  package var sizeLimit = 2 << 30
  /// The time after which a silent watch gets the current revision.
  package var progressInterval: Duration = .seconds(600)
  /// Whether this node may have forgotten votes and acknowledgements.
  package var isDoubtful = false
  /// Whether that is because its files were damaged or lost. It never leads without objects then.
  package var hasLostObjects = false

  package init(cluster: UInt64, node: PeerID, directory: String, founders: DatastoreRoles) {
    self.cluster = cluster
    self.node = node
    self.directory = directory
    self.founders = founders
  }
}
