/// Containers that run together on one node. muster never changes a pod's `spec`.
package struct Pod: APIObject {
  package struct Spec: OmittedIfEmpty, Sendable {
    package var nodeName: String = ""
    var tolerations: [Toleration] = []
    var volumes: [Volume] = []
    var containers: [Container] = []

    package init() {}
  }

  package struct Status: OmittedIfEmpty, Sendable {
    package var phase: String = ""
    package var conditions: [ObjectCondition] = []

    package init() {}
  }

  package struct Toleration: Codable, Equatable, Sendable {
    package var key: String
    package var effect: String
    package var tolerationSeconds: Int?
  }

  struct Volume: Codable, Equatable, Sendable {
    struct Claim: Codable, Equatable, Sendable {
      var claimName: String
    }

    var persistentVolumeClaim: Claim?
  }

  struct Container: Codable, Equatable, Sendable {
    struct Port: Codable, Equatable, Sendable {
      var hostPort: Int?
      var `protocol`: String?
    }

    var ports: [Port]
  }

  package static let kind: ObjectKind = .init("Pod", resource: "pods")

  package var metadata: ObjectMetadata = .init()
  package var spec: Spec = .init()
  package var status: Status = .init()

  package init() {}

  /// Returns a query for the pods of one node.
  package static func on(node: String) -> ObjectQuery<Pod> {
    ObjectQuery(fields: ["spec.nodeName": node])
  }

  package var isReady: Bool { status.conditions.ready?.status == "True" }

  /// Whether its containers have ended for good.
  package var hasFinished: Bool { status.phase == "Succeeded" || status.phase == "Failed" }

  /// Whether it only shows a static pod, which the kubelet runs from a file.
  package var isMirror: Bool { metadata.annotations["kubernetes.io/config.mirror"] != nil }

  /// The full names of the claims that it mounts.
  package var claims: [String] {
    spec.volumes.compactMap(\.persistentVolumeClaim).map { "\(metadata.namespace)/\($0.claimName)" }
  }

  /// The ports that it has on its machine, like `TCP/80`.
  package var hostPorts: [String] {
    spec.containers.flatMap(\.ports).compactMap { port in
      port.hostPort.map { "\(port.protocol ?? "TCP")/\($0)" }
    }
  }

  /// Returns the tolerations that keep it from being evicted for a taint with that key.
  package func tolerations(of taint: Taint) -> [Toleration] {
    spec.tolerations.filter { toleration in
      let coversKey = toleration.key.isEmpty || toleration.key == taint.key
      let coversEviction = toleration.effect.isEmpty || toleration.effect == "NoExecute"
      return coversKey && coversEviction
    }
  }
}
