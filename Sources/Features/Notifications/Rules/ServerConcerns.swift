package import Basics
package import Membership

/// What one server holds to be wrong, and when it has its turn to say so.
package struct ServerConcerns: Sendable {
  /// What a server says to one without a quorum.
  package enum PeerState: String, Sendable {
    /// The leader's messages cover the server that asks.
    case hasQuorum
    /// It has delivered the news.
    case hasSent
    case waits
  }

  /// The time between two looks.
  package static let interval: Duration = .seconds(5)

  /// The worst first.
  package var concerns: [Concern]
  /// How many servers have their turns before this one.
  package var rank: Int

  /// Takes the view of a server that has a quorum.
  package init(on own: NodeID, in cluster: Cluster, isLeading: Bool, at now: Timestamp) {
    concerns = Concern.all(in: cluster, at: now)
    let followers = cluster.controlPlane.filter { $0.id != cluster.leader && !$0.isSuspected }
    rank = isLeading ? 0 : 1 + followers.count { $0.id < own }
  }

  /// Takes the view of a server that has no quorum.
  /// - Parameters:
  ///   - peers: the other servers that answer.
  ///   - stopped: the names of the nodes that have announced a stop.
  ///   - unfitness: what is wrong with its own disk or datastore. No leader can record that, and no
  ///     work on another node excuses it.
  package init(
    on own: NodeID, in cluster: Cluster, lack: QuorumWatch.Lack,
    peers: [NodeID: PeerState], stopped: [String], unfitness: String?, at now: Timestamp
  ) {
    var concern = Concern.noQuorum(
      on: own, in: cluster, answering: Set(peers.keys), stopped: stopped, lack: lack, at: now)
    if let unfitness {
      concern.trouble.cause += ". On \(cluster.name(of: own)), \(unfitness)"
      concern.isExcused = false
    }
    if peers.values.contains(where: { $0 != .waits }) { concern.isExcused = true }
    concerns = [concern] + Concern.all(in: cluster, at: now)
    rank = peers.keys.count { $0 < own }
  }
}
