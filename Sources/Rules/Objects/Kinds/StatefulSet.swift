/// Keeps numbered pods, each with claims of its own.
package struct StatefulSet: APIObject {
  package struct Spec: OmittedIfEmpty, Sendable {
    package var replicas: Int?

    package init() {}
  }

  package static let kind: ObjectKind = .init(
    "StatefulSet", resource: "statefulsets", apiVersion: "apps/v1")
  package static var mattersByVersion: Bool { false }

  package var metadata: ObjectMetadata = .init()
  package var spec: Spec = .init()

  package init() {}

  /// Returns whether a pod is one of its own, which have its name and a number.
  package func owns(_ pod: Pod) -> Bool {
    let prefix = fullName + "-"
    return pod.metadata.isOwned(by: "StatefulSet") && pod.fullName.hasPrefix(prefix)
      && UInt(pod.fullName.dropFirst(prefix.count)) != nil
  }
}
