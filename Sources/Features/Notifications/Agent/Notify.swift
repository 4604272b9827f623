package import FeatureKit
import NodeKit

/// The messages to the cluster's owner, and the pings to a service that watches the site.
package struct Notify: AgentFeature {
  private let agent: any NodeAccess
  private let survey: ServerSurvey

  package init(_ agent: any NodeAccess) {
    self.agent = agent
    survey = ServerSurvey(agent)
  }

  package func keepers(for lifetime: KeeperLifetime) -> [any Keeper] {
    guard case .controlPlane(let log) = lifetime else { return [] }
    return [
      NotificationKeeper(URLChannel(agent: agent), on: agent, log: log, survey: survey),
      NotificationKeeper(HookChannel(agent: agent), on: agent, log: log, survey: survey),
      PingKeeper(agent: agent, log: log),
    ]
  }

  package func routes<Server: RouteServer>(on server: Server) -> [Server.Served] {
    [
      server.answer(API.quorumNews) { _ in try await survey.answer() },
      server.answer(API.isStarved) { _ in try await ServerSurvey.isStarved() },
    ]
  }
}
