import FeatureKit
import Kubernetes
import Membership
import Platform
import Projections
import Rules

/// Asks whether a pod waits for the cluster, rather than for a reason of its own.
struct PendingPodCheck: Sendable {
  private static let claimLimit = 10
  private static let startLimit = 5

  let agent: any NodeAccess

  /// Returns nil if none does.
  func alert(in cluster: Cluster) async throws -> Alert? {
    let pending = try await agent.kubernetes.page(of: PendingPods.query, from: nil).objects
    let pods = PendingPods(among: pending, at: .now)
    var claims: [String: PersistentVolumeClaim] = [:]
    for name in pods.claims.prefix(Self.claimLimit) {
      let parts = name.split(separator: "/", maxSplits: 1).map(String.init)
      guard parts.count == 2 else { continue }
      claims[name] = try await agent.kubernetes.get(
        PersistentVolumeClaim.self, named: parts[1], in: parts[0])
    }
    if let alert = pods.alert(in: cluster, claims: claims) { return alert }
    return cluster.setup[\.probes] ? try await failedStart(among: pods.placed) : nil
  }

  private func failedStart(among pods: [Pod]) async throws -> Alert? {
    for pod in pods.prefix(Self.startLimit) {
      let events = try await agent.kubernetes.page(of: KubernetesEvent.about(pod), from: nil)
      if let alert = FailedStart.alert(of: pod, with: events.objects) { return alert }
    }
    return nil
  }
}
