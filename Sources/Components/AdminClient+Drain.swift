// Moves the pods off a node, as `kubectl drain --ignore-daemonsets --force` does.

import LocalNode
import Membership
import NIOHTTP1

extension AdminClient {
  private struct NodeObject: Decodable {
    struct Spec: Decodable {
      var unschedulable: Bool?
    }
    var spec: Spec?
  }

  /// Keeps new pods off a node, or lets them come again.
  /// - Returns: whether that changed anything.
  @discardableResult
  package func cordon(_ node: String, _ isCordoned: Bool) async throws -> Bool {
    let path = "/api/v1/nodes/\(node)"
    guard let body = try await send(.GET, path, tolerating: [404]),
      try JSON.decode(NodeObject.self, body).spec?.unschedulable ?? false != isCordoned
    else { return false }
    try await send(.PATCH, path, #"{"spec": {"unschedulable": \#(isCordoned)}}"#)
    return true
  }

  /// Evicts a node's pods as far as their disruption budgets allow, and waits until they are gone.
  /// - Parameter deadline: when to stop, by the monotonic clock.
  /// - Returns: the number of pods that are left.
  package func evictPods(of node: String, until deadline: UInt64) async throws -> Int {
    var evicted: Set<String> = []
    while true {
      let pods = try await list("/api/v1/pods?fieldSelector=spec.nodeName%3D\(node)").filter {
        pod in
        // These would come back at once.
        pod.ownerReferences?.contains { $0.kind == "DaemonSet" } != true
          && pod.annotations?["kubernetes.io/config.mirror"] == nil
      }
      guard !pods.isEmpty, MonotonicClock.now() < deadline else { return pods.count }
      for pod in pods where MonotonicClock.now() < deadline {
        let path = "/api/v1/namespaces/\(pod.namespace ?? "")/pods/\(pod.name)/eviction"
        guard !evicted.contains(path) else { continue }
        let eviction = """
          {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": \(quoted(pod.name))}}
          """
        if try await send(.POST, path, eviction, tolerating: [404, 429, 500]) != nil {
          evicted.insert(path)
        }
      }
      try await Task.sleep(for: .milliseconds(250))
    }
  }
}
