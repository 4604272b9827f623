/// The number of further failures that a set of voters tolerates while some of them are unhealthy.
///
/// In a joint configuration both halves need a majority (dissertation §4.3), so the weaker half
/// decides.
package struct FaultTolerance: Codable, Hashable, Sendable {
  /// A set of voters that needs a majority: all voters, or one half of a joint configuration.
  package struct Half: Codable, Hashable, Sendable {
    /// The voters, sorted.
    package var voters: [NodeID]
    /// The healthy voters, sorted.
    package var healthy: [NodeID]
    package var needed: Int { voters.count / 2 + 1 }
    /// The number of healthy voters beyond a majority; negative without a majority.
    package var margin: Int { healthy.count - needed }
  }

  /// The new (or only) voters, followed by the outgoing ones of a joint configuration.
  package var halves: [Half]

  /// Creates the tolerance of these voters, in any order. `outgoing` is empty unless the
  /// configuration is joint.
  package init(voters: [NodeID], outgoing: [NodeID] = [], healthy: Set<NodeID>) {
    halves = ([voters] + (outgoing.isEmpty ? [] : [outgoing])).map {
      let members = Set($0).sorted()
      return Half(voters: members, healthy: members.filter(healthy.contains))
    }
  }

  /// Whether a majority of each half is healthy.
  package var hasQuorum: Bool { halves.allSatisfy { $0.margin >= 0 } }

  /// The number of healthy voters that may fail, whichever they are, without loss of the quorum; 0
  /// without a quorum.
  package var canLose: Int { max(0, halves.map(\.margin).min() ?? 0) }

  /// With a quorum, equal to `canLose`. Without one, minus the number of missing healthy voters.
  package var margin: Int { halves.map(\.margin).min() ?? 0 }

  /// The healthy voters of both halves, sorted.
  package var healthy: [NodeID] { Set(halves.flatMap(\.healthy)).sorted() }

  /// The healthy voters of which any single loss would cost the quorum, sorted.
  package var critical: [NodeID] {
    guard hasQuorum else { return [] }
    return Set(halves.filter { $0.margin == 0 }.flatMap(\.healthy)).sorted()
  }

  /// Returns the failure domains of which any single loss would cost the quorum, sorted.
  package func fatalDomains(_ domain: (NodeID) -> String) -> [String] {
    guard hasQuorum else { return [] }
    var fatal: Set<String> = []
    for half in halves {
      var count: [String: Int] = [:]
      for id in half.healthy { count[domain(id), default: 0] += 1 }
      fatal.formUnion(count.filter { $0.value > half.margin }.keys)
    }
    return fatal.sorted()
  }
}
