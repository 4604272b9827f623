import FeatureKit
import Kubernetes
package import Membership
import NodeKit
import Platform
package import Projections
import Rules

/// Asks Kubernetes whether its controllers are at work, and whether a pod waits for the cluster.
package struct WorkloadCheck: Sendable {
  private static let limit = Duration.seconds(4)

  let agent: any NodeAccess
  /// Returns the state of this node's components; nil if it has none.
  let components: @Sendable () async -> ComponentsAnswer?

  /// Returns nil only if both are known to be right.
  package func alert(in cluster: Cluster) async -> Alert? {
    guard cluster.runsKubernetes else { return nil }
    let lease = LeaseCheck(agent: agent, components: components)
    do {
      return try await TimeLimit.require(Self.limit, of: "the API server") {
        async let ofPods = PendingPodCheck(agent: agent).alert(in: cluster)
        if let alert = try await lease.alert(in: cluster) { return alert }
        return try await ofPods
      }
    } catch {
      let text = "it is not known whether pods wait for the cluster: \(ChangeFailure(error))"
      return await lease.alertOfOwnServer()
        ?? Alert(.workloads, text: text, fix: "muster kubernetes status")
    }
  }
}

extension WorkloadCheck {
  package init(_ agent: RunningNode) {
    self.init(agent: AgentAccess(agent)) { await agent.supervisor.value?.answer }
  }
}
