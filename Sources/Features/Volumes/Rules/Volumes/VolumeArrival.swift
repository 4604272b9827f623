/// How far applications are with volumes that were moved, restored or brought back.
package enum VolumeArrival: Equatable, Sendable {
  /// The claims are bound to these volumes, and their pods have nodes.
  case complete
  /// With what is still missing.
  case undecided(String)
  /// A claim is gone, or has another volume. With a sentence about that.
  case claimLost(String)
  /// With the pod's full name, and the scheduler's reason.
  case refused(pod: String, reason: String)

  /// - Parameters:
  ///   - claims: those of the volumes' namespaces, as the pods are.
  ///   - earlier: how many pods of these claims had a node before.
  package init(
    of names: [String], among volumes: [PersistentVolume],
    _ claims: ObjectList<PersistentVolumeClaim>, _ pods: [Pod], earlier: Int
  ) {
    for name in names {
      let volume = volumes.first { $0.fullName == name }
      let claim = volume.flatMap { claims[$0.claim] }
      guard let volume, let claim, claim.spec.volumeName == name, !claim.metadata.isEnding else {
        self = .claimLost(
          "the PVC of \(name) was deleted meanwhile, so no pod gets that data. See: muster "
            + "volume list")
        return
      }
      guard volume.status.phase == "Bound" else {
        self = .undecided("Kubernetes has not bound \(volume.claim)")
        return
      }
    }
    let own = volumes.filter { names.contains($0.fullName) }.map(\.claim)
    self.init(of: pods.filter { $0.claims.contains(where: own.contains) }, earlier: earlier)
  }

  private init(of pods: [Pod], earlier: Int) {
    let live = pods.filter { !$0.hasFinished && !$0.metadata.isEnding }
    let waiting = live.filter(\.spec.nodeName.isEmpty)
    let placed = live.count - waiting.count
    // A further pod may have waited before, too.
    if waiting.isEmpty ? placed > 0 || earlier == 0 : placed >= max(1, earlier) {
      self = .complete
      return
    }
    for pod in waiting {
      guard let verdict = pod.status.conditions.first(where: { $0.reason == "Unschedulable" })
      else { continue }
      self = .refused(pod: pod.fullName, reason: verdict.message ?? "it gives no reason")
      return
    }
    self = .undecided("no new pod has got a node")
  }
}
