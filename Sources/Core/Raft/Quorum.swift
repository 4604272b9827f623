// Quorum rules, as pure functions of sets of voters.

/// Majorities, and pairs of majorities.
///
/// A majority commits an entry, wins a vote and confirms a read. In a joint configuration each half
/// needs its own majority (dissertation §4.3). Tests compare these pure functions with the naive
/// definition.
package enum Quorum {
  /// The state of a vote.
  package enum VoteResult: Equatable, Sendable {
    case pending
    case lost
    case won
  }

  /// Returns the highest index that a majority of `voters` has acknowledged. Without voters this is
  /// `Index.max`, so that an empty half of a joint configuration does not limit the other one.
  ///
  /// - Parameter acked: Returns the index that a voter has acknowledged; nil counts as 0.
  package static func committed(_ voters: [PeerID], acked: (PeerID) -> Index?) -> Index {
    if voters.isEmpty { return .max }
    let majority = voters.count / 2 + 1
    var best: Index = 0
    // Quadratic, because there are few voters and nothing is allocated.
    for voter in voters {
      guard let candidate = acked(voter), candidate > best else { continue }
      var count = 0
      for other in voters where (acked(other) ?? 0) >= candidate { count += 1 }
      if count >= majority { best = candidate }
    }
    return best
  }

  /// Returns the highest index that majorities of both halves have acknowledged.
  package static func committed(
    _ configuration: Configuration, acked: (PeerID) -> Index?
  ) -> Index {
    min(
      committed(configuration.voters, acked: acked),
      committed(configuration.outgoing, acked: acked))
  }

  /// Returns whether the nodes that meet the condition include a majority of each half.
  static func exists(in configuration: Configuration, where condition: (PeerID) -> Bool) -> Bool {
    committed(configuration) { condition($0) ? 1 : 0 } > 0
  }

  /// Returns the result of a vote among `voters`. Without voters it is won.
  ///
  /// - Parameter votes: Returns the vote of a voter; nil if it has not responded.
  package static func vote(_ voters: [PeerID], votes: (PeerID) -> Bool?) -> VoteResult {
    vote(Configuration(voters: voters), votes: votes)
  }

  /// Returns the result of a vote in both halves. It is pending while the missing votes matter.
  package static func vote(_ configuration: Configuration, votes: (PeerID) -> Bool?) -> VoteResult {
    guard exists(in: configuration, where: { votes($0) ?? true }) else { return .lost }
    return exists(in: configuration, where: { votes($0) ?? false }) ? .won : .pending
  }
}
