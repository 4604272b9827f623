import Basics
import FeatureKit
import Kubernetes
import Membership
import NodeKit
import Platform
import Projections
import Rules

/// Asks whether a kube-controller-manager is at work. After a power cut, all Nodes and pods may
/// look ready while it waits for its lease, and Services lead to the pods' old addresses.
struct LeaseCheck: Sendable {
  /// A holder that could not renew its lease for this long has ended.
  private static let renewalLimit = Duration.seconds(10)

  let agent: any NodeAccess
  let components: @Sendable () async -> ComponentsAnswer?

  /// Returns nil if one is at work.
  func alert(in cluster: Cluster) async throws -> Alert? {
    guard electsLeader(in: cluster) else { return nil }
    let (name, namespace) = Lease.ofControllers
    if let lease = try await agent.kubernetes.get(Lease.self, named: name, in: namespace) {
      return Self.alert(about: lease, at: .now)
    }
    return await alertOfOwnServer()
  }

  /// After a restore or a boot, the log calls an API server ready that is only starting.
  func alertOfOwnServer() async -> Alert? {
    let rows = await components()?.components ?? []
    guard rows.contains(where: { $0.name == Component.apiserver.rawValue && $0.state != .ready })
    else { return nil }
    return Alert(
      .workloads, of: agent.settings.name,
      text: "no API server answers on \(agent.settings.name) yet", fix: "muster kubernetes status")
  }

  /// Returns false if a setting or this node's `args/` tell the component to do without a lease.
  private func electsLeader(in cluster: Cluster) -> Bool {
    let own = agent.directory.ownFlag("leader-elect", of: .controllers)
    return (own ?? cluster.setup["\(Component.controllers.rawValue).leader-elect"]) != "false"
  }

  static func alert(about lease: Lease, at now: Timestamp) -> Alert? {
    let oldest = (now - renewalLimit).rfc3339
    guard lease.hasLapsed(since: oldest) else { return nil }
    return Alert(
      .workloads,
      text: "no \(Lease.ofControllers.name) holds its lease, so Services do not follow their pods",
      fix: "muster kubernetes status")
  }
}
