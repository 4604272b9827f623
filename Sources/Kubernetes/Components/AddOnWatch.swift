// A control-plane node's copy of what the add-ons need to know of Kubernetes.

package import Membership
package import Platform
package import Projections
import Synchronization

/// Follows claims, volumes and NetworkPolicies. It costs nothing while they do not change.
package final class AddOnWatch: Sendable {
  private struct State {
    var storage = LocalVolumes()
    var lists: Set<String> = []
    var policies: Set<String> = []
    var alerts: [Alert] = []
  }
  private let state = Mutex(State())
  /// Grows when the copy has changed.
  package let changes = VersionSignal()

  package init() {}

  package var alerts: [Alert] { state.withLock { $0.alerts } }

  /// Returns the claims whose data is on a node.
  package func claims(on node: String) -> [String] {
    state.withLock { $0.storage.claims(on: node) }
  }

  /// Follows the lists until that fails or the task is cancelled.
  package func follow(_ client: KubernetesClient) async throws {
    defer { state.withLock { $0.lists = [] } }
    try await withThrowingTaskGroup { lists in
      lists.addTask {
        try await self.follow("/api/v1/persistentvolumeclaims?", client) {
          (state, claim: LocalVolumes.Claim?, exists) in
          guard let claim else { return state.storage.claims = [:] }
          state.storage.claims[claim.volume] = exists && claim.isWaiting ? claim : nil
        }
      }
      lists.addTask {
        let own = "?labelSelector=app.kubernetes.io%2Fmanaged-by%3Dmuster"
        try await self.follow(LocalVolumes.path + own, client) {
          (state, volume: LocalVolumes.Volume?, exists) in
          guard let volume else { return state.storage.volumes = [:] }
          state.storage.volumes[volume.name] = exists ? volume : nil
        }
      }
      lists.addTask {
        try await self.follow("/apis/networking.k8s.io/v1/networkpolicies?", client) {
          (state, policy: KubernetesClient.Head?, exists) in
          guard let head = policy?.metadata else { return state.policies = [] }
          let name = "\(head.namespace ?? "")/\(head.name ?? "")"
          if exists { state.policies.insert(name) } else { state.policies.remove(name) }
        }
      }
      try await lists.next()
    }
  }

  /// - Parameter note: gets an object and whether it exists; nil before a whole list.
  private func follow<Item: WatchedObject>(
    _ path: String, _ client: KubernetesClient, note: (inout State, Item?, Bool) -> Void
  ) async throws {
    try await client.follow(path) { (change: ListChange<Item>) in
      state.withLock { state in
        switch change {
        case .all(let items):
          for item in [nil] + items.map(Optional.some) { note(&state, item, true) }
          state.lists.insert(path)
        case .changed(let item): note(&state, item, true)
        case .deleted(let item): note(&state, item, false)
        }
      }
      changes.raise()
    }
  }

  /// Brings the alerts up to date.
  /// - Returns: whether volumes are to be made, deleted or looked for.
  package func review(_ cluster: Cluster) -> Bool {
    state.withLock { state in
      state.alerts = state.storage.alerts(in: cluster)
      if cluster.setup.has(.network), !state.policies.isEmpty {
        state.alerts.append(
          Alert(
            kind: Alert.networkPolicy,
            text: "muster's network enforces no NetworkPolicy, so nothing comes of "
              + shortList(state.policies.sorted()),
            fix: "muster disable network, then install Calico or Cilium"))
      }
      return state.lists.count == 3 && !state.storage.changes(toward: cluster).isEmpty
    }
  }

  /// Tries each change of the volumes once. A node that is down holds up no other.
  package func reconcile(
    _ cluster: Cluster, by client: KubernetesClient, call: @escaping VolumeCall
  )
    async
  {
    let changes = state.withLock { $0.lists.count == 3 ? $0.storage.changes(toward: cluster) : [] }
    await withTaskGroup(of: Void.self) { calls in
      for (place, change) in changes.enumerated() {
        if place >= 8 { await calls.next() }
        calls.addTask { try? await client.apply(change, call: call) }
      }
    }
  }
}
