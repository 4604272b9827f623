// What happens to a node's vote and leadership when it enters or leaves maintenance.

package import Membership

/// What an operator needs to know before switching off a node.
package struct VoteHandover: Hashable, Sendable {
  /// Whether the handover is complete; if not, vote or leadership may still move.
  package var isDone: Bool
  /// One sentence for the operator.
  package var sentence: String

  package init(_ member: Member, _ cluster: Cluster, leader: NodeID?) {
    let name = member.name
    let votes = member.datastoreRole == .voter
    let isSettled = cluster.joint == nil
    guard member.isControlPlane else {
      isDone = true
      sentence = "\(name) is a worker: it holds no vote"
      return
    }
    guard member.maintenance != nil else {
      isDone = isSettled && member.voteLentTo == nil
      sentence =
        member.voteLentTo.map { successor in
          "\(name) has no vote yet: \(cluster.name(of: successor)) still votes in its place;"
            + " the vote returns once \(name) is in contact and caught up"
        } ?? (votes ? "\(name) votes" : "\(name) is a \(member.datastoreRole?.name ?? "newcomer")")
      return
    }
    // If no other node can take the vote, it stays, and there is nothing to wait for.
    let hasSuccessor = cluster.controlPlane.contains {
      $0.id != member.id && $0.datastoreRole != .voter && $0.maintenance == nil
    }
    isDone = isSettled && !(votes && hasSuccessor) && leader != member.id
    if !votes {
      sentence =
        "\(name) may be switched off: "
        + (member.voteLentTo.map { "\(cluster.name(of: $0)) votes in its place" }
          ?? "it holds no vote")
      return
    }
    let remaining = FaultTolerance(
      voters: cluster.voters, outgoing: cluster.outgoingVoters,
      healthy: cluster.healthyVoters.filter { cluster.node($0)?.maintenance == nil })
    let cost =
      !remaining.hasQuorum
      ? "if all nodes in maintenance are switched off, the cluster stops"
      : remaining.canLose == 0
        ? "while it is off, not one more node can be lost"
        : "while it is off, \(remaining.canLose) more can be lost"
    sentence =
      "\(name) keeps its vote"
      + (leader == member.id ? " and leads" : "")
      + ": no other node in contact and caught up can take it; \(cost)"
  }
}
