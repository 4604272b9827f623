import AgentAPI
import Components
import KubernetesClient
import KubernetesObjects
import Logging
package import Membership
import NodeOptions
package import NodeRuntime
import Platform
package import Projections

/// Asks whether a kube-controller-manager is at work. After a power cut, all Nodes and pods may
/// look ready while it waits for its lease, and Services lead to the pods' old addresses.
package struct LeaseCheck: NodeOperation {
  /// A holder that could not renew its lease for so many seconds has ended.
  private static let renewalLimit: Int64 = 10

  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Returns nil if one is at work, or if that is not known.
  package func alert(in cluster: Cluster) async -> Alert? {
    guard cluster.runsKubernetes, electsLeader(in: cluster) else { return nil }
    let (name, namespace) = Lease.ofControllers
    let lease = await TimeLimit.run(.seconds(2)) { () -> Lease? in
      do {
        return try await agent.kubernetes.get(Lease.self, named: name, in: namespace)
      } catch {
        logger.debug("the lease of \(name) is not known: \(error)")
        return nil
      }
    }
    if let lease = lease ?? nil { return Self.alert(about: lease, at: .now) }
    return await alertOfOwnServer()
  }

  /// After a restore or a boot, the log calls an API server ready that is only starting.
  private func alertOfOwnServer() async -> Alert? {
    let rows = await agent.supervisor.value?.answer.components ?? []
    guard rows.contains(where: { $0.name == Component.apiserver.rawValue && $0.state != .ready })
    else { return nil }
    return Alert(
      kind: Alert.kubernetes, text: "no API server answers on \(agent.settings.name) yet",
      fix: "muster kubernetes status")
  }

  /// Returns false if a setting or this node's `args/` tell the component to do without a lease.
  private func electsLeader(in cluster: Cluster) -> Bool {
    let own = agent.directory.ownFlag("leader-elect", of: .controllers)
    return (own ?? cluster.setup["\(Component.controllers.rawValue).leader-elect"]) != "false"
  }

  static func alert(about lease: Lease, at now: Timestamp) -> Alert? {
    let oldest = now.adding(seconds: -renewalLimit).rfc3339
    guard lease.hasLapsed(since: oldest) else { return nil }
    return Alert(
      kind: Alert.kubernetes,
      text: "no \(Lease.ofControllers.name) holds its lease, so Services do not follow their pods",
      fix: "muster kubernetes status")
  }
}
