/// One address for several pods.
package struct Service: APIObject {
  package struct Spec: OmittedIfEmpty, Sendable {
    package var type: String = ""
    package var clusterIP: String?
    package var clusterIPs: [String] = []
    package var ipFamilies: [String] = []
    package var ipFamilyPolicy: String?
    package var ports: [ServicePort] = []
    package var internalTrafficPolicy: String?
    package var externalTrafficPolicy: String?
    package var loadBalancerClass: String?
    package var loadBalancerIP: String?
    package var loadBalancerSourceRanges: [String]?

    package init() {}
  }

  package struct Status: OmittedIfEmpty, Sendable {
    package var loadBalancer: Balancer = .init()
    package var conditions: [ObjectCondition] = []

    package init() {}
  }

  package struct Balancer: OmittedIfEmpty, Sendable {
    package var ingress: [Ingress] = []

    package init() {}
  }

  package struct Ingress: Codable, Equatable, Sendable {
    package var ip: String

    package init(ip: String) { self.ip = ip }
  }

  package static let kind: ObjectKind = .init("Service", resource: "services")

  package var metadata: ObjectMetadata = .init()
  package var spec: Spec = .init()
  package var status: Status = .init()

  package init() {}
}

/// A port of a Service or of its endpoints.
package struct ServicePort: Codable, Equatable, Sendable {
  package var name: String
  package var `protocol`: String?
  package var port: Int?

  package init(name: String, protocol: String, port: Int) {
    self.name = name
    self.protocol = `protocol`
    self.port = port
  }
}

/// Some of the addresses behind a Service.
package struct EndpointSlice: APIObject {
  package struct Endpoint: OmittedIfEmpty, Sendable {
    package var addresses: [String] = []
    package var nodeName: String?
    /// A missing `ready` or `serving` counts as true.
    package var conditions: [String: Bool] = [:]
    package var hostname: String?
    var zone: String?
    package var targetRef: [String: String] = [:]
    var deprecatedTopology: [String: String] = [:]
    var hints: [String: [[String: String]]] = [:]

    package init() {}
  }

  package static let kind: ObjectKind = .init(
    "EndpointSlice", resource: "endpointslices", apiVersion: "discovery.k8s.io/v1")
  /// The label that names its Service.
  package static let serviceLabel: String = "kubernetes.io/service-name"
  /// The slices that Kubernetes makes from the pods of a Service.
  package static let allOfPods: ObjectQuery<Self> = .init(labels: [
    "endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io"
  ])

  package var metadata: ObjectMetadata = .init()
  package var addressType: String = ""
  package var ports: [ServicePort] = []
  package var endpoints: [Endpoint] = []

  package init() {}
}
