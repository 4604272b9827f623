// What a total loss has to bring back, at any moment.

import Membership
import Projections
import Rules

extension VolumeWorld {
  /// Chooses backups as a restored cluster would now, and compares them with what `volume list` and
  /// `what-if` say.
  func requirePromisedData() {
    guard let list = kubernetes.cached.volumeList(in: cluster, at: wallTime) else {
      return fail("there is no list of volumes")
    }
    requireClaims(of: list)
    let setup = cluster.setup
    let optedOut = list.volumes.filter { $0.isOptedOut && bug != .optedOutHoldsBack }.map(\.volume)
    for rows in Array(kubernetes.pods).groups(of: list.volumes, by: \.claim) {
      let names = rows.map(\.volume)
      // A backup that a fault has taken is a broken promise of the target's.
      guard names.allSatisfy({ workload.struck[$0] ?? 0 < max(1, setup.savedRound(of: $0)) }) else {
        continue
      }
      var all: [String: [StoredBackup]] = [:]
      for name in names {
        let own = target[name, default: []].map(\.backup).filter { $0.belongs(to: cluster) }
        all[name] = own.newestFirst(at: wallTime)
      }
      let choice = BackupChoice.together(among: all, upTo: nil, optedOut: Set(optedOut))
      for row in rows where row.backup != nil { require(choice[row.volume], toMatch: row) }
    }
  }

  /// The cluster's backup has the claim of each listed backup, unless the list says otherwise.
  private func requireClaims(of list: VolumeList) {
    guard list.clusterStake == nil || bug == .clusterBackupIsTrusted else {
      counts["warned of the cluster's backup", default: 0] += 1
      return
    }
    for row in list.volumes
    where row.backup != nil && !workload.clusterBackup.volumes.contains(row.volume) {
      fail("the list has a backup of \(row.claim), and the cluster's backup lacks that claim")
    }
  }

  /// A restore brings exactly the listed backup. It may bring a newer one only if the log has not
  /// seen that one succeed, and never an older one.
  private func require(_ brought: StoredBackup?, toMatch row: VolumeList.Row) {
    let promised = cluster.setup.savedRound(of: row.volume)
    let round = target[row.volume]?.first { $0.backup.id == brought?.id }?.round ?? 0
    guard let brought, round == promised || round > promised && isUnrecorded(round, of: row.volume)
    else {
      return fail("the list has round \(promised) for \(row.claim), and a restore brings \(round)")
    }
    guard round == promised, !workload.disturbedRounds.contains(round) else {
      counts["brought no older backup", default: 0] += 1
      return
    }
    var actual = row
    actual.backup = VolumeList.Backup(at: brought.time, brought.kind, now: wallTime)
    actual.backup?.caveat = row.backup?.caveat
    actual.backup?.unchangedAgeSeconds = row.backup?.unchangedAgeSeconds
    let stakes = [row, actual].map { VolumeList([$0]).stake(on: row.node) }
    guard row.backup?.time == actual.backup?.time, stakes[0] == stakes[1] else {
      return fail("what-if says \(stakes[0] ?? "nothing"), and a restore brings \(brought.time)")
    }
    counts["brought the listed backup", default: 0] += 1
  }

  /// Returns whether a volume's backup in a round may be whole without the log's knowledge: its
  /// round is open, the list shows it as running or failed, or the volume has left the rounds.
  /// A round with two leaders may also end without the jobs that one of them began.
  private func isUnrecorded(_ round: UInt64, of volume: String) -> Bool {
    let unfinished = cluster.setup.lastRound?.unfinished[volume]?.round ?? 0
    return round == cluster.setup.volumes.openRound?.index
      || workload.disturbedRounds.contains(round)
      || round <= max(unfinished, workload.suspended[volume] ?? 0)
  }

  // MARK: What the log cannot follow

  /// Notes a change of the leader or of its clock.
  func disturbRounds() {
    let unfinished = cluster.setup.lastRound?.unfinished.values.map(\.round) ?? []
    workload.disturbedRounds.formUnion(unfinished)
    if let open = cluster.setup.volumes.openRound { workload.disturbedRounds.insert(open.index) }
  }

  /// Notes that a volume, and those of its last backup, get no backups during its transfer.
  func suspendBackups(for transfer: VolumeTransfer) {
    let saved = cluster.setup.volumes.saved
    workload.suspended[transfer.volume] = cluster.lastIndex
    for (name, data) in saved where data.value.time == saved[transfer.volume]?.value.time {
      workload.suspended[name] = cluster.lastIndex
    }
  }
}
