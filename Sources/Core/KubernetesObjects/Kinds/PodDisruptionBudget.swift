/// Limits how many pods of an application may be evicted at a time.
package struct PodDisruptionBudget: APIObject {
  package struct Spec: OmittedIfEmpty, Sendable {
    var selector: LabelSelector?

    package init() {}
  }

  package struct Status: OmittedIfEmpty, Sendable {
    var disruptionsAllowed: Int?

    package init() {}
  }

  package static let kind: ObjectKind = .init(
    "PodDisruptionBudget", resource: "poddisruptionbudgets", apiVersion: "policy/v1")

  package var metadata: ObjectMetadata = .init()
  package var spec: Spec = .init()
  package var status: Status = .init()

  package init() {}

  /// Returns whether it forbids the eviction of a pod at present.
  package func holds(_ pod: Pod) -> Bool {
    let covers = spec.selector?.matches(pod.metadata.labels) ?? false
    return covers && metadata.namespace == pod.metadata.namespace && pod.isReady
      && status.disruptionsAllowed == 0
  }
}
