// A switch has no coordinator. Each node takes its own next step once the records of its peers
// allow it, so that every pair of nodes has a way that both ends accept:
//
//   to WireGuard:  plain, testing, sending, sealed
//   away from it:  sealed, opening, opened, plain

package import Membership

/// The next stage of a node, and what must hold first.
package struct EncryptionStep: Equatable, Sendable {
  package enum Condition: Equatable, Sendable {
    /// The step moves no packets to a way that is untried.
    case none
    /// The probes have to get through to all peers, on the way that the switch leads to.
    case proof
    /// These peers have to take their own steps.
    case peers([NodeRange])
  }

  package let stage: NodeEncryption.Stage
  package let condition: Condition

  private init(_ stage: NodeEncryption.Stage, after condition: Condition = .none) {
    self.stage = stage
    self.condition = condition
  }

  /// Creates a step that needs a proof, once all peers are in some stages.
  private init(
    _ stage: NodeEncryption.Stage, once peers: [NodeRange], areIn stages: Set<NodeEncryption.Stage>
  ) {
    let late = peers.filter { !stages.contains($0.stage) }
    self.init(stage, after: late.isEmpty ? .proof : .peers(late))
  }

  /// Returns nil if the node is where it should be.
  package static func next(
    after own: NodeEncryption.Stage, among peers: [NodeRange], isWanted: Bool
  )
    -> EncryptionStep?
  {
    isWanted ? towardsEncryption(own, peers) : towardsPlain(own, peers)
  }

  private static func towardsEncryption(_ own: NodeEncryption.Stage, _ peers: [NodeRange]) -> Self?
  {
    // A node that has no plain way to anybody has nothing to switch.
    if own != .sealed, peers.allSatisfy({ $0.stage == .sealed }) { return Self(.sealed) }
    return switch own {
    case .plain, .opened: Self(.testing)
    case .opening: Self(.sending)
    case .testing: Self(.sending, once: peers, areIn: [.testing, .sending, .sealed])
    case .sending: Self(.sealed, once: peers, areIn: [.sending, .sealed])
    case .sealed: nil
    }
  }

  private static func towardsPlain(_ own: NodeEncryption.Stage, _ peers: [NodeRange]) -> Self? {
    switch own {
    case .sealed, .sending: Self(.opening)
    case .testing: Self(.opened)
    case .opening:
      Self(.opened, once: peers, areIn: [.plain, .testing, .sending, .opening, .opened])
    case .opened: Self(.plain, once: peers, areIn: [.plain, .opened])
    case .plain: nil
    }
  }
}
