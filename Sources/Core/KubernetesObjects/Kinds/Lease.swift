/// Says which of several instances of a component is at work.
package struct Lease: APIObject {
  package struct Spec: OmittedIfEmpty, Sendable {
    /// RFC 3339, in UTC.
    package var renewTime: String?

    package init() {}
  }

  package static let kind: ObjectKind = .init(
    "Lease", resource: "leases", apiVersion: "coordination.k8s.io/v1")

  package var metadata: ObjectMetadata = .init()
  package var spec: Spec = .init()

  package init() {}
}
