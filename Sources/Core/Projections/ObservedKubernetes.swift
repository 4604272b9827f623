// What one node observes of the Kubernetes that muster runs. Every report reads it from here.

import Basics
package import Membership

/// The Nodes and API servers of a cluster.
package struct ObservedKubernetes: Hashable, Sendable {
  package enum Nodes: Hashable, Sendable {
    /// Why members cannot run pods; the other members' Nodes are Ready.
    case known(problems: [NodeID: String])
    /// Why nothing is known.
    case unknown(String)
  }

  package var nodes: Nodes
  /// The members whose API server passed its last check; nil if the observer checks none.
  package var readyServers: Set<NodeID>?

  package init(nodes: Nodes, readyServers: Set<NodeID>? = nil) {
    // An API server without its datastore keeps a watch open, and sends nothing.
    self.nodes = readyServers?.isEmpty == true ? .unknown("no API server is ready") : nodes
    self.readyServers = readyServers
  }

  /// Returns the status of a member's Node, and the reason if that is not Ready.
  func status(of member: Member) -> (status: NodeRow.Status, reason: String?) {
    guard !member.record.isArbiter else { return (.ready, nil) }
    return switch nodes {
    case .unknown(let reason): (.unknown, reason)
    case .known(let problems): problems[member.id].map { (.notReady, $0) } ?? (.ready, nil)
    }
  }
}

extension NodeTable {
  /// Says which Nodes are not Ready and why, in one sentence for each reason.
  package var reasons: [String] {
    var names: [String: [String]] = [:]
    var order: [String] = []
    for row in rows {
      guard let reason = row.reason else { continue }
      if names[reason] == nil { order.append(reason) }
      names[reason, default: []].append(row.name)
    }
    return order.map { Self.sentence(names[$0] ?? [], are: "not Ready: \($0)") }
  }

  /// Returns a sentence like `n1 and n2 are starting`, with six names at most.
  static func sentence(_ names: [String], are state: String) -> String {
    "\(shortList(names)) \(names.count == 1 ? "is" : "are") \(state)"
  }
}

extension NodeRow {
  /// Returns whether a reason says that the kubelet waits for a network plugin.
  package static func isLackOfNetwork(_ reason: String) -> Bool {
    reason.split(separator: " ").contains("NetworkReady=false")
  }
}
