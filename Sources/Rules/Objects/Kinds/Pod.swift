/// Containers that run together on one node. muster never changes a pod's `spec`.
package struct Pod: APIObject {
  package struct Spec: OmittedIfEmpty, Sendable {
    package var nodeName: String = ""
    package var schedulerName: String?
    package var hostNetwork: Bool = false
    var nodeSelector: [String: String] = [:]
    var affinity: Affinity?
    var tolerations: [Toleration] = []
    var volumes: [Volume] = []
    var containers: [Container] = []
    var initContainers: [Container] = []

    package init() {}

    /// Adds a volume that stands for a claim.
    package mutating func mount(claim: String) {
      volumes.append(Volume(name: claim, persistentVolumeClaim: .init(claimName: claim)))
    }
  }

  package struct Status: OmittedIfEmpty, Sendable {
    package var phase: String = ""
    /// Why it has failed, like `Evicted`; empty if its containers have ended by themselves.
    package var reason: String = ""
    package var conditions: [ObjectCondition] = []
    var containerStatuses: [ContainerStatus] = []
    var initContainerStatuses: [ContainerStatus] = []
    var podIP: String = ""
    var podIPs: [[String: String]] = []

    package init() {}

    /// Its IP addresses, one of each family.
    package var addresses: [String] {
      get { podIPs.compactMap { $0["ip"] } }
      set {
        podIP = newValue.first ?? ""
        podIPs = newValue.map { ["ip": $0] }
      }
    }
  }

  struct ContainerStatus: Codable, Equatable, Sendable {
    /// Empty until the container exists.
    var containerID: String
    var name: String = ""
    /// Like `REPOSITORY@DIGEST` if the image was pulled; empty until the container exists.
    var imageID: String = ""
  }

  package struct Toleration: Codable, Equatable, Sendable {
    package var key: String
    package var effect: String
    package var tolerationSeconds: Int?
    var `operator`: String
    var value: String

    func covers(_ taint: Taint) -> Bool {
      let coversKey = key.isEmpty || key == taint.key
      let coversValue = `operator` == "Exists" || value == taint.value
      return coversKey && coversValue && (effect.isEmpty || effect == taint.effect)
    }
  }

  struct Affinity: Codable, Equatable, Sendable {
    struct NodeAffinity: Codable, Equatable, Sendable {
      var requiredDuringSchedulingIgnoredDuringExecution: NodeSelector?
    }

    var nodeAffinity: NodeAffinity?
  }

  struct Volume: Codable, Equatable, Sendable {
    struct Claim: Codable, Equatable, Sendable {
      var claimName: String
    }

    struct EmptyDir: Codable, Equatable, Sendable {
      var medium: String
    }

    var name: String
    var persistentVolumeClaim: Claim?
    var emptyDir: EmptyDir?
    var hostPath: HostPathVolume?
    var iscsi: OpaqueField?
    var fc: OpaqueField?
  }

  struct Container: Codable, Equatable, Sendable {
    struct Port: Codable, Equatable, Sendable {
      var name: String?
      var containerPort: Int?
      var hostPort: Int?
      var `protocol`: String?
    }

    struct Mount: Codable, Equatable, Sendable {
      var name: String
      var readOnly: Bool
    }

    var name: String
    var image: String = ""
    var ports: [Port]
    var volumeMounts: [Mount]
  }

  package static let kind: ObjectKind = .init("Pod", resource: "pods")
  package static var mattersByVersion: Bool { false }
  private static let mirrorAnnotation = "kubernetes.io/config.mirror"

  package var metadata: ObjectMetadata = .init()
  package var spec: Spec = .init()
  package var status: Status = .init()

  package init() {}

  /// Returns a query for the pods of one node.
  package static func on(node: String) -> ObjectQuery<Pod> {
    ObjectQuery(fields: ["spec.nodeName": node])
  }

  package var isReady: Bool { status.conditions.ready?.status == "True" }

  /// Whether one of its containers has run, apart from the init containers. A pod is still Pending
  /// while another one waits, and it fails if it is deleted before any has run.
  package var hasStarted: Bool {
    ["Running", "Succeeded"].contains(status.phase)
      || status.containerStatuses.contains { !$0.containerID.isEmpty }
  }

  /// Whether its containers have ended for good.
  package var hasFinished: Bool { status.phase == "Succeeded" || status.phase == "Failed" }

  /// Whether it only shows a static pod, which the kubelet runs from a file.
  package var isMirror: Bool { metadata.annotations[Self.mirrorAnnotation] != nil }

  /// The UID by which its kubelet knows it. That of a static pod is not its mirror's.
  package var localUID: String { metadata.annotations[Self.mirrorAnnotation] ?? metadata.uid }

  /// The numbers of its containers' ports, by protocol and name, like `TCP/http`. Each number
  /// of a name costs the policies of other namespaces a rule, so only the first four count.
  package var namedPorts: [String: [Int]] {
    (spec.containers + spec.initContainers).flatMap(\.ports).reduce(into: [:]) { all, port in
      guard let name = port.name, let number = port.containerPort else { return }
      let key = "\(port.protocol ?? "TCP")/\(name)"
      if all[key, default: []].count < 4 { all[key, default: []].append(number) }
    }
  }

  /// The full names of the claims that it mounts.
  package var claims: [String] {
    spec.volumes.compactMap(\.persistentVolumeClaim).map { "\(metadata.namespace)/\($0.claimName)" }
  }

  /// Returns the name of the first container that mounts a claim; nil if none does.
  package func container(mounting claim: String) -> String? {
    let names = spec.volumes.filter { $0.persistentVolumeClaim?.claimName == claim }.map(\.name)
    return spec.containers.first { $0.volumeMounts.contains { names.contains($0.name) } }?.name
  }

  /// Whether a container may write data to a directory of the machine, by `hostPath`.
  package var writesToMachine: Bool {
    let hostPaths = spec.volumes.filter { $0.hostPath?.mayHaveData == true }.map(\.name)
    return (spec.containers + spec.initContainers).flatMap(\.volumeMounts).contains {
      !$0.readOnly && hostPaths.contains($0.name)
    }
  }

  /// Whether it names a block device of the network itself, without a claim.
  package var hasNetworkDisk: Bool { spec.volumes.contains { $0.iscsi != nil || $0.fc != nil } }

  /// Whether it has an `emptyDir` on disk, whose files end with it.
  package var hasEmptyDir: Bool { spec.volumes.contains { $0.emptyDir?.medium.isEmpty == true } }

  /// Returns whether its selector and its affinity allow it on a node.
  func selects(_ node: Node) -> Bool {
    let labels = node.metadata.labels
    let required = spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution
    return spec.nodeSelector.allSatisfy { labels[$0.key] == $0.value }
      && required?.matches(node) ?? true
  }

  /// Returns whether its selector, its affinity and its tolerations allow it on a node.
  package func accepts(_ node: Node) -> Bool {
    let barriers = node.spec.taints.filter { $0.effect != "PreferNoSchedule" }
    return selects(node)
      && barriers.allSatisfy { taint in spec.tolerations.contains { $0.covers(taint) } }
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

extension Pod {
  /// Whether something makes a new pod once this one is gone.
  package var hasController: Bool { !metadata.ownerReferences.isEmpty }
}
