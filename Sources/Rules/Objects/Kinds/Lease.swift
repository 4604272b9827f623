/// Says which of several instances of a component is at work.
package struct Lease: APIObject {
  package struct Spec: OmittedIfEmpty, Sendable {
    /// RFC 3339, in UTC.
    package var renewTime: String?

    package init() {}
  }

  package static let kind: ObjectKind = .init(
    "Lease", resource: "leases", apiVersion: "coordination.k8s.io/v1")
  /// The lease that kube-controller-manager holds while it is at work.
  package static let ofControllers: (name: String, namespace: String) = (
    "kube-controller-manager", "kube-system"
  )

  package var metadata: ObjectMetadata = .init()
  package var spec: Spec = .init()

  package init() {}

  /// Returns whether the last renewal lies before `time`, which is RFC 3339 in UTC.
  package func hasLapsed(since time: String) -> Bool {
    spec.renewTime.map { $0 < time } ?? false
  }
}
