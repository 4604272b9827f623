// Tells Kubernetes of a dead machine, as its own controllers would much later.
//
// Each change is read first, then confirmed by the log, and then written so that it fails if the
// object has changed. So a former leader, however late, harms no node that has come back.

import Membership
import NIOHTTP1
import Platform

/// What became of the pods of a machine that is down.
package struct StrandedPods: Equatable, Sendable {
  /// Those that run elsewhere only after a fence.
  package var waiting: [String] = []
  /// Whether the Node has the taint of a fence, and its pods are gone.
  package var areGone: Bool = false

  package init() {}
}

extension KubernetesClient {
  /// What to do about a machine that is down. Each includes those before it, but for `fence`.
  package enum Response: Sendable {
    case look, divert, replace, fence
  }

  private struct NodeObject: Decodable {
    var metadata: Metadata
    var spec: NodePatch.Spec?
    var status: WatchedNode.Status?
  }
  private struct Slice: Decodable {
    struct Endpoint: Decodable {
      var nodeName: String?
      var conditions: [String: Bool]?
    }
    var metadata: Metadata
    var endpoints: [Endpoint]?
  }

  /// - Parameters:
  ///   - claims: those whose data is only on that machine. A fence does not help their pods.
  ///   - isStillSo: returns whether a majority confirms the outage now.
  package func respond(
    _ response: Response, to name: String, claims: [String], isStillSo: () async -> Bool
  )
    async throws -> StrandedPods
  {
    var result = StrandedPods()
    let node: NodeObject? = try await get("/api/v1/nodes/\(name)")
    let pods: [StrandedPod] = try await list("/api/v1/pods?fieldSelector=spec.nodeName%3D\(name)")
    result.waiting = pods.filter { $0.waitsForFence && !$0.claims.contains(where: claims.contains) }
      .map(\.name)
    guard response != .look else { return result }
    guard await isStillSo() else { throw Failure("the outage is over", .timedOut) }
    let taints = node?.spec?.taints ?? []
    result.areGone =
      response == .fence && !pods.contains(where: \.awaitsDeletion)
      && (node == nil || taints.contains(where: NodePatch.Taint.outOfService.matches))
    if let node { try await mark(node, named: name, isFenced: response == .fence) }
    let ready = pods.filter(\.isReady)
    try await forEach(ready) { pod in
      let patch = StatusPatch(pod.metadata.resourceVersion, status: "False", reason: "NodeDown")
      try await send(.PATCH, pod.path + "/status", patch, tolerating: [404])
    }
    if !ready.isEmpty || response == .divert { try await withdrawEndpoints(of: name) }
    let doomed = pods.filter {
      response == .fence ? $0.awaitsDeletion : response == .replace && $0.isReplaceable
    }
    try await forEach(doomed) { pod in
      let options = DeleteOptions(
        preconditions: ["uid": pod.metadata.uid ?? ""],
        gracePeriodSeconds: response == .fence ? 0 : nil)
      try await send(.DELETE, pod.path, options, tolerating: [404, 409])
    }
    return result
  }

  private func mark(_ node: NodeObject, named name: String, isFenced: Bool) async throws {
    var version = node.metadata.resourceVersion
    if node.status?.conditions?.first(where: { $0.type == "Ready" })?.status != "Unknown" {
      var patch = StatusPatch(version, status: "Unknown", reason: "NodeStatusUnknown")
      patch.status.conditions[0].message = "muster found the machine down"
      let answer = try await send(.PATCH, "/api/v1/nodes/\(name)/status", patch)
      version = try JSON.decode(Head.self, answer ?? []).metadata.resourceVersion
    }
    let old = node.spec?.taints ?? []
    // An operator's own taint of that kind gives way, so that muster knows when to remove it.
    let new = ([.unreachable] + (isFenced ? [NodePatch.Taint.outOfService] : [])).filter {
      !old.contains(where: $0.matches)
    }
    guard !new.isEmpty else { return }
    let kept = old.filter { taint in
      !new.contains { ($0.key, $0.effect) == (taint.key, taint.effect) }
    }
    let patch = NodePatch(
      metadata: ObjectHead(resourceVersion: version), spec: .init(taints: kept + new))
    try await send(.PATCH, "/api/v1/nodes/\(name)", patch)
  }

  /// Does at once what the controller of EndpointSlices does, which may have run on that machine.
  private func withdrawEndpoints(of name: String) async throws {
    let group = "/apis/discovery.k8s.io/v1"
    let owner = "endpointslice.kubernetes.io/managed-by=endpointslice-controller.k8s.io"
    let all: [Slice] = try await list(
      "\(group)/endpointslices?labelSelector=\(percentEncoded(owner))")
    let patches = all.compactMap { slice -> (String, [PatchStep])? in
      let steps = (slice.endpoints ?? []).enumerated().flatMap { place, endpoint -> [PatchStep] in
        guard endpoint.nodeName == name, endpoint.conditions?.values.contains(true) == true
        else { return [] }
        return [
          PatchStep(op: "test", path: "/endpoints/\(place)/nodeName", value: name),
          PatchStep(op: "add", path: "/endpoints/\(place)/conditions/ready", flag: false),
          PatchStep(op: "add", path: "/endpoints/\(place)/conditions/serving", flag: false),
        ]
      }
      let head = slice.metadata
      let path = "\(group)/namespaces/\(head.namespace ?? "")/endpointslices/\(head.name ?? "")"
      return steps.isEmpty ? nil : (path, steps)
    }
    try await forEach(patches) { try await send(.PATCH, $0, $1, tolerating: [404, 409, 422]) }
  }

  /// Removes the taint of a fence.
  /// - Parameter isBack: returns whether a majority confirms now that the node is not fenced.
  package func liftFence(of name: String, isBack: () async -> Bool) async throws {
    guard let node: NodeObject = try await get("/api/v1/nodes/\(name)"), await isBack() else {
      return
    }
    let rest = (node.spec?.taints ?? []).filter { !$0.matches(.outOfService) }
    let head = ObjectHead(resourceVersion: node.metadata.resourceVersion)
    try await send(
      .PATCH, "/api/v1/nodes/\(name)", NodePatch(metadata: head, spec: .init(taints: rest)))
  }

  /// Makes eight calls at a time. One that fails holds up no other.
  private func forEach<Item: Sendable>(
    _ items: [Item], _ call: @escaping @Sendable (Item) async throws -> Void
  ) async throws {
    let failure = Shared<(any Error)?>(nil)
    await withTaskGroup(of: Void.self) { calls in
      for (place, item) in items.enumerated() {
        if place >= 8 { await calls.next() }
        calls.addTask {
          do { try await call(item) } catch { failure.replace(by: error) }
        }
      }
    }
    if let error = failure.value { throw error }
  }
}

/// Sets the condition Ready of a Node or a pod, and keeps its others.
struct StatusPatch: Encodable {
  struct Condition: Encodable {
    var type = "Ready"
    var status, reason: String
    var message: String?
    var lastTransitionTime = Timestamp.now.rfc3339
  }
  struct Status: Encodable {
    var conditions: [Condition]
  }
  var metadata: ObjectHead
  var status: Status

  init(_ version: String?, status: String, reason: String) {
    metadata = ObjectHead(resourceVersion: version)
    self.status = Status(conditions: [Condition(status: status, reason: reason)])
  }
}

private struct DeleteOptions: Encodable {
  var preconditions: [String: String]
  var gracePeriodSeconds: Int?
}
