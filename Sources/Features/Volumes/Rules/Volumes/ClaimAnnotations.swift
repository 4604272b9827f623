// What the owner of a claim asks for with annotations.

import Basics
package import Membership

/// An annotation of a claim whose value is a duration.
struct DurationAnnotation {
  /// The time between two backups, if that is shorter than `backup.every`.
  static let backupEvery = Self(
    key: "muster/backup-every", allowed: BackupTarget.intervals, example: "1m")
  /// For how long the claim's machine may be down before muster restores the claim elsewhere.
  static let restoreAfter = Self(
    key: "muster/restore-after", allowed: .zero ... .seconds(30 * 86_400), example: "5m")

  let key: String
  let allowed: ClosedRange<Duration>
  let example: String

  /// Returns nil if the claim lacks it, or if its value cannot be read.
  func value(in claim: PersistentVolumeClaim) -> Duration? {
    let value = claim.metadata.annotations[key].flatMap(TypedValue.duration)
    return value.flatMap { allowed.contains($0) ? $0 : nil }
  }

  func isSet(on claim: PersistentVolumeClaim) -> Bool { claim.metadata.annotations[key] != nil }
}

extension PersistentVolumeClaim {
  /// With `off`, its volume gets no backups. With `live`, its pods are not paused for them.
  static let backupAnnotation = "muster/backup"

  /// Whether it turns the backups of its volume off.
  package var isOptedOut: Bool {
    metadata.annotations[Self.backupAnnotation].flatMap(TypedValue.truth) == false
  }
  /// Whether its pods may be paused for a backup. Otherwise it asks for live backups.
  package var mayPause: Bool { metadata.annotations[Self.backupAnnotation] != "live" }

  /// Returns the arguments of kubectl that set an annotation (`KEY=VALUE`), or remove it (`KEY-`).
  func annotating(_ change: String) -> String {
    "annotate --overwrite -n \(metadata.namespace) pvc/\(metadata.name) \(change)"
  }

  /// Returns how to keep its data after it was deleted, while a pod still has it.
  package func adviceToKeep(in cluster: Cluster) -> String {
    guard cluster.setup[\.history] != nil else {
      return "to keep it, take a backup, scale its application to zero, and then: muster volume "
        + "restore \(fullName)"
    }
    return "to keep it, scale its application to zero, and then: muster undo pvc/\(metadata.name) "
      + "-n \(metadata.namespace)"
  }
}
