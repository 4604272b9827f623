import AgentAPI
import Membership
import NodeFiles
import NodeKit
import Notifications
import Platform

/// Lets servers without a quorum find out whether one of them has told the owner.
struct QuorumSurvey: Sendable {
  private let agent: any NodeAccess
  private let sent = Shared<Set<DeliveryRecord.Channel>>([])

  init(_ agent: any NodeAccess) { self.agent = agent }

  /// Notes whether this server has delivered the news of its present loss of the quorum.
  func note(hasSent: Bool, through channel: DeliveryRecord.Channel) {
    sent.withLock { $0 = hasSent ? $0.union([channel]) : $0.subtracting([channel]) }
  }

  /// Returns this server's state for each channel, by its name.
  func answer() async throws -> [String: String] {
    let hasQuorum = try await agent.controlPlane("report on its quorum").hasQuorum()
    let states = DeliveryRecord.Channel.allCases.map { channel in
      let state: QuorumLoss.PeerState =
        hasQuorum ? .hasQuorum : sent.value.contains(channel) ? .hasSent : .waits
      return (channel.rawValue, state.rawValue)
    }
    return Dictionary(uniqueKeysWithValues: states)
  }

  /// Returns the states of the other servers that answer.
  func peers(in cluster: Cluster, about channel: DeliveryRecord.Channel) async -> [NodeID:
    QuorumLoss.PeerState]
  {
    await withTaskGroup(of: (NodeID, String?).self) { calls in
      for member in cluster.controlPlane where member.id != agent.file.nodeID {
        calls.addTask {
          // A server that does not answer is what the message is about.
          let answer = try? await agent.call(
            API.quorumNews, at: NodeAddress(member), timeout: .seconds(2))
          return (member.id, answer?[channel.rawValue])
        }
      }
      var states: [NodeID: QuorumLoss.PeerState] = [:]
      for await (id, state) in calls { states[id] = state.flatMap(QuorumLoss.PeerState.init) }
      return states
    }
  }
}
