package import KubernetesObjects

/// What the scheduler has done with the pods of volumes that have moved.
package enum PodScheduling: Equatable, Sendable {
  case placed
  /// No pod exists yet, or the scheduler has not judged one.
  case undecided
  /// With the pod's full name, and the scheduler's reason.
  case refused(pod: String, reason: String)

  /// - Parameters:
  ///   - pods: those of the claims' namespaces.
  ///   - earlier: how many pods of these claims had a node before the move.
  package init(of claims: [String], among pods: [Pod], earlier: Int) {
    let own = pods.filter {
      !$0.hasFinished && !$0.metadata.isEnding && $0.claims.contains(where: claims.contains)
    }
    let waiting = own.filter(\.spec.nodeName.isEmpty)
    if own.count - waiting.count >= earlier || !own.isEmpty && waiting.isEmpty {
      self = .placed
      return
    }
    for pod in waiting {
      guard let verdict = pod.status.conditions.first(where: { $0.reason == "Unschedulable" })
      else { continue }
      self = .refused(pod: pod.fullName, reason: verdict.message ?? "it gives no reason")
      return
    }
    self = .undecided
  }
}
