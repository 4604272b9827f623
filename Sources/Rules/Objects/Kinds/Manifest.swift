package import Basics

/// The kind of a `Manifest`.
package protocol ManifestKind: Sendable {
  /// Where the API has such objects.
  static var kind: ObjectKind { get }
}

/// An object with all its fields as JSON, for those that muster writes whole and hardly reads.
package struct Manifest<Kind: ManifestKind>: APIObject {
  private enum CodingKeys: CodingKey { case metadata }

  package static var kind: ObjectKind { Kind.kind }

  package var metadata: ObjectMetadata = .init()
  /// Its other fields, like `spec` and `status`.
  package var body: JSONValue = [:]

  package init() {}

  package init(from decoder: any Decoder) throws {
    let container = try decoder.container(keyedBy: CodingKeys.self)
    metadata = try container.decode(ObjectMetadata.self, forKey: .metadata)
    let fields = try [String: JSONValue](from: decoder)
    body = JSONValue(
      fields: fields.filter { !["metadata", "kind", "apiVersion"].contains($0.key) })
  }

  package func encode(to encoder: any Encoder) throws {
    try body.fields.encode(to: encoder)
    var container = encoder.container(keyedBy: CodingKeys.self)
    try container.encode(metadata, forKey: .metadata)
  }
}

/// The kinds that add-ons consist of, or look at.
package enum Kinds {
  private static let rbac = "rbac.authorization.k8s.io/v1"

  package enum AdmissionPolicy: ManifestKind {
    package static let kind: ObjectKind = .init(
      "ValidatingAdmissionPolicy", resource: "validatingadmissionpolicies",
      apiVersion: "admissionregistration.k8s.io/v1")
  }

  package enum AdmissionPolicyBinding: ManifestKind {
    package static let kind: ObjectKind = .init(
      "ValidatingAdmissionPolicyBinding", resource: "validatingadmissionpolicybindings",
      apiVersion: "admissionregistration.k8s.io/v1")
  }

  package enum APIService: ManifestKind {
    package static let kind: ObjectKind = .init(
      "APIService", resource: "apiservices", apiVersion: "apiregistration.k8s.io/v1")
  }

  package enum Certificate: ManifestKind {
    package static let kind: ObjectKind = .init(
      "Certificate", resource: "certificates", apiVersion: "cert-manager.io/v1")
  }

  package enum ClusterRole: ManifestKind {
    package static let kind: ObjectKind = Rules.ClusterRole.kind
  }

  package enum ClusterRoleBinding: ManifestKind {
    package static let kind: ObjectKind = Rules.ClusterRoleBinding.kind
  }

  package enum ConfigMap: ManifestKind {
    package static let kind: ObjectKind = Rules.ConfigMap.kind
  }

  package enum DaemonSet: ManifestKind {
    package static let kind: ObjectKind = .init(
      "DaemonSet", resource: "daemonsets", apiVersion: "apps/v1")
  }

  package enum Deployment: ManifestKind {
    package static let kind: ObjectKind = .init(
      "Deployment", resource: "deployments", apiVersion: "apps/v1")
  }

  package enum Gateway: ManifestKind {
    package static let kind: ObjectKind = .init(
      "Gateway", resource: "gateways", apiVersion: "gateway.networking.k8s.io/v1")
  }

  package enum GatewayClass: ManifestKind {
    package static let kind: ObjectKind = .init(
      "GatewayClass", resource: "gatewayclasses", apiVersion: "gateway.networking.k8s.io/v1")
  }

  package enum HTTPRoute: ManifestKind {
    package static let kind: ObjectKind = .init(
      "HTTPRoute", resource: "httproutes", apiVersion: "gateway.networking.k8s.io/v1")
  }

  package enum IngressClass: ManifestKind {
    package static let kind: ObjectKind = .init(
      "IngressClass", resource: "ingressclasses", apiVersion: "networking.k8s.io/v1")
  }

  package enum IngressRoute: ManifestKind {
    package static let kind: ObjectKind = .init(
      "IngressRoute", resource: "ingressroutes", apiVersion: "traefik.io/v1alpha1")
  }

  package enum Middleware: ManifestKind {
    package static let kind: ObjectKind = .init(
      "Middleware", resource: "middlewares", apiVersion: "traefik.io/v1alpha1")
  }

  package enum Pod: ManifestKind {
    package static let kind: ObjectKind = Rules.Pod.kind
  }

  package enum RoleBinding: ManifestKind {
    package static let kind: ObjectKind = .init(
      "RoleBinding", resource: "rolebindings", apiVersion: rbac)
  }

  package enum Secret: ManifestKind {
    package static let kind: ObjectKind = KeySecret.kind
  }

  package enum Service: ManifestKind {
    package static let kind: ObjectKind = Rules.Service.kind
  }

  package enum ServiceAccount: ManifestKind {
    package static let kind: ObjectKind = .init("ServiceAccount", resource: "serviceaccounts")
  }

  package enum ReplicaSet: ManifestKind {
    package static let kind: ObjectKind = .init(
      "ReplicaSet", resource: "replicasets", apiVersion: "apps/v1")
  }

  package enum StatefulSet: ManifestKind {
    package static let kind: ObjectKind = Rules.StatefulSet.kind
  }

  package enum TLSStore: ManifestKind {
    package static let kind: ObjectKind = .init(
      "TLSStore", resource: "tlsstores", apiVersion: "traefik.io/v1alpha1")
  }
}
