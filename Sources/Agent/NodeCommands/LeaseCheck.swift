import KubernetesClient
import KubernetesObjects
import Logging
package import Membership
package import NodeRuntime
import Platform
package import Projections

/// Asks whether a kube-controller-manager is at work. After a power cut, all Nodes and pods may
/// look ready while it waits for its lease, and Services lead to the pods' old addresses.
package struct LeaseCheck: NodeOperation {
  /// A holder that could not renew its lease for so many seconds has ended.
  private static let renewalLimit: Int64 = 10
  private static let name = Component.controllers.rawValue

  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Returns nil if one is at work, or if that is not known.
  package func alert(in cluster: Cluster) async -> Alert? {
    guard cluster.runsKubernetes, cluster.setup["\(Self.name).leader-elect"] != "false" else {
      return nil
    }
    let lease = await TimeLimit.run(.seconds(2)) { () -> Lease? in
      do {
        return try await agent.kubernetes.get(Lease.self, named: Self.name, in: "kube-system")
      } catch {
        logger.debug("the lease of \(Self.name) is not known: \(error)")
        return nil
      }
    }
    return Self.alert(about: lease ?? nil, at: .now)
  }

  static func alert(about lease: Lease?, at now: Timestamp) -> Alert? {
    let oldest = now.adding(seconds: -renewalLimit).rfc3339
    guard let renewal = lease?.spec.renewTime, renewal < oldest else { return nil }
    return Alert(
      kind: Alert.kubernetes,
      text: "no \(name) holds its lease, so Services do not follow their pods",
      fix: "muster kubernetes status")
  }
}
