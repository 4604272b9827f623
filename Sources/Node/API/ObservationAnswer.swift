package import Membership

/// The answer to `GET /v1/node/observation`: what the leader observes, as far as this node knows.
/// Nodes appear by their ids.
package struct ObservationAnswer: Codable, Sendable {
  /// The name of the node that answers.
  package var observer: String
  private var fitness: [String: Fitness]
  private var troubled: [String]
  private var alive: [String]
  private var formats: [String: UInt32]
  private var hasLeader: Bool
  private var unreadyAPIServers: [String]?

  package init(_ observation: Observation, by observer: String) {
    self.observer = observer
    fitness = Dictionary(uniqueKeysWithValues: observation.fitness.map { ("\($0)", $1) })
    troubled = observation.troubled.sorted().map(\.description)
    alive = observation.alive.sorted().map(\.description)
    formats = Dictionary(uniqueKeysWithValues: observation.formats.map { ("\($0)", $1) })
    hasLeader = observation.hasLeader
    unreadyAPIServers = observation.unreadyAPIServers.sorted().map(\.description)
  }

  /// The observation, without entries whose id is malformed.
  package var observation: Observation {
    func byNode<Value>(_ values: [String: Value]) -> [NodeID: Value] {
      Dictionary(values.compactMap { id, value in NodeID(id).map { ($0, value) } }) { $1 }
    }
    var observation = Observation(
      fitness: byNode(fitness), alive: Set(alive.compactMap { NodeID($0) }),
      formats: byNode(formats))
    observation.troubled = Set(troubled.compactMap { NodeID($0) })
    observation.hasLeader = hasLeader
    observation.unreadyAPIServers = Set((unreadyAPIServers ?? []).compactMap { NodeID($0) })
    return observation
  }
}
