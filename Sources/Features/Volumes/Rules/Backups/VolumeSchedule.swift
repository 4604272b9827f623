import Basics
import Membership
import Projections

/// How often each volume is saved, and how fresh its newest backup is. The backups themselves,
/// their alerts, `volume list` and the restores after a death all go by it.
struct VolumeSchedule {
  let setup: KubernetesSetup
  let notes: BackupNotes
  /// The intervals that claims ask for, by volumes. Those of one backup share the shortest.
  private(set) var asked: [String: Duration] = [:]

  init(
    for claims: ObjectList<PersistentVolumeClaim>, _ notes: BackupNotes, _ setup: KubernetesSetup
  ) {
    self.setup = setup
    self.notes = notes
    var byMoment: [Timestamp: Duration] = [:]
    for claim in claims.unsorted where !claim.isOptedOut {
      guard let volume = claim.spec.volumeName,
        let interval = DurationAnnotation.backupEvery.value(in: claim),
        interval < setup[\.backupInterval]
      else { continue }
      asked[volume] = interval
      guard let moment = setup.newestBackup(of: volume)?.time else { continue }
      byMoment[moment] = min(interval, byMoment[moment] ?? interval)
    }
    guard !byMoment.isEmpty else { return }
    for (volume, saved) in setup.volumes.saved where volume != SavedData.cluster {
      if let interval = byMoment[saved.value.time] { asked[volume] = interval }
    }
  }

  /// Returns the time between two backups of a volume, or of the cluster.
  func interval(of name: String) -> Duration { asked[name] ?? setup[\.backupInterval] }

  /// Returns the time up to which the newest backup has all writes; nil if there is none.
  func savedTime(of name: String) -> Timestamp? {
    notes.unchangedTime(of: name, in: setup) ?? setup.newestBackup(of: name)?.time
  }
}
