// What users do with their claims and their target over months.

import Membership
import Projections
import Raft
import Rules

/// An application whose claims change, and the truth about the target.
struct VolumeWorkload {
  /// Its volumes are those that its pod mounts now.
  let application = VolumeWorld.Application("blog", volumes: [])
  /// The present volume of each of its claims.
  var claims = ["cache": "", "data": "", "uploads": ""]
  var isScaledDown = false
  /// The seconds that have passed between the ticks.
  var skippedTime: Int64 = 0
  var volumeCount = 0

  /// The volumes of the trials that are under way, each with the volume whose backup it gets.
  var trials: [String: String] = [:]
  /// For each repository, the share with a damaged file on which all of its backups build.
  var rottenShares: [String: Int] = [:]
  /// The index at which a trial failed on that file.
  var failedTrials: [String: UInt64] = [:]
  /// The index up to which each repository may have lost backups through a fault.
  var struck: [String: UInt64] = [:]
  /// The index at which each volume last left the rounds, for a move or because its claim said so.
  /// The log does not follow the backups that had begun by then.
  var suspended: [String: UInt64] = [:]
  /// The rounds during which the leader or its clock changed. The log may misdate them.
  var disturbedRounds: Set<UInt64> = []
  /// The cluster's newest backup at the target, with the volumes whose claims it has.
  var clusterBackup: (round: UInt64, volumes: Set<String>) = (0, [])
}

extension VolumeWorld {
  private var workloadHome: VolumeMachine { machines[2] }

  /// Does one thing that a user does.
  func live() {
    guard let claim = dice.pick(workload.claims.keys.sorted()), let volume = workload.claims[claim]
    else {
      return
    }
    let action: String
    switch dice.below(20 as Int) {
    case 0...3:
      action = "opted out or in"
      workload.suspended[volume] = cluster.lastIndex
      kubernetes.toggleBackups(of: volume)
    case 4, 5:
      action = "joined or left"
      let mounted = Set(workload.application.volumes).symmetricDifference([volume])
      workload.application.volumes = mounted.sorted()
      endChangingPod()
    case 6:
      action = "made anew"
      workload.application.volumes.removeAll { $0 == volume }
      kubernetes.removeVolume(volume)
      makeVolume(for: claim)
      endChangingPod()
    case 7...9:
      action = "scaled"
      workload.isScaledDown = dice.chance(percent: 30)
      endChangingPod()
    case 10 where !hasDeaths, 11 where !hasDeaths:
      action = "waited for days"
      workload.skippedTime += 86_400 * Int64(dice.between(1, 20))
    case 12:
      action = "filled a disk"
      dice.pick(machines)?.fullUntil = now + Int64(dice.between(30, 300))
    case 13 where dice.chance(percent: 30):
      action = "moved the target"
      moveTarget()
    default: return beginTrial()
    }
    counts[action, default: 0] += 1
  }

  // MARK: Claims and their pod

  func makeVolume(for claim: String) {
    let volume = addVolume(of: claim)
    workload.claims[claim] = volume
    workload.application.volumes.append(volume)
  }

  private func addVolume(of claim: String?) -> String {
    workload.volumeCount += 1
    let volume = "pvc-a\(workload.volumeCount)"
    kubernetes.addVolume(volume, of: claim, on: workloadHome.name)
    workloadHome.directories[volume] = 0
    return volume
  }

  private var changingPod: Pod? { kubernetes.pods["shop/" + workload.application.name] }

  private func endChangingPod() {
    if let changingPod { kubernetes.remove(changingPod) }
  }

  func runChangingPod() {
    guard !workload.isScaledDown, !workload.application.volumes.isEmpty else { return }
    guard changingPod != nil else { return kubernetes.schedule(workload.application) }
    for volume in workload.application.volumes where workloadHome.offUntil == nil {
      workloadHome.directories[volume] = Int(now)
    }
  }

  // MARK: The target

  /// Names a new and empty one.
  func moveTarget() {
    let setting = Setting(SettingKey.backupTarget, "/target-\(cluster.lastIndex)")
    guard append(.rolloutBegun(RolloutPlan(changing: [setting]))),
      append(.rolloutAdvanced(RolloutPosition(after: cluster.lastIndex, stage: .finished)))
    else { return fail("the log refuses a new target") }
    target = [:]
    workload.clusterBackup = (0, [])
    workload.rottenShares = [:]
    workload.failedTrials = [:]
  }

  /// Restores a backup into a new claim.
  private func beginTrial() {
    guard let original = dice.pick(applications.flatMap(\.volumes)),
      let snapshot = target[original]?.last(where: { $0.round != nil })
    else { return }
    let volume = addVolume(of: nil)
    kubernetes.toggleBackups(of: volume)
    workload.trials[volume] = original
    var transfer = VolumeTransfer(
      volume: volume, claim: "shop/" + volume, from: workloadHome.name, to: workloadHome.id,
      origin: .backup(snapshot: snapshot.backup.id))
    transfer.group = TransferGroup(id: dice.next(), size: 1)
    transfer.original = bug == .trialNamesNoRepository ? nil : original
    append(.volume(.moving(transfer)))
  }

  func endTrial(with placement: VolumePlacement) {
    guard let original = workload.trials.removeValue(forKey: placement.volume) else { return }
    kubernetes.removeVolume(placement.volume)
    guard placement.problem.contains("restic"), workload.rottenShares[original] != nil else {
      return
    }
    workload.failedTrials[original] = workload.failedTrials[original] ?? cluster.lastIndex
    counts["a trial met damage", default: 0] += 1
  }

  /// Checks a repository during a backup. No backup may build on damage that a trial has met.
  func readShares(of name: String, in round: UInt64, _ context: BackupJobContext) {
    guard let share = workload.rottenShares[name] else { return }
    guard context.dueShares(of: name).contains(share) else {
      if let trial = workload.failedTrials[name], trial < round {
        fail("a trial of \(name) has failed, and a later backup builds on the same damage")
      }
      return
    }
    for place in target[name, default: []].indices { target[name]?[place].isIntact = false }
    workload.struck[name] = cluster.lastIndex
    workload.rottenShares[name] = nil
    workload.failedTrials[name] = nil
  }
}
