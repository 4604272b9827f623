import AgentAPI
import Basics
import Components
package import ControllerKit
import ControllerLoop
import Hooks
import KubernetesClient
import KubernetesObjects
import LoadBalancerRules
import Logging
package import Membership
import NodeFiles
import NodeKit
import NodeOptions
package import NodeRuntime
package import Platform
import Projections
package import Replication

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

  package func run(_ errand: Errand) async throws -> ErrandResult {
    switch errand {
    case .volume, .ingress:
      for feature in agent.features.value {
        if let result = try await feature.run(errand, on: node) { return result }
      }
      throw Failure("the agent is starting", .timedOut)
    case .switchOff(let id, _): return try await switchOff(member(id))
    case .listPorts(let id): return .ports(try await FloatingAddresses(agent).ports(of: member(id)))
    case .probe(let host):
      let members = LoadBalancerController.servingMembers(of: await cluster())
      return .addressIsFree(await FloatingAddresses(agent).probe(host, from: members) == .fit)
    case .resolve(let host):
      let address = await TimeLimit.runBlocking(Self.resolverLimit, for: "\(host)") {
        host.resolved
      }
      guard let address else { throw Failure("no name server answers", .timedOut) }
      return .resolved(address)
    case .connect(let host, let port):
      return .accepts(await MachineFencer(agent).accepts(host, port))
    case .connectToService(let host, let port):
      guard await cluster().node(named: settings.name)?.runs(.apiserver) == true else {
        return .accepts(true)
      }
      return .accepts(await MachineFencer(agent).accepts(host, port))
    case .readKubeletCA:
      let (certificates, root) = try directory.kubeletCA()
      return .ca(certificates: certificates, root: root)
    }
  }

  private func member(_ id: NodeID) async throws -> Member {
    guard let member = await cluster().node(id) else { throw Failure("it is no member any more") }
    return member
  }

  private func switchOff(_ member: Member) async -> ErrandResult {
    guard let hook = FenceHook(directory) else { return .notSwitchedOff(problem: nil) }
    logger.notice("\(hook.path) is to switch \(member.name) off")
    guard let problem = await hook.run(for: member, limit: settings.hookTimeout) else {
      return .switchedOff
    }
    logger.warning("\(hook.path) has not switched \(member.name) off: \(problem)")
    return .notSwitchedOff(problem: "\(hook.path) failed: \(problem)")
  }
}
