// What muster does with a pod on a machine that is down.

package import KubernetesObjects

extension Pod {
  /// The toleration that Kubernetes gives every pod. Any other is the pod's own.
  private static let usualTolerationSeconds = 300

  /// Whether it may run elsewhere while the machine may still run it, too.
  var isReplaceable: Bool {
    let isReplica = ["ReplicaSet", "ReplicationController"].contains(where: metadata.isOwned)
    let hasUsualTolerations = tolerations(of: .unreachable).allSatisfy {
      $0.key == Taint.unreachable.key && $0.tolerationSeconds == Self.usualTolerationSeconds
    }
    return isReplica && hasUsualTolerations && !metadata.isEnding
  }

  /// Whether it is deleted by force once the machine is known to be off.
  var endsWithFence: Bool { tolerations(of: .outOfService).isEmpty }

  /// A finalizer may keep a pod after its deletion by force, but no kubelet starts it.
  var awaitsDeletion: Bool { endsWithFence && metadata.deletionGracePeriodSeconds != 0 }

  var waitsForFence: Bool { metadata.isOwned(by: "StatefulSet") && endsWithFence && !hasFinished }
}

extension Taint {
  /// Keeps new pods off a machine that is down.
  package static let unreachable: Taint = .init(
    key: "node.kubernetes.io/unreachable", effect: "NoSchedule")

  /// The taint of a fence. Kubernetes takes any value; this one says who has to remove it.
  package static let outOfService: Taint = .init(
    key: "node.kubernetes.io/out-of-service", value: "muster", effect: "NoExecute")
}
