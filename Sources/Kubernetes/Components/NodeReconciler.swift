// Keeps the Nodes and their rights in step with the log, as `NodeAccess` describes. It wakes when
// the members or the objects change, and repeats what failed.

package import Logging
package import Membership
package import NIOCore
package import NodeFiles
package import Projections
import Synchronization

/// Applies the changes that a `NodeWatch` and the log ask for.
package final class NodeReconciler: Sendable {
  private let watch: NodeWatch
  private let (wakeups, wakeup) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
  private let refusals = Mutex<[Alert]>([])

  package init(_ watch: NodeWatch) {
    self.watch = watch
    watch.notify(wakeup)
  }

  /// The changes that Kubernetes refused at the last attempt.
  package var alerts: [Alert] { refusals.withLock { $0 } }

  package func membersChanged() { wakeup.yield() }

  /// Runs until the task is cancelled.
  /// - Parameters:
  ///   - server: returns an API server's address.
  ///   - cluster: returns the state; with `confirmed`, only if a leader confirms it.
  package func run(
    _ directory: DataDirectory, group: any EventLoopGroup, logger: Logger,
    server: () async -> Address?, cluster: (_ confirmed: Bool) async -> Cluster?
  ) async {
    var retry: Task<Void, any Error>?
    defer { retry?.cancel() }
    for await _ in wakeups {
      guard let access = watch.access, let known = await cluster(false) else { continue }
      guard !access.changes(toward: known).isEmpty else {
        refusals.withLock { $0 = [] }
        continue
      }
      // If all changes succeed, the next round finds nothing to do.
      retry?.cancel()
      if let current = await cluster(true), let address = await server(),
        let refused = try? await KubernetesClient.with(
          address, directory, group: group,
          { await Self.apply(access.changes(toward: current), in: current, by: $0) })
      {
        for alert in refused where !alerts.contains(alert) { logger.warning("\(alert.text)") }
        refusals.withLock { $0 = refused }
      }
      retry = Task { [wakeup] in
        try await Task.sleep(for: .seconds(3))
        wakeup.yield()
      }
      // Collects the events that these changes cause.
      try? await Task.sleep(for: .milliseconds(200))
    }
  }

  /// Tries every change, and returns alerts for those that failed. A webhook that is down takes
  /// seconds to refuse, so changes of one priority go side by side.
  private static func apply(
    _ changes: [NodeAccess.Change], in cluster: Cluster, by client: KubernetesClient
  ) async -> [Alert] {
    var alerts: [Alert] = []
    let revocations = changes.prefix { if case .revoke = $0 { true } else { false } }
    for var open in [revocations, changes.dropFirst(revocations.count)] {
      await withTaskGroup(of: Alert?.self) { calls in
        func startNext() {
          guard let change = open.popFirst() else { return }
          calls.addTask { await attempt(change, in: cluster, by: client) }
        }
        // As many as the client has connections.
        for _ in 0..<8 { startNext() }
        while let result = await calls.next() {
          if let result { alerts.append(result) }
          startNext()
        }
      }
    }
    return alerts.sorted { $0.text < $1.text }
  }

  private static func attempt(
    _ change: NodeAccess.Change, in cluster: Cluster, by client: KubernetesClient
  ) async -> Alert? {
    do {
      try await client.apply(change)
      return nil
    } catch {
      let action =
        switch change {
        case .revoke(let id): "revoke the rights of \(cluster.name(of: id))"
        case .remove(let id, _): "delete the Node or the role of \(cluster.name(of: id))"
        case .grant(_, let name): "give \(name) its rights"
        case .revokeUser(let binding): "delete the binding \(binding) of a revoked user"
        case .grantUser(let user): "give the user \(user.name) the rights"
        case .uncordon(let node): "uncordon the Node \(node)"
        case .label(let node, _): "label the Node \(node)"
        case .address(let node, _): "give the Node \(node) its address"
        case .range(let node, _): "give the Node \(node) its range of pods"
        case .untaint(let node): "remove a taint from the Node \(node)"
        case .admitAPIServers: "let API servers call kubelets"
        }
      let text =
        (error as? KubernetesClient.RefusedRequest).map { "Kubernetes refuses to \(action): \($0)" }
        ?? "Kubernetes does not answer the request to \(action)"
      return Alert(
        kind: Alert.kubernetes, text: text,
        fix: "mend the policy or webhook that is in the way; muster tries again by itself")
    }
  }
}
