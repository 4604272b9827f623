/// Texts by name.
package struct ConfigMap: APIObject {
  package static let kind: ObjectKind = .init("ConfigMap", resource: "configmaps")

  package var metadata: ObjectMetadata = .init()
  package var data: [String: String] = [:]

  package init() {}
}

/// A Secret without its content.
package struct Secret: APIObject {
  package static let kind: ObjectKind = .init("Secret", resource: "secrets", onlyMetadata: true)

  package var metadata: ObjectMetadata = .init()

  package init() {}
}

/// A Secret with a key or a certificate that muster has made.
package struct KeySecret: APIObject {
  package static let kind: ObjectKind = .init("Secret", resource: "secrets")

  package var metadata: ObjectMetadata = .init()
  package var type: String = ""
  /// In Base64.
  package var data: [String: String] = [:]

  package init() {}
}

/// Adds a kind to the API. Its name is like `httproutes.gateway.networking.k8s.io`.
package struct CustomResourceDefinition: APIObject {
  package static let kind: ObjectKind = .init(
    "CustomResourceDefinition", resource: "customresourcedefinitions",
    apiVersion: "apiextensions.k8s.io/v1", onlyMetadata: true)

  package var metadata: ObjectMetadata = .init()

  package init() {}
}
