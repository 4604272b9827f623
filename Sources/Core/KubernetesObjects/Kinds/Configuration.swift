/// Texts by name.
package struct ConfigMap: APIObject {
  package static let kind: ObjectKind = .init("ConfigMap", resource: "configmaps")

  package var metadata: ObjectMetadata = .init()
  package var data: [String: String] = [:]

  package init() {}
}

/// A Secret without its content, which muster never reads.
package struct Secret: APIObject {
  package static let kind: ObjectKind = .init("Secret", resource: "secrets")

  package var metadata: ObjectMetadata = .init()

  package init() {}
}
