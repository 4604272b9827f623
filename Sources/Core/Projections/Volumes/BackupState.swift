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
    guard let saved = volumes.saved[name] else { return 0 }
    // With release 0.4.0, that is the round which has recorded it.
    return saved.value.round == 0 ? saved.index : saved.value.round
  }

  /// Whether a volume has a newer backup than the cluster. The cluster's backup may then lack that
  /// volume's claim.
  package var isClusterBackupBehind: Bool {
    let backups = volumes.saved.keys.compactMap(newestBackup)
    guard let own = newestBackup(of: SavedData.cluster) else { return !backups.isEmpty }
    let round = savedRound(of: SavedData.cluster)
    return backups.contains { (savedRound(of: $0.name), $0.time) > (round, own.time) }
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
