// What claims and volumes mean to the storage class hostpath.

import Basics
package import Membership
import Projections

extension PersistentVolumeClaim {
  /// The name of the volume that muster makes for it.
  var plannedVolume: String { "pvc-\(metadata.uid)" }

  /// Whether muster makes its volume, or has made it.
  var isForMuster: Bool {
    provisioner == VolumeController.provisioner && [nil, plannedVolume].contains(spec.volumeName)
  }

  /// The provisioner that Kubernetes has asked for its volume; nil if it has asked none.
  var provisioner: String? { metadata.annotations["volume.kubernetes.io/storage-provisioner"] }

  /// Why no directory can be its volume; nil if one can.
  var obstacle: String? {
    if spec.volumeMode == "Block" { return "a directory is no block device" }
    if spec.selector != nil || spec.dataSourceRef != nil {
      return "it has a selector or a data source"
    }
    return selectedNode == nil ? "its class needs volumeBindingMode: WaitForFirstConsumer" : nil
  }
}

extension PersistentVolume {
  static let nodeAnnotation = "muster/node"
  /// Has the id of the member on which muster last looked for the directory.
  static let memberAnnotation = "muster/member"
  package static let lostAnnotation = "muster/lost"
  /// Keeps the object until its directory is in the trash.
  static let finalizer = "muster/folder"

  /// Kubelets cannot give their Nodes labels of this domain, so no machine can draw a pod to it.
  static let labelPrefix = "muster.node-restriction.kubernetes.io/"
  static let labelValue = "here"

  /// Returns the volume for a claim. It is not placed yet.
  package static func made(for claim: PersistentVolumeClaim, named name: String, on node: String)
    -> Self
  {
    var volume = PersistentVolume.managed(name)
    volume.metadata.annotations = [
      "pv.kubernetes.io/provisioned-by": VolumeController.provisioner, nodeAnnotation: node,
    ]
    volume.spec.storageClassName = claim.spec.storageClassName
    volume.spec.accessModes = claim.spec.accessModes
    volume.spec.capacity["storage"] = claim.spec.resources.requests["storage"]
    volume.spec.claimRef = ObjectReference(to: claim)
    return volume
  }

  /// The label of the Node that has it.
  package var label: String { Self.labelPrefix + fullName }
  /// Whether its pods go where that label is. A volume that release 0.3.0 made is bound to a
  /// host name until its first move.
  package var followsLabel: Bool { spec.nodeLabels == [label] }

  package mutating func followLabel(at path: String) {
    spec.place(at: path, whereLabel: label, is: Self.labelValue)
  }

  /// Returns its node. The annotation follows the log a moment later.
  package func node(in cluster: Cluster) -> String {
    cluster.setup.volumes.placements[fullName]?.value.node ?? node
  }

  /// Returns whether its node is a member, and has been asked for the directory.
  package func isLookedFor(in cluster: Cluster) -> Bool {
    metadata.annotations[Self.memberAnnotation] == Member.named(node, in: cluster)?.id.description
      ?? ""
  }

  /// Returns whether another cluster has made it, and no member has taken it over since.
  func isForeign(to cluster: Cluster) -> Bool {
    guard let id = metadata.annotations[Self.memberAnnotation].flatMap({ NodeID($0) }) else {
      return false
    }
    return cluster.node(id) == nil && !cluster.departed.contains { $0.node == id }
  }

  package var node: String { metadata.annotations[Self.nodeAnnotation] ?? "" }
  package var isLost: Bool { metadata.annotations[Self.lostAnnotation] != nil }
  package var isReleased: Bool { status.phase == "Released" }
  var isToBeDeleted: Bool { isReleased && spec.persistentVolumeReclaimPolicy == "Delete" }

  var hasFinalizer: Bool {
    get { metadata.finalizers.contains(Self.finalizer) }
    set {
      metadata.finalizers.removeAll { $0 == Self.finalizer }
      if newValue { metadata.finalizers.append(Self.finalizer) }
    }
  }

  /// The full name of its claim.
  package var claim: String {
    let name = spec.claimRef.name.isEmpty ? metadata.name : spec.claimRef.name
    return "\(spec.claimRef.namespace)/\(name)"
  }
}

extension ObjectList<PersistentVolume> {
  package func claims(on node: String) -> [String] {
    filter { $0.node == node && !$0.isReleased && !$0.isLost }.map(\.claim).sorted()
  }
}

extension CachedObjects {
  /// Returns the claims whose data is on a node, like `default/data`; nil if that is not known.
  package func claims(on node: String, in cluster: Cluster) -> [String]? {
    guard cluster.setup.hasHadAddOns else { return [] }
    return self[PersistentVolume.allManaged]?.claims(on: node)
  }
}

extension CachedObjects {
  /// Returns whether a volume's object names a node, and that Node has its label.
  package func hasSettled(_ name: String, on node: String) -> Bool {
    guard let volume = self[PersistentVolume.allManaged]?[name] else { return false }
    return volume.node == node && !volume.isLost
      && self[Node.all]?[node]?.metadata.labels[volume.label] != nil
  }

}

extension [PersistentVolume] {
  /// Returns the command that restores those that have a backup; nil if none has. The log of a
  /// restored cluster lacks its last round, so there any older volume may have one.
  package func commandToRestore(in cluster: Cluster, claims: ObjectList<PersistentVolumeClaim>?)
    -> String?
  {
    let isRestored = cluster.departed.contains { $0.how == .clusterSuperseded }
    let saved = filter { volume in
      let mayBeSaved =
        isRestored && cluster.setup[\.backupTarget] != nil
        && claims?[volume.claim]?.isOptedOut != true
        && volume.metadata.creationTimestamp < cluster.formed.rfc3339
      return mayBeSaved || cluster.setup.hasBackup(of: volume.fullName, claim: volume.claim)
    }
    guard !saved.isEmpty else { return nil }
    return "muster volume restore " + saved.map(\.claim).sorted().joined(separator: " ")
  }
}
