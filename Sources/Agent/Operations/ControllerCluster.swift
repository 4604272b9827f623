import Basics
import FeatureKit
import Kubernetes
package import Membership
import NodeKit
package import Platform
import Projections
package import Rules

/// Gives the controllers of a control-plane node its log, and runs their errands.
package struct ControllerCluster: NodeOperation, ControllerHost {
  private static let confirmationLimit = Duration.seconds(1)
  private static let appendLimit = Duration.seconds(2)
  private static let resolverLimit = Duration.seconds(15)

  let agent: RunningNode
  private let node: ControlPlane

  package init(_ agent: RunningNode, _ node: ControlPlane) {
    self.agent = agent
    self.node = node
  }

  package var signals: [VersionSignal] {
    [node.applied, node.appliedState.contactChanges, agent.failover.newlyMissing]
  }
  package var isLeading: Bool { node.hasLeader && node.appliedState.leader == file.nodeID }
  package var signs: LastContacts { agent.failover.signs.value }

  package func cluster() async -> Cluster { await node.cluster() }
  package func confirm() async -> Bool { await node.confirm(within: Self.confirmationLimit) }

  package func record(_ event: SetupEvent) async throws {
    _ = try await CommandSubmitter(agent).append(
      .setUp(event), id: .generate(), actor: settings.name, timeout: Self.appendLimit)
  }

  package func run(_ errand: any Errand) async throws -> any Sendable {
    switch errand {
    case let errand as HostErrand: return try await answer(errand)
    case let errand as AddOnErrand: return try answer(errand)
    case let errand as FailoverErrand:
      return try await MachineFencer(agent).answer(errand, in: await cluster())
    case let errand as LoadBalancerErrand:
      return try await FloatingAddresses(agent).answer(errand, in: await cluster())
    default:
      for feature in agent.features.value {
        if let answer = try await feature.run(errand, on: node) { return answer }
      }
      throw Failure("the agent is starting", .timedOut)
    }
  }

  private func answer(_ errand: HostErrand) async throws -> HostErrand.Answer {
    switch errand {
    case .resolve(let host):
      let address = await TimeLimit.runBlocking(Self.resolverLimit, for: "\(host)") {
        host.resolved
      }
      guard let address else { throw Failure("no name server answers", .timedOut) }
      return .resolved(address)
    case .connect(let host, let port):
      return .accepts(await MachineFencer(agent).accepts(host, port))
    case .countWebhookCalls(let server):
      let lines = try await agent.administratorConnection.metrics(
        of: server, startingWith: WebhookCalls.metricPrefix)
      return .webhookCalls(WebhookCalls.parse(lines))
    }
  }

  private func answer(_ errand: AddOnErrand) throws -> AddOnErrand.Answer {
    switch errand {
    case .readKubeletCA:
      let (certificates, root) = try directory.kubeletCA()
      return .ca(certificates: certificates, root: root)
    }
  }
}
