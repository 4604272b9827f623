/// A pod on a machine that is down, and what muster does with it.
struct StrandedPod: Decodable, Sendable {
  struct Toleration: Decodable, Sendable {
    var key: String?
    var effect: String?
    var tolerationSeconds: Int?

    func covers(_ taint: NodePatch.Taint) -> Bool {
      ["", taint.key].contains(key ?? "") && ["", "NoExecute"].contains(effect ?? "")
    }
  }
  struct Spec: Decodable, Sendable {
    struct Volume: Decodable, Sendable {
      struct Claim: Decodable, Sendable { var claimName: String }
      var persistentVolumeClaim: Claim?
    }
    var tolerations: [Toleration]?
    var volumes: [Volume]?
  }
  struct Status: Decodable, Sendable {
    var phase: String?
    var conditions: [WatchedNode.Condition]?
  }
  var metadata: KubernetesClient.Metadata
  var spec: Spec?
  var status: Status?

  var name: String { "\(metadata.namespace ?? "")/\(metadata.name ?? "")" }
  var path: String { "/api/v1/namespaces/\(metadata.namespace ?? "")/pods/\(metadata.name ?? "")" }

  /// Like `default/data`.
  var claims: [String] {
    (spec?.volumes ?? []).compactMap(\.persistentVolumeClaim).map {
      "\(metadata.namespace ?? "")/\($0.claimName)"
    }
  }

  var isReady: Bool {
    status?.conditions?.contains { $0.type == "Ready" && $0.status == "True" } == true
  }

  private func isOwned(by kinds: String...) -> Bool {
    metadata.ownerReferences?.contains { kinds.contains($0.kind) } == true
  }

  /// Whether it may run elsewhere while the machine may still run it, too. A toleration other than
  /// the 300 s that Kubernetes gives every pod is the pod's own.
  var isReplaceable: Bool {
    isOwned(by: "ReplicaSet", "ReplicationController") && metadata.deletionTimestamp == nil
      && (spec?.tolerations ?? []).filter { $0.covers(.unreachable) }.allSatisfy {
        $0.tolerationSeconds == 300 && $0.key == NodePatch.Taint.unreachable.key
      }
  }

  /// Whether it is deleted by force once the machine is known to be off.
  var endsWithFence: Bool { !(spec?.tolerations ?? []).contains { $0.covers(.outOfService) } }

  /// A finalizer may keep a pod after that, but no kubelet starts it.
  var awaitsDeletion: Bool { endsWithFence && metadata.deletionGracePeriodSeconds != 0 }

  var waitsForFence: Bool {
    isOwned(by: "StatefulSet") && endsWithFence
      && !["Succeeded", "Failed"].contains(status?.phase)
  }
}

extension NodePatch.Taint {
  static let unreachable = Self(key: "node.kubernetes.io/unreachable", effect: "NoSchedule")
  /// Kubernetes takes any value. This one says who has to remove the taint.
  static let outOfService = Self(
    key: "node.kubernetes.io/out-of-service", value: "muster", effect: "NoExecute")

  func matches(_ other: Self) -> Bool {
    (key, value, effect) == (other.key, other.value, other.effect)
  }
}
