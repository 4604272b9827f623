// What the log says about the backups at the present target.

package import Membership

extension KubernetesSetup {
  /// The index at which the backups got their target. Earlier ones are elsewhere.
  package var backupTargetIndex: UInt64 { settings[SettingKey.backupTarget]?.index ?? .max }

  /// Rounds up to this index went to another target, or were those of an ancestor.
  package var lastForeignRound: UInt64 { max(backupTargetIndex, ancestors.last?.lastIndex ?? 0) }

  /// Whether this cluster only tries the backup of another one, which goes on.
  package var isRehearsal: Bool { ancestors.last?.goesOn == true }

  /// Whether this cluster was restored, and no operator has named a target since. `muster restore`
  /// itself names one in the event after `cluster.imported`.
  package var hasInheritedTarget: Bool {
    ancestors.last.map { backupTargetIndex <= $0.lastIndex + 2 } ?? false
  }

  /// Whether rounds are taken. A rehearsal only reads the target that it has inherited.
  package var takesBackups: Bool {
    self[\.backupTarget] != nil && !(isRehearsal && hasInheritedTarget)
  }

  /// The outcome of this cluster's last round to the present target.
  package var lastRound: RoundOutcome? {
    volumes.lastOutcome.flatMap { $0.value.after > lastForeignRound ? $0.value : nil }
  }

  /// Returns the newest backup that the target has of a volume, or of the cluster.
  package func newestBackup(of name: String) -> SavedData? {
    // A round to the earlier target may have ended after the change began.
    savedRound(of: name) > backupTargetIndex ? volumes.saved[name]?.value : nil
  }

  /// Returns the index of the round in which the newest backup began; 0 if there is none.
  package func savedRound(of name: String) -> UInt64 {
    volumes.saved[name]?.value.round ?? 0
  }

  /// Whether the cluster's backup may lack the claim of a volume that has a backup.
  package var isClusterBackupBehind: Bool {
    volumes.saved.keys.contains { newestBackup(of: $0) != nil && !isClaimSaved(of: $0) }
  }

  /// Returns whether a backup of the cluster has followed one of a volume, and so has its claim.
  package func isClaimSaved(of name: String) -> Bool {
    guard let data = newestBackup(of: name), let own = newestBackup(of: SavedData.cluster) else {
      return false
    }
    return data.isClaimSaved
      || (savedRound(of: name), data.time) <= (savedRound(of: SavedData.cluster), own.time)
  }

  /// Returns the last backups of the volumes that earlier claims of a name may have had, the last
  /// one first. Release 0.4.0 has noted the claim only at the target, so some name none.
  package func earlierBackups(of claim: String, besides own: [String]) -> [SavedData] {
    guard self[\.backupTarget] != nil else { return [] }
    let others = (Array(volumes.saved.values) + volumes.deleted.values).filter {
      !(own + [SavedData.cluster]).contains($0.value.name)
    }.sorted { $0.index > $1.index }.map(\.value)
    return others.filter { $0.claim == claim }
      + others.filter { $0.claim.isEmpty && volumes.deleted[$0.name] != nil }
  }

  /// Returns whether the log knows of a backup that a restore of a claim would find.
  package func hasBackup(of volume: String, claim: String) -> Bool {
    newestBackup(of: volume) != nil
      || earlierBackups(of: claim, besides: [volume]).contains {
        $0.claim == claim && ($0.round > backupTargetIndex || hasInheritedTarget)
      }
  }

  /// Returns whether a volume has got other data since its newest backup, as by a restore.
  package func isReplacedSinceBackup(_ volume: String) -> Bool {
    guard let placement = volumes.placements[volume] else { return false }
    return placement.value.isReplaced && placement.index > savedRound(of: volume)
  }
}

extension RoundOutcome {
  /// Returns the backup of a name if it has failed or still runs.
  /// - Parameter node: its key in `problems`, which is all that a leader of release 0.4.0 records.
  package func unfinished(_ name: String, on node: String) -> UnfinishedBackup? {
    guard unfinished.isEmpty, let problem = problems[node] else { return unfinished[name] }
    var backup = UnfinishedBackup(round: after, since: time)
    backup.problem = problem
    return backup
  }
}
