// What muster does with a pod on a machine that is down.

extension Pod {
  /// The toleration that Kubernetes gives every pod. Any other is the pod's own.
  private static let usualTolerationSeconds = 300

  /// Whether it has no toleration of its own for a machine that is down.
  fileprivate var hasUsualTolerations: Bool {
    tolerations(of: .unreachable).allSatisfy {
      $0.key == Taint.unreachable.key && $0.tolerationSeconds == Self.usualTolerationSeconds
    }
  }

  /// Whether it is deleted by force once the machine is known to be off.
  var endsWithFence: Bool { tolerations(of: .outOfService).isEmpty }

  /// A finalizer may keep a pod after its deletion by force, but no kubelet starts it.
  var awaitsDeletion: Bool { endsWithFence && metadata.deletionGracePeriodSeconds != 0 }
}

/// How a pod gets off a machine that is down, but may still run it.
enum PodFailoverRule: Hashable {
  /// Why muster leaves a pod to Kubernetes.
  enum Reason: CaseIterable {
    case localVolume, hostPath, noOtherNode, webhook, toleration, otherController, noController
  }

  /// It belongs to the node, has finished, or is replaced already.
  case needsNothing
  case stays(Reason)
  /// A second copy does no harm, so muster deletes it.
  case isReplaced
  /// It may run elsewhere only once the machine is known to be off.
  case waitsForFence
}

extension PodPlacement {
  func failover(of pod: Pod) -> PodFailoverRule {
    guard !pod.isOfNode, !pod.hasFinished else { return .needsNothing }
    guard pod.hasController else { return .stays(.noController) }
    guard !hasLocalVolume(pod) else { return .stays(.localVolume) }
    // Its successor would find an empty directory, or one in which the old pod still writes.
    guard !hasDataOnMachine(pod) else {
      return pod.hasSuccessor ? .needsNothing : .stays(.hostPath)
    }
    guard hasOtherPlace(for: pod) else { return .stays(.noOtherNode) }
    // Kubernetes replaces a StatefulSet's pod only once it is gone, whatever its volumes are.
    if needsOneWriter(pod) || pod.metadata.isOwned(by: "StatefulSet") {
      return pod.endsWithFence ? .waitsForFence : .stays(.toleration)
    }
    guard !pod.metadata.isEnding else { return .needsNothing }
    guard pod.hasUsualTolerations else { return .stays(.toleration) }
    return pod.isReplica ? .isReplaced : .stays(.otherController)
  }
}

extension Taint {
  /// Keeps new pods off a machine that is down.
  package static let unreachable: Taint = .init(
    key: "node.kubernetes.io/unreachable", effect: "NoSchedule")

  /// The taint of a fence. Kubernetes takes any value; this one says who has to remove it.
  package static let outOfService: Taint = .init(
    key: "node.kubernetes.io/out-of-service", value: "muster", effect: "NoExecute")
}
