// What a backup records of a claim, and how a restore makes the claim from that.

package import Projections

extension ClaimShape {
  /// Tools recognize their objects by these. Other annotations may have secrets, and a shape is
  /// among restic's arguments.
  private static let annotationPrefixes = ["meta.helm.sh/", "helm.sh/", "argocd.argoproj.io/"]
  /// The bytes that the labels may take, and those for the annotations. An argument has a limit.
  private static let textLimit = 16 << 10

  /// - Parameter claim: nil if it is deleted. Its volume knows all but its labels and annotations.
  package init(of claim: PersistentVolumeClaim?, _ volume: PersistentVolume) {
    self.init(
      size: claim?.spec.resources.requests["storage"] ?? volume.spec.capacity["storage"] ?? "",
      storageClass: volume.spec.storageClassName,
      accessModes: claim?.spec.accessModes ?? volume.spec.accessModes,
      reclaimPolicy: volume.spec.persistentVolumeReclaimPolicy)
    node = volume.node
    guard let metadata = claim?.metadata else { return }
    labels = Self.limited(metadata.labels)
    let durations = [DurationAnnotation.backupEvery, .restoreAfter].filter { annotation in
      claim.flatMap(annotation.value) != nil
    }
    annotations = Self.limited(
      metadata.annotations.filter { key, value in
        Self.annotationPrefixes.contains(where: key.hasPrefix)
          || durations.contains { $0.key == key }
          || key == PersistentVolumeClaim.backupAnnotation && value == "live"
      })
  }

  private static func limited(_ texts: [String: String]) -> [String: String] {
    var room = textLimit
    var kept: [String: String] = [:]
    for (key, value) in texts.sorted(by: { $0.key < $1.key }) {
      let size = key.utf8.count + value.utf8.count
      guard size <= room else { continue }
      room -= size
      kept[key] = value
    }
    return kept
  }

  /// Gives a new claim this shape.
  /// - Parameter isOriginal: whether it has the name of the saved claim. Any other claim must not
  ///   look like a part of that application.
  package func apply(to claim: inout PersistentVolumeClaim, isOriginal: Bool) {
    claim.spec.resources.requests["storage"] = size
    claim.spec.storageClassName = storageClass
    claim.spec.accessModes = accessModes
    guard isOriginal else { return }
    claim.metadata.labels = labels
    claim.metadata.annotations.merge(annotations) { own, _ in own }
  }
}
