package import Membership

/// Chooses the nodes that a round tries. Their number does not grow with the cluster.
package struct ProbeRotation: Sendable {
  private let share: Int
  private var next = 0

  /// - Parameter share: how many get their turn in a round, and how many failing ones are kept.
  package init(share: Int) { self.share = share }

  /// Returns the first of `others`, those whose turn it is, and some that have failed.
  ///
  /// If each node's list begins behind itself, every node is tried in every round by somebody.
  package mutating func choose(among others: [NodeID], failing: Set<NodeID>) -> Set<NodeID> {
    var chosen = Set(others.prefix(1) + failing.sorted().prefix(share))
    let rest = others.dropFirst()
    for _ in 0..<min(share, rest.count) {
      next %= rest.count
      chosen.insert(rest[rest.startIndex + next])
      next += 1
    }
    return chosen
  }
}
