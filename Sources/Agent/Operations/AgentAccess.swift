package import Basics
package import FeatureKit
package import Kubernetes
package import Logging
package import Membership
package import NodeKit
package import Platform
import Projections
package import Rules

/// The running node, as the features get it.
package struct AgentAccess: NodeAccess {
  private let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  package var settings: AgentSettings { agent.settings }
  package var file: NodeFile { agent.file }
  package var key: Digest? { agent.context.key }
  package var logger: Logger { agent.logger }
  package var clock: any ServiceClock { agent.board.clock }
  package var jobs: JobTable { agent.jobs }
  package var kubernetes: KubernetesClient { agent.kubernetes }
  package var kubernetesAsNode: KubernetesClient { agent.kubernetesAsNode }
  package var kubernetesAsKubelet: KubernetesClient { agent.kubernetesAsKubelet }
  package var kubernetesAsKubeProxy: KubernetesClient { agent.kubernetesAsKubeProxy }
  package var otherServers: [NodeAddress] { Random.shuffled(agent.otherServers) }
  package var caller: any StreamingCaller { agent.client }

  package var worker: (any WorkerAccess)? {
    if case .worker(let worker) = agent.mode { worker } else { nil }
  }

  package func controlPlane(_ verb: String) throws -> any ControlPlaneAccess {
    try agent.controlPlane(verb)
  }

  package func missesHeartbeats(of member: NodeID) -> Bool {
    agent.failover.signs.withLock { $0.missesAgent(member, at: clock.now) }
  }

  package func append(_ event: SetupEvent, actor: String, reason: String) async throws {
    try await SettingsInstaller(agent).append(event, actor: actor, reason: reason)
  }

  package func refreshSettings() async throws -> NodeSettings {
    try await SettingsInstaller(agent).refresh()
  }

  package func settingFile(_ digest: Digest) async throws -> [UInt8] {
    let installer = SettingsInstaller(agent)
    try await installer.fetch([digest], in: agent.controlPlane("read settings").cluster())
    guard let bytes = installer.files.read(digest) else {
      throw Failure("cannot read \(installer.files.path(digest))")
    }
    return bytes
  }

  package var stoppedNodes: [String] { agent.board.absences.compactMap(\.subject) }
  package var hooksStart: UInt64? { agent.hooks.startIndex }

  package func runIncidentHook(_ message: OwnerMessage) async throws {
    try await agent.hooks.runIncidentHook(message)
  }

  package func beginKubernetes(from programDirectory: String) {
    NodeProvisioner(agent).beginKubernetes(from: programDirectory)
  }
}
