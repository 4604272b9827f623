/// An application's request for a volume.
package struct PersistentVolumeClaim: APIObject {
  package struct Spec: OmittedIfEmpty, Sendable {
    package var accessModes: [String] = []
    package var resources: Resources = .init()
    package var storageClassName: String = ""
    package var volumeMode: String?
    package var volumeName: String?
    package var selector: OpaqueField?
    package var dataSourceRef: OpaqueField?

    package init() {}
  }

  package struct Resources: OmittedIfEmpty, Sendable {
    package var requests: [String: String] = [:]

    package init() {}
  }

  package static let kind: ObjectKind = .init(
    "PersistentVolumeClaim", resource: "persistentvolumeclaims")

  package var metadata: ObjectMetadata = .init()
  package var spec: Spec = .init()

  package init() {}

  /// Whether pods on two machines must not use it at the same time.
  package var takesOneWriter: Bool {
    !spec.accessModes.contains("ReadWriteMany") && spec.accessModes != ["ReadOnlyMany"]
  }
}

/// Storage that outlasts pods.
package struct PersistentVolume: APIObject {
  package struct Spec: OmittedIfEmpty, Sendable {
    package var storageClassName: String = ""
    package var persistentVolumeReclaimPolicy: String = ""
    package var accessModes: [String] = []
    package var capacity: [String: String] = [:]
    package var claimRef: ObjectReference = .init()
    var local: LocalPath?
    var hostPath: HostPathVolume?
    var nodeAffinity: Affinity?

    package init() {}

    /// The path of its directory; nil if it is no directory.
    package var path: String? { local?.path }

    /// The labels by which it chooses its Node.
    package var nodeLabels: [String] {
      nodeAffinity?.required?.nodeSelectorTerms.flatMap(\.matchExpressions).map(\.key) ?? []
    }

    /// Makes the volume a directory on the Node that has a label.
    package mutating func place(at path: String, whereLabel key: String, is value: String) {
      let label = LabelCondition(key: key, operator: "In", values: [value])
      let selector = NodeSelector(nodeSelectorTerms: [.init(matchExpressions: [label])])
      local = LocalPath(path: path)
      nodeAffinity = Affinity(required: selector)
    }
  }

  package struct Status: OmittedIfEmpty, Sendable {
    package var phase: String = ""

    package init() {}
  }

  struct LocalPath: Codable, Equatable, Sendable {
    var path: String
  }

  struct Affinity: Codable, Equatable, Sendable {
    var required: NodeSelector?
  }

  package static let kind: ObjectKind = .init("PersistentVolume", resource: "persistentvolumes")

  package var metadata: ObjectMetadata = .init()
  package var spec: Spec = .init()
  package var status: Status = .init()

  package init() {}

  /// Returns whether a pod on that node can mount it.
  package func isAvailable(on node: Node) -> Bool {
    spec.nodeAffinity?.required?.matches(node) ?? true
  }
}

/// Says who makes the volumes for a claim.
package struct StorageClass: APIObject {
  package static let kind: ObjectKind = .init(
    "StorageClass", resource: "storageclasses", apiVersion: "storage.k8s.io/v1")

  package var metadata: ObjectMetadata = .init()
  package var provisioner: String = ""
  package var volumeBindingMode: String?
  package var reclaimPolicy: String?
  package var allowVolumeExpansion: Bool?

  static let defaultAnnotation = "storageclass.kubernetes.io/is-default-class"

  package init() {}

  /// Whether claims that name no class may get it.
  var isDefault: Bool {
    [Self.defaultAnnotation, "storageclass.beta.kubernetes.io/is-default-class"].contains {
      metadata.annotations[$0] == "true"
    }
  }
}

extension PersistentVolumeClaim {
  /// Has the node that the scheduler chose for the claim's first pod.
  package static let nodeAnnotation: String = "volume.kubernetes.io/selected-node"

  package var selectedNode: String? { metadata.annotations[Self.nodeAnnotation] }
}
