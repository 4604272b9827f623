/// What a backup records of its claim, so that the claim's manifest or chart applies to a restored
/// one.
package struct ClaimShape: Codable, Equatable, Sendable {
  /// The requested storage, like `10Gi`.
  package var size: String
  package var storageClass: String
  package var accessModes: [String]
  /// The reclaim policy of the claim's volume.
  package var reclaimPolicy: String
  /// The node of that volume; nil if the backup does not say it.
  package var node: String?
  package var labels: [String: String] = [:]
  package var annotations: [String: String] = [:]

  package init(size: String, storageClass: String, accessModes: [String], reclaimPolicy: String) {
    self.size = size
    self.storageClass = storageClass
    self.accessModes = accessModes
    self.reclaimPolicy = reclaimPolicy
  }
}
