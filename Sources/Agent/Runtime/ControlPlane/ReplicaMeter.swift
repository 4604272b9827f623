package import Basics
import Membership

/// What a control-plane node measures of itself. Confined to the replica's event loop.
package struct ReplicaMeter: Sendable {
  /// From a request on this node until it was committed and applied here.
  package var commits = Histogram()
  /// From new entries or votes until the disk had them.
  package var syncs = Histogram()
  /// How often a leader became known that was elected in another term than the one before.
  package private(set) var leaderChanges: UInt64 = 0
  private var lastTerm: UInt64 = 0

  mutating func follow(leader: NodeID?, term: UInt64) {
    guard leader != nil, term != lastTerm else { return }
    lastTerm = term
    leaderChanges = leaderChanges + 1
  }
}
