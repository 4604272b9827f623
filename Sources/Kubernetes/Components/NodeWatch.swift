// Keeps what Kubernetes has of the members in memory. It costs nothing while nothing changes there.

package import Membership
package import NIOCore
package import NodeFiles
import Platform
package import Projections
import Synchronization

/// The parts of a Node that muster reads.
struct WatchedNode: WatchedObject {
  struct Status: Decodable {
    var conditions: [Condition]?
    var addresses: [NodeAddress]?
  }
  struct Condition: Decodable {
    var type: String
    var status: String
    var message: String?
  }
  struct NodeAddress: Decodable {
    var type: String
    var address: String
  }
  struct Spec: Decodable {
    var unschedulable: Bool?
    var taints: [NodePatch.Taint]?
    var podCIDR: String?
  }
  var metadata: KubernetesClient.Metadata
  var spec: Spec?
  var status: Status?

  var summary: NodeAccess.NodeSummary {
    let ready = status?.conditions?.first { $0.type == "Ready" }
    let words = ready?.message.map { escapedForDisplay(String($0.prefix(300))) }
    return NodeAccess.NodeSummary(
      isLabelled: metadata.labels?[NodeAccess.controlPlaneLabel] != nil,
      address: status?.addresses?.first { $0.type.hasSuffix("IP") }?.address,
      givenAddress: metadata.annotations?[NodeAccess.addressAnnotation],
      unreadiness: ready?.status == "True" ? nil : words ?? "its kubelet has not reported yet",
      isCordoned: spec?.unschedulable == true,
      isCordonedForAWhile: metadata.annotations?[NodeAccess.cordonAnnotation] != nil,
      isLeaving: spec?.taints?.contains { $0.key == NodeAccess.leavingTaint } == true,
      hasPodRange: spec?.podCIDR != nil,
      isFenced: spec?.taints?.contains(where: NodePatch.Taint.outOfService.matches) == true)
  }
}

/// A control-plane node's copy of the Nodes, and of the roles and bindings that muster made.
package final class NodeWatch: Sendable {
  private struct State {
    var access = NodeAccess()
    /// The lists that were read since the last failure.
    var lists: Set<String> = []
    /// Until when the copy counts although not all lists are followed, by the monotonic clock.
    var graceEnd: UInt64 = 0
    var problem = "no API server has answered yet"
    var follower: AsyncStream<Void>.Continuation?

    var isCurrent: Bool { lists.count == 3 }
  }

  private let state = Mutex(State())

  package init() {}

  /// The copy; nil unless it is being followed.
  var access: NodeAccess? { state.withLock { $0.isCurrent ? $0.access : nil } }

  /// The names of the Nodes that have the taint of a fence.
  package var fenced: [String] { access?.nodes.filter(\.value.isFenced).map(\.key) ?? [] }

  /// Returns whether Kubernetes is known to have a Node as not Ready.
  package func isUnready(_ name: String) -> Bool { access?.nodes[name]?.unreadiness != nil }

  /// Calls the continuation whenever the copy has changed.
  func notify(_ follower: AsyncStream<Void>.Continuation) {
    state.withLock { $0.follower = follower }
  }

  /// Returns what Kubernetes says of each member.
  package func observed(in cluster: Cluster) -> ObservedKubernetes.Nodes {
    let (access, problem) = state.withLock {
      ($0.access, $0.isCurrent || MonotonicClock.now() < $0.graceEnd ? nil : $0.problem)
    }
    return problem.map { .unknown($0) } ?? .known(problems: access.problems(in: cluster))
  }

  /// Follows the lists until the task is cancelled.
  /// - Parameter server: returns the address to use for the next attempt.
  package func run(
    _ directory: DataDirectory, group: any EventLoopGroup, server: () async -> Address?
  ) async {
    var failures = 0
    while !Task.isCancelled {
      do {
        guard let address = await server() else { throw Failure("the cluster has no API server") }
        try await KubernetesClient.with(
          address, directory, group: group, patience: KubernetesClient.watchPatience, follow)
      } catch {
        state.withLock { state in
          // Another server usually answers at once.
          if state.isCurrent {
            (state.graceEnd, failures) = (MonotonicClock.now() + Duration.seconds(5).nanoseconds, 0)
          }
          state.lists = []
          state.problem = KubernetesClient.problem(error).text
        }
      }
      failures += 1
      try? await Task.sleep(for: .milliseconds(min(250 * failures, 2000)))
    }
  }

  private func follow(_ client: KubernetesClient) async throws {
    try await withThrowingTaskGroup { lists in
      lists.addTask {
        try await client.follow("/api/v1/nodes?") { (change: ListChange<WatchedNode>) in
          self.apply(change, to: \.nodes, of: "nodes", \.summary)
        }
      }
      for path in [KubernetesClient.roles, KubernetesClient.bindings] {
        lists.addTask {
          let own = "?labelSelector=app.kubernetes.io%2Fmanaged-by%3Dmuster"
          try await client.follow(path + own) { (change: ListChange<KubernetesClient.Head>) in
            let isRoles = path == KubernetesClient.roles
            self.apply(change, to: isRoles ? \.roles : \.bindings, of: path) { _ in true }
          }
        }
      }
      try await lists.next()
    }
  }

  private func apply<Item, Value: Equatable>(
    _ change: ListChange<Item>, to objects: WritableKeyPath<NodeAccess, [String: Value]>,
    of list: String, _ summarize: (Item) -> Value
  ) {
    func name(_ item: Item) -> String { item.metadata.name ?? "" }
    state.withLock { state in
      switch change {
      case .all(let items):
        state.access[keyPath: objects] = Dictionary(items.map { (name($0), summarize($0)) }) { $1 }
        state.lists.insert(list)
      case .changed(let item):
        let value = summarize(item)
        // Most changes of a Node are heartbeats.
        if state.access[keyPath: objects].updateValue(value, forKey: name(item)) == value { return }
      case .deleted(let item): state.access[keyPath: objects][name(item)] = nil
      }
      state.follower?.yield()
    }
  }
}
