// Why no leader is elected although nodes are in contact: some may have forgotten votes and
// acknowledgements, and abstain.

import Basics
package import Membership

/// The nodes that abstain, and what prevents an election without them.
package struct StalledElection: Hashable, Sendable {
  /// The nodes that may have forgotten events and votes, and so do not vote.
  package var abstaining: [NodeID]
  /// The unreachable nodes that may have what the others forgot.
  package var missing: [NodeID]
  /// A node whose committed events contradict the answering node's; nil if there is none.
  package var contradicting: NodeID?
  /// The last event that the answering node once had, if no log in reach contains it; else nil.
  package var lostIndex: UInt64?
  /// Whether another agent runs as the same member as the answering node.
  package var hasDuplicateAgent: Bool

  package init(
    abstaining: [NodeID], missing: [NodeID] = [], contradicting: NodeID? = nil,
    lostIndex: UInt64? = nil, hasDuplicateAgent: Bool = false
  ) {
    self.abstaining = abstaining
    self.missing = missing
    self.contradicting = contradicting
    self.lostIndex = lostIndex
    self.hasDuplicateAgent = hasDuplicateAgent
  }

  /// Returns what prevents the election of a leader, in a sentence without a full stop.
  package func sentence(in cluster: Cluster) -> String {
    let names = abstaining.map { cluster.name(of: $0) }
    let isOne = names.count == 1
    if hasDuplicateAgent {
      return "no leader: two agents run as \(names.first ?? "this node"), and neither votes"
    }
    var text =
      "no leader: \(joinedList(names, "and")) \(isOne ? "does" : "do") not vote, because"
      + " \(isOne ? "its disk" : "their disks") may have been restored or copied"
    if !missing.isEmpty {
      let unreachable = missing.map { cluster.name(of: $0) }
      text +=
        "; \(joinedList(unreachable, "and")) may have newer events and"
        + " \(unreachable.count == 1 ? "does" : "do") not answer"
    }
    if let other = contradicting {
      text += "; \(cluster.name(of: other)) has committed events that contradict those here"
    }
    if let index = lostIndex { text += "; event \(index) was committed, and no node here has it" }
    return text
  }

  /// Returns what an operator can do, the harmless way first.
  package func remedy(in cluster: Cluster) -> String {
    if hasDuplicateAgent {
      return "stop one of the two agents, move its data directory aside, reboot its machine, and "
        + "restart the other agent"
    }
    let loss = "muster recover continues with the newest log found here"
    if !missing.isEmpty {
      let names = joinedList(missing.map { cluster.name(of: $0) }, "and")
      return "start \(names), and the nodes elect a leader by themselves; if that is impossible:"
        + " \(loss), and what only \(names) \(missing.count == 1 ? "has" : "have") is lost"
    }
    if contradicting != nil || lostIndex != nil {
      return "\(loss), and events that are not in it are lost"
    }
    return "wait a few seconds: the nodes are about to elect a leader; if they do not, muster"
      + " doctor on \(joinedList(abstaining.map { cluster.name(of: $0) }, "and")) says why"
  }
}
