/// Leads the HTTP requests for some hosts and paths to Services.
package struct Ingress: APIObject {
  package struct Spec: OmittedIfEmpty, Sendable {
    package var ingressClassName: String?
    package var defaultBackend: Backend?
    package var rules: [Rule] = []
    package var tls: [TLS] = []

    package init() {}
  }

  package struct Status: OmittedIfEmpty, Sendable {
    package var loadBalancer: Service.Balancer = .init()

    package init() {}
  }

  package struct Rule: Codable, Equatable, Sendable {
    /// Empty for every host. It may begin with `*.`.
    package var host: String
    var http: [String: [Path]]?

    package init(host: String, paths: [Path]) {
      self.host = host
      http = paths.isEmpty ? nil : ["paths": paths]
    }

    package var paths: [Path] { http?["paths"] ?? [] }
  }

  package struct Path: Codable, Equatable, Sendable {
    package var path: String
    /// `Exact`, `Prefix` or `ImplementationSpecific`.
    package var pathType: String
    package var backend: Backend

    package init(_ path: String, type: String = "Prefix", to backend: Backend) {
      self.path = path
      pathType = type
      self.backend = backend
    }
  }

  package struct Backend: Codable, Equatable, Sendable {
    /// Nil if it names another kind of object.
    package var service: Target?

    package init(service name: String, port: Int) {
      service = Target(name: name, port: Port(name: "", number: port))
    }
  }

  package struct Target: Codable, Equatable, Sendable {
    package var name: String
    package var port: Port?
  }

  package struct Port: Codable, Equatable, Sendable {
    package var name: String
    package var number: Int?
  }

  package struct TLS: Codable, Equatable, Sendable {
    package var hosts: [String]
    package var secretName: String

    package init(hosts: [String], secretName: String) {
      self.hosts = hosts
      self.secretName = secretName
    }
  }

  package static let kind: ObjectKind = .init(
    "Ingress", resource: "ingresses", apiVersion: "networking.k8s.io/v1")

  package var metadata: ObjectMetadata = .init()
  package var spec: Spec = .init()
  package var status: Status = .init()

  package init() {}
}
