import FeatureKit
import Membership
import NodeKit
import Platform
import Rules

/// Asks other nodes what a sender cannot learn from the log.
struct ServerSurvey: Sendable {
  typealias PeerState = ServerConcerns.PeerState

  private static let callLimit = Duration.seconds(2)

  private let agent: any NodeAccess
  private let sent = Shared<Set<DeliveryRecord.Channel>>([])
  private let failing = Shared<Set<DeliveryRecord.Channel>>([])

  init(_ agent: any NodeAccess) { self.agent = agent }

  /// Notes whether this server has delivered the news of its present loss of the quorum, and
  /// whether its last delivery has failed.
  func note(hasSent: Bool, fails: Bool, through channel: DeliveryRecord.Channel) {
    sent.withLock { $0 = hasSent ? $0.union([channel]) : $0.subtracting([channel]) }
    failing.withLock { $0 = fails ? $0.union([channel]) : $0.subtracting([channel]) }
  }

  /// Returns this server's state for each channel, by its name.
  func answer() async throws -> [String: String] {
    let hasQuorum = try await agent.controlPlane("report on its quorum").hasQuorum()
    let states = DeliveryRecord.Channel.allCases.map { channel in
      // Messages that do not arrive cover nobody.
      let covers = hasQuorum && !failing.value.contains(channel)
      let state: PeerState =
        covers ? .hasQuorum : sent.value.contains(channel) ? .hasSent : .waits
      return (channel.rawValue, state.rawValue)
    }
    return Dictionary(uniqueKeysWithValues: states)
  }

  /// Returns the states of the other servers that answer.
  func peers(in cluster: Cluster, about channel: DeliveryRecord.Channel) async -> [NodeID:
    PeerState]
  {
    await withTaskGroup(of: (NodeID, String?).self) { calls in
      for member in cluster.controlPlane where member.id != agent.file.nodeID {
        calls.addTask {
          // A server that does not answer is what the message is about.
          let answer = try? await agent.call(
            API.quorumNews, at: NodeAddress(member), timeout: Self.callLimit)
          return (member.id, answer?[channel.rawValue])
        }
      }
      var states: [NodeID: PeerState] = [:]
      for await (id, state) in calls { states[id] = state.flatMap(PeerState.init) }
      return states
    }
  }

  /// Returns the names of the nodes whose components fail while their processors are starved.
  func starvedNodes(behind concerns: [Concern], in cluster: Cluster) async -> [String] {
    let ids = concerns.map(\.trouble).filter { $0.isAboutComponents }
      .compactMap(\.node)
    let servers = concerns.contains { $0.impact == .api } ? cluster.apiServers.map(\.id) : []
    var names: [String] = []
    for member in Set(ids + servers).sorted().prefix(3).compactMap(cluster.node) {
      // Without an answer, the message only lacks this remark.
      let isStarved = try? await agent.call(API.isStarved, at: member, timeout: Self.callLimit) {
        try await Self.isStarved()
      }
      if isStarved == true { names.append(member.name) }
    }
    return names
  }

  /// Returns whether this machine's processors are starved.
  static func isStarved() async throws -> Bool {
    ProcessorPressure.isStarved(try await LocalMachine.text(of: "/proc/pressure/cpu") ?? "")
  }
}
