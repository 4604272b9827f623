// Moves the pods off a node, as `kubectl drain --ignore-daemonsets --force` does. Then it ends the
// pods of DaemonSets, too: a Service must not lead to a machine that has left.

import NIOHTTP1
import Platform

extension KubernetesClient {
  private typealias Taint = NodePatch.Taint
  private struct NodeObject: Decodable {
    var metadata: Metadata?
    var spec: NodePatch.Spec?
  }
  private struct Pod: Decodable {
    struct Spec: Decodable {
      var tolerations: [Toleration]?
    }
    struct Toleration: Decodable {
      var key: String?
      var effect: String?
    }
    var metadata: Metadata
    var spec: Spec?

    var isOfDaemonSet: Bool {
      metadata.ownerReferences?.contains { $0.kind == "DaemonSet" } == true
    }
    /// Network plugins and storage drivers tolerate every taint, and so stay to the end.
    var toleratesLeaving: Bool {
      (spec?.tolerations ?? []).contains {
        ["", Taint.leaving.key].contains($0.key ?? "")
          && ["", Taint.leaving.effect].contains($0.effect ?? "")
      }
    }
  }

  /// Keeps new pods off a node, or lets them come again.
  /// - Returns: whether that changed anything.
  @discardableResult
  package func cordon(_ node: String, _ isCordoned: Bool) async throws -> Bool {
    let path = "/api/v1/nodes/\(node)"
    guard let object: NodeObject = try await get(path),
      object.spec?.unschedulable ?? false != isCordoned
    else { return false }
    try await send(.PATCH, path, NodePatch(spec: .init(unschedulable: isCordoned)))
    return true
  }

  /// Cordons a Node for a maintenance or a rollout, after which `NodeAccess` uncordons it. One that
  /// the operator has cordoned stays theirs.
  package func cordonForAWhile(_ node: String) async throws {
    let path = "/api/v1/nodes/\(node)"
    guard let object: NodeObject = try await get(path), object.spec?.unschedulable != true else {
      return
    }
    let head = ObjectHead(annotations: [NodeAccess.cordonAnnotation: "true"])
    try await send(.PATCH, path, NodePatch(metadata: head, spec: .init(unschedulable: true)))
  }

  /// Adds or removes the taint that keeps the pods of DaemonSets off a node.
  package func markLeaving(_ node: String, _ isLeaving: Bool) async throws {
    let path = "/api/v1/nodes/\(node)"
    for _ in 0..<5 {
      guard let object: NodeObject = try await get(path) else { return }
      let old = object.spec?.taints ?? []
      let new = old.filter { $0.key != Taint.leaving.key } + (isLeaving ? [.leaving] : [])
      guard new.count != old.count else { return }
      let head = ObjectHead(resourceVersion: object.metadata?.resourceVersion ?? "")
      let patch = NodePatch(metadata: head, spec: .init(taints: new))
      if try await send(.PATCH, path, patch, tolerating: [409]) != nil { return }
    }
  }

  /// Evicts a node's pods as far as their disruption budgets allow, and waits until they are gone.
  /// - Parameters:
  ///   - deadline: when to stop, by the monotonic clock.
  ///   - mustStop: ends the wait with a `CancellationError`.
  /// - Returns: the number of pods that are left, without those of DaemonSets.
  package func evictPods(
    of node: String, until deadline: UInt64, endsDaemonSets: Bool = true, mustStop: () -> Bool
  ) async throws
    -> Int
  {
    var (evicted, isMarked): (Set<String>, Bool) = ([], false)
    while !mustStop() {
      let all: [Pod] = try await list("/api/v1/pods?fieldSelector=spec.nodeName%3D\(node)")
      // A mirror pod would come back at once.
      let pods = all.filter {
        !$0.isOfDaemonSet && $0.metadata.annotations?["kubernetes.io/config.mirror"] == nil
      }.map(\.metadata)
      guard MonotonicClock.now() < deadline else { return pods.count }
      if pods.isEmpty {
        guard endsDaemonSets, all.contains(where: { $0.isOfDaemonSet && !$0.toleratesLeaving })
        else { return 0 }
        if !isMarked { try await markLeaving(node, true) }
        isMarked = true
      }
      for pod in pods where MonotonicClock.now() < deadline {
        let name = pod.name ?? ""
        let path = "/api/v1/namespaces/\(pod.namespace ?? "")/pods/\(name)/eviction"
        guard !evicted.contains(path) else { continue }
        let eviction = Eviction(metadata: ObjectHead(name: name))
        if try await send(.POST, path, eviction, tolerating: [404, 429, 500]) != nil {
          evicted.insert(path)
        }
      }
      try await Task.sleep(for: .milliseconds(250))
    }
    throw CancellationError()
  }
}
