import Basics
import Membership
import Projections

/// What gets backups, and when each is due. The names are those of `SavedData`.
struct DueBackups {
  /// A volume that can be saved now.
  struct Volume {
    let claim: PersistentVolumeClaim
    let member: Member
  }

  /// The pause after which a backup is tried again.
  private static let retryPause = Duration.seconds(120)
  /// The pause after a lasting fault. Each try pauses the volume's pods.
  private static let longRetryPause = Duration.seconds(1800)

  let setup: KubernetesSetup
  let schedule: VolumeSchedule
  let now: Timestamp
  private(set) var volumes: [String: Volume] = [:]
  private(set) var unfinished: [String: UnfinishedBackup] = [:]
  /// The volumes that have a backup, and are deleted.
  let gone: [String]
  let failedReads: [String: KubernetesSetup.Indexed<String>]

  init(
    _ all: ObjectList<PersistentVolume>, _ claims: ObjectList<PersistentVolumeClaim>,
    _ notes: BackupNotes, in cluster: Cluster, at now: Timestamp
  ) {
    let state = cluster.setup.volumes
    setup = cluster.setup
    schedule = VolumeSchedule(for: claims, notes, cluster.setup)
    self.now = now
    failedReads = setup.failedReads
    gone = state.saved.keys.filter {
      $0 != SavedData.cluster && all[$0] == nil && state.transfers[$0] == nil
    }.sorted()
    // A volume waits for those of its last backup, or the next one would not fit theirs.
    let moving = Set(state.transfers.keys.compactMap { state.saved[$0]?.value.time })
    for volume in all.unsorted where !volume.isLost && state.transfers[volume.fullName] == nil {
      if let last = state.saved[volume.fullName]?.value, moving.contains(last.time) { continue }
      guard let member = Member.named(volume.node(in: cluster), in: cluster),
        let claim = claims[volume.claim], claim.spec.volumeName == volume.fullName,
        !claim.isOptedOut,
        // A restored cluster first has to find out whether the machine has the directory.
        setup.ancestors.isEmpty || volume.isLookedFor(in: cluster)
      else { continue }
      volumes[volume.fullName] = Volume(claim: claim, member: member)
    }
    for name in names { unfinished[name] = setup.lastRound?.unfinished(name, on: node(of: name)) }
  }

  var names: [String] { volumes.keys.sorted() + [SavedData.cluster] }

  /// Returns the key in `RoundOutcome.problems`.
  func node(of name: String) -> String { volumes[name]?.member.name ?? RoundOutcome.ofCluster }

  func title(of name: String) -> String { volumes[name]?.claim.fullName ?? "the cluster" }

  /// Returns whether a volume's own backup can check its repository. Otherwise the cluster's does.
  func canCheck(_ name: String) -> Bool { volumes[name].map { !setup.isDown($0.member) } ?? false }

  /// Returns the whole seconds between a time and now, in either direction.
  /// The clocks of leaders differ a little, and one may have been set back by a lot.
  func age(of time: Timestamp) -> Duration { .seconds(abs((now - time).wholeSeconds)) }

  /// When the last round for all began; nil if the next one is due.
  var regularTime: Timestamp? {
    guard let last = setup.volumes.lastStart, last.index > setup.lastForeignRound,
      age(of: last.value.regular) < setup[\.backupInterval]
    else { return nil }
    return last.value.regular
  }

  /// Returns whether a backup keeps failing. A target that is away gets more tries than a bad disk.
  /// A claim that has asked for shorter pauses between its backups never gets the long one.
  func hasLastingFault(_ name: String) -> Bool {
    guard let backup = unfinished[name],
      schedule.asked[name] ?? Self.longRetryPause >= Self.longRetryPause
    else { return false }
    let doesTargetWork =
      unfinished[SavedData.cluster] == nil || setup.savedRound(of: name) == backup.round
    return backup.failures > (doesTargetWork ? 1 : 5)
  }

  /// Returns whether a backup is due before the next round for all.
  func isBehind(_ name: String) -> Bool {
    if let member = volumes[name]?.member, setup.isDown(member) { return false }
    if let backup = unfinished[name] {
      let pause = hasLastingFault(name) ? Self.longRetryPause : Self.retryPause
      // Its job may have run on the node that the volume has left.
      let hasMoved = setup.volumes.placements[name]?.index ?? 0 > backup.round
      let hasWaited = backup.wasNodeDown || hasMoved || age(of: backup.since) >= pause
      return !backup.isRunning && hasWaited
    }
    if failedReads[name] != nil { return true }
    // Otherwise the next restore would bring back the data that this one has replaced. A trial's
    // claim has no backup to supersede.
    if setup.isReplacedSinceBackup(name), setup.hasBackup(of: name, claim: title(of: name)) {
      return true
    }
    guard let saved = setup.newestBackup(of: name) else { return false }
    let round = setup.savedRound(of: name)
    if round <= setup.lastForeignRound { return true }
    if name == SavedData.cluster {
      let awaitsCheck = setup.newFailedReads.contains { !canCheck($0) }
      if awaitsCheck || setup.isClusterBackupBehind || hasVolumeMoved(after: round) { return true }
    }
    // It was slow, or on its way, when the others had their turn.
    return age(of: saved.time) >= setup[\.backupInterval] + Self.retryPause
      && age(of: setup.lastRound?.time ?? now) >= Self.retryPause
  }

  /// The volumes whose own interval is over, and whose last backup has ended.
  var dueByOwnInterval: [String] {
    schedule.asked.keys.sorted().filter { name in
      guard let volume = volumes[name], !setup.isDown(volume.member),
        unfinished[name]?.isRunning != true
      else { return false }
      return schedule.savedTime(of: name).map { age(of: $0) >= schedule.interval(of: name) } ?? true
    }
  }

  /// Returns the round in which some volumes were saved as of one moment; nil if they were not,
  /// or if a later backup has failed.
  func commonRound(of names: [String]) -> UInt64? {
    let backups = names.compactMap(setup.newestBackup).filter { $0.kind == .consistent }
    guard backups.count == names.count, Set(backups.map(\.time)).count == 1,
      !names.contains(where: { setup.isReplacedSinceBackup($0) || unfinished[$0] != nil })
    else { return nil }
    let round = setup.savedRound(of: names[0])
    return round > setup.lastForeignRound ? round : nil
  }

  /// A cluster that is restored from before a move would look for the volume on its old node.
  private func hasVolumeMoved(after index: UInt64) -> Bool {
    setup.volumes.placements.values.contains {
      $0.index > index && $0.value.problem.isEmpty && !$0.value.formerNodes.isEmpty
    }
  }
}

extension UnfinishedBackup {
  /// The problem that the log stores for a backup whose node was down. Its spelling is frozen.
  static let nodeWasDown = "its node was down"

  fileprivate var wasNodeDown: Bool { problem == Self.nodeWasDown }
}
