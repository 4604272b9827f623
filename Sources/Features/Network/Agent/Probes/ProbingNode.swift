import Membership
import NodeKit

/// The node and the family that a question about probes names.
struct ProbingNode: Equatable, Sendable {
  let id: NodeID
  let isIPv6: Bool

  /// The parameter that has its id.
  var parameter: Parameter<NodeID> { isIPv6 ? .ipv6NodeID : .nodeID }
}

extension ProbingNode {
  /// Returns nil if the query names no node.
  init?(_ query: Query) {
    guard let id = query[.nodeID] ?? query[.ipv6NodeID] else { return nil }
    self.init(id: id, isIPv6: query[.nodeID] == nil)
  }
}
