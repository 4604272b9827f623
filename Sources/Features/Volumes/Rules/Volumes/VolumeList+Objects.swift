// Accounts for every bound claim.

package import Basics
package import Membership
package import Projections

extension CachedObjects {
  /// Returns the volumes with their newest backups; nil if they are not known.
  package func volumeList(in cluster: Cluster, at now: Timestamp) -> VolumeList? {
    guard let own = cluster.setup.hasHadAddOns ? self[PersistentVolume.allManaged] : ObjectList()
    else { return nil }
    let others = self[PersistentVolume.all]?.filter { !$0.metadata.isManaged } ?? []
    var list = VolumeList(
      Array(own) + others, claims: self[PersistentVolumeClaim.all] ?? .init(),
      nodes: Array(self[Node.all] ?? .init()), cluster, at: now)
    list.addAnnotations(from: self, in: cluster, at: now)
    return list
  }
}

extension VolumeList {
  /// - Parameter all: also the volumes that muster has not made.
  package init(
    _ all: [PersistentVolume], claims: ObjectList<PersistentVolumeClaim>, nodes: [Node],
    _ cluster: Cluster, at now: Timestamp
  ) {
    self.init(
      all.filter(\.metadata.isManaged).map {
        Row($0, claim: claims[$0.claim], in: cluster, at: now)
      })
    let failedReads = cluster.setup.failedReads
    for place in volumes.indices where failedReads[volumes[place].volume] != nil {
      volumes[place].backup?.caveat = "a restore could not read its backups"
    }
    for row in volumes where row.state != .released && cluster.setup[\.backupTarget] != nil {
      if let reason = row.whyUnsaved(in: cluster) {
        notSaved.append(Unsaved(row.claim, because: reason))
      }
    }
    for volume in all where !volume.metadata.isManaged && volume.status.phase == "Bound" {
      var entry = Unsaved(volume.claim, because: "muster did not make its volume")
      entry.isForeign = true
      let homes = nodes.filter(volume.isAvailable)
      if homes.count == 1, !volume.spec.nodeLabels.isEmpty { entry.node = homes[0].fullName }
      notSaved.append(entry)
    }
    notSaved.sort { $0.claim < $1.claim }
    clusterStake = Self.clusterStake(in: cluster.setup, at: now)
  }

  /// Adds what the annotations of claims mean for their backups and restores.
  package mutating func addAnnotations(
    from objects: CachedObjects, in cluster: Cluster, at now: Timestamp
  ) {
    guard let claims = objects[PersistentVolumeClaim.all] else { return }
    let notes = BackupNotes(in: objects[BackupNotes.query])
    let schedule = VolumeSchedule(for: claims, notes, cluster.setup)
    var restores: [String: Restore] = [:]
    for restore in objects.automaticRestores(in: cluster, at: now) {
      for volume in restore.volumes {
        restores[volume.fullName] = Restore(
          after: restore.delay, obstacle: restore.obstacle?.reason)
      }
    }
    for (place, row) in volumes.enumerated() {
      volumes[place].restore = restores[row.volume]
      volumes[place].interval = schedule.asked[row.volume].map { Interval($0) }
      let unchanged = notes.unchangedTime(of: row.volume, in: cluster.setup)
      volumes[place].backup?.unchangedAgeSeconds = unchanged.map {
        (now - $0).magnitude.wholeSeconds
      }
    }
  }

  /// A restore takes the claims from the cluster's backup, and only their data from the others.
  private static func clusterStake(in setup: KubernetesSetup, at now: Timestamp) -> String? {
    guard setup.isClusterBackupBehind else { return nil }
    guard let saved = setup.newestBackup(of: SavedData.cluster) else {
      return "losing all nodes loses all PVCs, since the cluster has no backup at the target"
    }
    let span = Backup(at: saved.time, saved.kind, now: now).span
    return
      "losing all nodes loses the PVCs that were made in the last \(span), since the cluster's "
      + "backup is that old"
  }
}

extension VolumeList.Row {
  fileprivate init(
    _ volume: PersistentVolume, claim: PersistentVolumeClaim?, in cluster: Cluster,
    at now: Timestamp
  ) {
    self.init(
      claim: volume.claim, volume: volume.fullName, node: volume.node(in: cluster), state: .ready)
    if volume.isLost || Member.named(node, in: cluster) == nil { state = .lost }
    if volume.isReleased { state = .released }
    if cluster.setup.volumes.transfers[volume.fullName] != nil { state = .moving }
    isOptedOut = claim?.isOptedOut == true
    guard let saved = cluster.setup.newestBackup(of: volume.fullName) else { return }
    backup = VolumeList.Backup(at: saved.time, saved.kind, now: now)
    checkedAgeSeconds = saved.checked.map { max(0, now.milliseconds - $0.milliseconds) / 1000 }
    sharesDisk = saved.sharesDisk
  }

  fileprivate func whyUnsaved(in cluster: Cluster) -> String? {
    let setup = cluster.setup
    if isOptedOut { return "its PVC says muster/backup: off" }
    if !setup.takesBackups { return "this cluster is a rehearsal" }
    if state != .ready { return "it is \(state.rawValue)" }
    guard let last = setup.lastRound?.unfinished(volume, on: node) else {
      guard backup == nil else { return nil }
      let isDown = Member.named(node, in: cluster).map(setup.isDown) == true
      return isDown ? "its node is down" : "it gets its first backup in the next round"
    }
    // Only its dump or its thinning has failed.
    if setup.savedRound(of: volume) == last.round { return nil }
    return last.problem.isEmpty ? "its backup has run since \(last.since.rfc3339)" : last.problem
  }
}
