/// Limits how many pods of an application may be evicted at a time.
package struct PodDisruptionBudget: APIObject {
  package struct Spec: OmittedIfEmpty, Sendable {
    var selector: LabelSelector?

    package init() {}
  }

  package struct Status: OmittedIfEmpty, Sendable {
    var disruptionsAllowed: Int?
    var currentHealthy: Int?
    var expectedPods: Int?

    package init() {}
  }

  package static let kind: ObjectKind = .init(
    "PodDisruptionBudget", resource: "poddisruptionbudgets", apiVersion: "policy/v1")

  package var metadata: ObjectMetadata = .init()
  package var spec: Spec = .init()
  package var status: Status = .init()

  package init() {}

  /// Returns whether it counts a pod.
  package func covers(_ pod: Pod) -> Bool {
    metadata.namespace == pod.metadata.namespace
      && spec.selector?.matches(pod.metadata.labels) == true
  }

  /// Returns whether it forbids the eviction of a pod at present.
  package func holds(_ pod: Pod) -> Bool {
    covers(pod) && pod.isReady && status.disruptionsAllowed == 0
  }

  /// Returns whether it forbids that some pods end together at present.
  package func forbidsEnd(of pods: [Pod]) -> Bool {
    pods.count { covers($0) && $0.isReady } > status.disruptionsAllowed ?? .max
  }

  /// Returns whether it holds a pod while another one is not ready, so that waiting may help.
  package func holdsForNow(_ pod: Pod) -> Bool {
    holds(pod) && (status.currentHealthy ?? 0) < (status.expectedPods ?? 0)
  }
}
