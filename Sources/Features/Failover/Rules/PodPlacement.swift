import Membership

/// Says where else a pod could run, and what its volumes allow. Failover and drains both go by it.
///
/// It knows selectors, affinities to nodes, taints, volumes and imported images. It does not know
/// free resources, or affinities among pods.
package struct PodPlacement: Sendable {
  /// Kubernetes sets and removes these by itself, as a Node's state changes.
  private static let passingTaints = ["not-ready", "unreachable", "unschedulable"].map {
    "node.kubernetes.io/" + $0
  }

  private let nodes: ObjectList<Node>
  private let open: [Node]
  private let claims: ObjectList<PersistentVolumeClaim>
  private let volumes: ObjectList<PersistentVolume>

  package init(
    nodes: ObjectList<Node>, claims: ObjectList<PersistentVolumeClaim>,
    volumes: ObjectList<PersistentVolume>
  ) {
    self.nodes = nodes
    open = nodes.filter { $0.isReady && !$0.spec.unschedulable }
    self.claims = claims
    self.volumes = volumes
  }

  /// Returns the placement as it will be once Nodes are back from a turn in a rollout: Ready, and
  /// without muster's cordon.
  func expecting(_ isComingBack: (Node) -> Bool) -> PodPlacement {
    var later = nodes
    for var node in nodes where isComingBack(node) {
      if node.metadata.annotations[DrainController.cordonAnnotation] != nil {
        node.spec.unschedulable = false
      }
      node.status.conditions.setReady("True", reason: "", at: "")
      node.spec.taints.removeAll { Self.passingTaints.contains($0.key) }
      later[node.fullName] = node
    }
    return PodPlacement(nodes: later, claims: claims, volumes: volumes)
  }

  /// Returns whether another node could take a pod like this one now.
  func hasOtherPlace(for pod: Pod) -> Bool {
    let bound = boundVolumes(of: pod)
    let others = open.lazy.filter { node in
      node.fullName != pod.spec.nodeName && pod.accepts(node)
        && bound.allSatisfy { $0.isAvailable(on: node) }
    }
    // The scheduler may choose any of them, and none may be able to pull an imported image.
    return !others.isEmpty
      && pod.importedImages.allSatisfy { image in others.allSatisfy { $0.has(image: image) } }
  }

  /// Returns whether a pod may have its data in a `hostPath`. The scheduler does not know that such
  /// a directory is empty on other nodes.
  func hasDataOnMachine(_ pod: Pod) -> Bool {
    pod.writesToMachine
      || boundVolumes(of: pod).contains { $0.spec.hostPath?.mayHaveData == true }
  }

  /// Returns whether the end of a pod would start its successor without such data. Another node
  /// counts in any state, since the successor waits for it.
  package func leavesDataBehind(_ pod: Pod) -> Bool {
    guard pod.hasController, !pod.isOfNode, !pod.hasFinished, !pod.hasSuccessor,
      hasDataOnMachine(pod)
    else { return false }
    let bound = boundVolumes(of: pod)
    return nodes.contains { node in
      node.fullName != pod.spec.nodeName && pod.selects(node)
        && bound.allSatisfy { $0.isAvailable(on: node) }
    }
  }

  /// Returns whether a pod has a volume that no other node can mount.
  func hasLocalVolume(_ pod: Pod) -> Bool {
    let others = nodes.filter { $0.fullName != pod.spec.nodeName }
    return boundVolumes(of: pod).contains { !others.contains(where: $0.isAvailable) }
  }

  /// Returns whether two copies of a pod could damage its data. An unknown claim counts as such.
  func needsOneWriter(_ pod: Pod) -> Bool {
    pod.hasNetworkDisk || pod.claims.contains { claims[$0]?.takesOneWriter ?? true }
  }

  private func boundVolumes(of pod: Pod) -> [PersistentVolume] {
    pod.claims.compactMap { claims[$0]?.spec.volumeName }.compactMap { volumes[$0] }
  }
}

extension ControllerPass {
  /// Returns nil while the objects are not known. Claims and volumes are read only if one of the
  /// pods has a claim.
  mutating func placement(for pods: some Sequence<Pod>) -> PodPlacement? {
    guard let nodes = list(Node.all) else { return nil }
    guard pods.contains(where: { !$0.claims.isEmpty }) else {
      return PodPlacement(nodes: nodes, claims: ObjectList(), volumes: ObjectList())
    }
    let claims = list(PersistentVolumeClaim.all)
    let volumes = list(PersistentVolume.all)
    guard let claims, let volumes else { return nil }
    return PodPlacement(nodes: nodes, claims: claims, volumes: volumes)
  }
}

extension Pod {
  /// The full names of its images that its node has not pulled from their repositories.
  fileprivate var importedImages: [String] {
    let statuses = status.initContainerStatuses + status.containerStatuses
    return (spec.initContainers + spec.containers).compactMap { container in
      guard let id = statuses.first(where: { $0.name == container.name })?.imageID, !id.isEmpty,
        let image = ImageName(container.image)?.description
      else { return nil }
      let repository = id.prefix { $0 != "@" }
      let wasPulled = id.contains("@") && (image.contains("@") || image.hasPrefix(repository + ":"))
      return wasPulled ? nil : image
    }
  }

  /// Whether it belongs to its node, so that no drain and no failover moves it.
  var isOfNode: Bool { metadata.isOwned(by: "DaemonSet") || isMirror }

  /// Whether it would be gone but for a finalizer, which its author may never remove.
  var isOnlyKept: Bool { metadata.deletionGracePeriodSeconds == 0 && !metadata.finalizers.isEmpty }

  /// Whether its controller has replaced it already. A ReplicaSet does not wait for its end.
  var hasSuccessor: Bool { isReplica && metadata.isEnding }

  /// Whether it is one of interchangeable copies, as those of a Deployment are.
  var isReplica: Bool { ["ReplicaSet", "ReplicationController"].contains(where: metadata.isOwned) }
}
