import Basics
import Membership

/// Finds the nodes that answer their leader, but stay unfit (`Observation.troubled`).
struct UnfitNodeDetector: Sendable {
  private(set) var troubled: Set<NodeID> = []
  /// Since when a troubled node has been fit, or another one unfit.
  private var changeSince: [NodeID: Instant] = [:]

  /// Takes the current fitness of all control-plane nodes.
  /// - Parameters:
  ///   - takesWrites: Whether the cluster does. If not, being unfit is no fault of a single node.
  ///   - onset: How long a node is unfit before it is troubled.
  ///   - recovery: How long it is fit before that ends.
  mutating func update(
    _ fitness: [NodeID: Fitness], takesWrites: @autoclosure () -> Bool, at now: Instant,
    onset: Duration,
    recovery: Duration
  ) {
    troubled.formIntersection(fitness.keys)
    let before = exchange(&changeSince, with: [:])
    for (node, fitness) in fitness {
      let isTroubled = troubled.contains(node)
      // Silence leads to a suspicion instead.
      let isUnfit = fitness != .fit && fitness < .silent && takesWrites()
      guard isTroubled ? fitness == .fit : isUnfit else { continue }
      let since = before[node] ?? now
      if now - since < (isTroubled ? recovery : onset) {
        changeSince[node] = since
      } else {
        troubled.formSymmetricDifference([node])
      }
    }
  }
}
