package import Basics
package import Membership

/// A time in which a server has no quorum. It decides whether that server sends the news.
///
/// Servers without a quorum cannot elect a sender. So each asks the others, and they take turns.
package struct QuorumLoss: Sendable {
  /// What another server says about its own state.
  package enum PeerState: String, Codable, Sendable {
    /// The leader's messages cover the server that asks.
    case hasQuorum
    /// It has delivered the news.
    case hasSent
    case waits
  }

  /// The time that a server has for its turn.
  private static let turn = Duration.seconds(10)

  package let since: Instant
  /// The same moment on the wall clock.
  package let began: Timestamp

  package init(since: Instant, began: Timestamp) {
    self.since = since
    self.began = began
  }

  /// Returns whether it is worth asking the other servers.
  package func hasLasted(at now: Instant) -> Bool { now - since >= MessageQueue.shortestIncident }

  /// Returns the news if this server has to send it now.
  /// - Parameter peers: the servers that have answered.
  package func news(
    on own: NodeID, in cluster: Cluster, peers: [NodeID: PeerState], at now: Instant
  ) -> OwnerMessage.News? {
    guard peers.values.allSatisfy({ $0 == .waits }) else { return nil }
    let silent = cluster.controlPlane.filter { $0.id != own && peers[$0.id] == nil }
    let voters = silent.filter { cluster.voters.contains($0.id) }
    let isPlanned = voters.allSatisfy {
      cluster.excusesAbsence(of: $0.id, since: began, at: began + (now - since))
    }
    guard voters.isEmpty || !isPlanned else { return nil }
    let wait = MessageQueue.shortestIncident
    guard now - since >= wait + Self.turn * peers.keys.count(where: { $0 < own }) else {
      return nil
    }
    return .noQuorum(since: began, silent: silent.map(\.name).sorted())
  }
}
