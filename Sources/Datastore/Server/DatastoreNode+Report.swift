// What operators see of a node's datastore.

package import Basics
import Datastore
package import Raft
package import Replication

/// How long this node's clients waited.
package struct DatastoreLatency: Sendable {
  /// For the leader's word that the state here is current.
  package var reads = Histogram()
  /// Until their request was committed and applied here.
  package var writes = Histogram()
}

package struct DatastoreReport: Sendable {
  package struct Member: Sendable {
    /// How many entries of the log it lacks.
    package var lag: UInt64
    /// Whether it has answered lately.
    package var isInContact: Bool
    /// Whether it has the same objects as the leader; nil if they were not compared yet.
    package var hasSameObjects: Bool?
  }

  package var revision: UInt64
  package var compacted: UInt64
  /// Nil while a copy is loaded.
  package var keys: Int?
  package var isLoading: Bool
  /// Whether clients are refused because no object was loaded yet.
  package var awaitsCopy: Bool
  /// The connections of clients that know no other node.
  package var localConnections: Int
  /// The bytes in use, and how many there may be.
  package var size: Int
  package var sizeLimit: Int
  package var leader: PeerID?
  /// How long this node has known that leader, or none.
  package var leadershipAge: Duration
  /// Nil if this node does not lead.
  package var members: [PeerID: Member]?
  /// The members whose objects differ from those here, if no majority has decided for these.
  package var differing: [PeerID]
  /// The clients' connections to this node, and what they watch there.
  package var connections: Int
  package var watches: Int
  package var latency: DatastoreLatency
  /// How long the disk took to make entries of the log durable.
  package var syncs: Histogram
  /// How long the disk has hung; nil if it does not hang.
  package var hangingTime: Duration?
  package var isDiskTooSlow: Bool
}

extension DatastoreNode {
  package var condition: DatastoreReport {
    let store = replica.store
    let raft = replica.raft
    let now = host.clock()
    let members = raft.progress.map { progress in
      let age = now.elapsed(since: Instant(nanoseconds: progress.lastContact ?? 0))
      return (
        progress.id,
        DatastoreReport.Member(
          lag: raft.lastIndex - min(progress.match, raft.lastIndex),
          isInContact: progress.id == options.node || age < Self.contactTimeout,
          hasSameObjects: progress.id == options.node
            ? true : replica.hasSameObjects(as: progress.id))
      )
    }
    return DatastoreReport(
      revision: store.revision, compacted: store.compacted,
      keys: store.isLoading ? nil : store.keyCount, isLoading: store.isLoading,
      awaitsCopy: store.awaitsCopy, localConnections: service?.localConnectionCount ?? 0,
      size: size.counted + store.unflushedSize, sizeLimit: sizeLimit, leader: replica.leader,
      leadershipAge: now.elapsed(since: replica.leaderSince),
      members: replica.isLeader ? Dictionary(uniqueKeysWithValues: members) : nil,
      differing: replica.areObjectsInDoubt ? replica.differingPeers : [],
      connections: service?.connectionCount ?? 0, watches: service?.watchCount ?? 0,
      latency: latency, syncs: appender?.syncs ?? Histogram(), hangingTime: replica.hangingTime,
      isDiskTooSlow: replica.isDiskTooSlow)
  }

  /// The time without an answer after which a member counts as out of contact.
  private static let contactTimeout = Duration.seconds(3)

  /// Lends the replica for a question.
  package func withReplica<Answer>(_ question: (borrowing DatastoreReplica) -> Answer) -> Answer {
    question(replica)
  }

  /// Whether any key has a value, or a copy is being loaded.
  package var hasKeys: Bool {
    let store = replica.store
    return store.isLoading ? !store.awaitsCopy : store.keyCount > 0
  }

  /// Returns the first keys that have a value.
  package func keys(limit: Int) throws -> [String] {
    var request = RangeRequest(keys: .prefix([]))
    request.limit = limit
    request.omitsValues = true
    var keys: [String] = []
    _ = try replica.store.range(request) { _, key, _ in
      keys.append(String(decoding: key.array, as: UTF8.self))
    }
    return keys
  }
}
