// What claims and volumes mean to the storage class hostpath.

package import KubernetesObjects
package import Membership

extension PersistentVolumeClaim {
  /// Has the node that the scheduler chose for the claim's first pod.
  static let nodeAnnotation = "volume.kubernetes.io/selected-node"

  /// The name of the volume that muster makes for it.
  var plannedVolume: String { "pvc-\(metadata.uid)" }
  var selectedNode: String? { metadata.annotations[Self.nodeAnnotation] }

  var waitsForMuster: Bool {
    let provisioner = metadata.annotations["volume.kubernetes.io/storage-provisioner"]
    return provisioner == VolumeController.provisioner && spec.volumeName == nil
  }

  /// Why no folder can be its volume; nil if one can.
  var obstacle: String? {
    if spec.volumeMode == "Block" { return "a folder is no block device" }
    if spec.selector != nil || spec.dataSourceRef != nil {
      return "it has a selector or a data source"
    }
    return selectedNode == nil ? "its class needs volumeBindingMode: WaitForFirstConsumer" : nil
  }
}

extension PersistentVolume {
  static let nodeAnnotation = "muster/node"
  /// Has the id of the member on which muster last looked for the folder.
  static let memberAnnotation = "muster/member"
  static let lostAnnotation = "muster/lost"
  /// Keeps the object until its folder is in the trash.
  static let finalizer = "muster/folder"

  var node: String { metadata.annotations[Self.nodeAnnotation] ?? "" }
  var isLost: Bool { metadata.annotations[Self.lostAnnotation] != nil }
  var isReleased: Bool { status.phase == "Released" }
  var isToBeDeleted: Bool { isReleased && spec.persistentVolumeReclaimPolicy == "Delete" }

  var hasFinalizer: Bool {
    get { metadata.finalizers.contains(Self.finalizer) }
    set {
      metadata.finalizers.removeAll { $0 == Self.finalizer }
      if newValue { metadata.finalizers.append(Self.finalizer) }
    }
  }

  /// The full name of its claim.
  var claim: String {
    let name = spec.claimRef.name.isEmpty ? metadata.name : spec.claimRef.name
    return "\(spec.claimRef.namespace)/\(name)"
  }
}

extension ObjectList<PersistentVolume> {
  func claims(on node: String) -> [String] {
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
