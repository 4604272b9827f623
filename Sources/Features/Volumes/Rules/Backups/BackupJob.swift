import Basics
import Membership
import Projections

/// The backup of one group of volumes, or that of the cluster, as the leader follows it.
struct BackupJob {
  /// Has a command for `sh -c` that writes a dump into the pod's volume.
  static let dumpAnnotation = "muster/backup-command"

  let member: Member
  /// None for the cluster.
  let volumes: [VolumeToSave]
  let round: UInt64
  let since: Timestamp
  /// When this leader first asked for it, and when it got the result.
  var started: Instant?
  var ended: Instant?
  var result: VolumeJobResult?

  var names: [String] { Self.names(of: volumes) }
  var isRunning: Bool { started != nil && result == nil }

  static func names(of volumes: [VolumeToSave]) -> [String] {
    volumes.isEmpty ? [SavedData.cluster] : volumes.map(\.name)
  }

  /// Returns a member's volumes, in the groups that are saved as of one moment.
  static func groups(
    of claims: [PersistentVolumeClaim], with pods: ObjectList<Pod>, _ setup: KubernetesSetup
  ) -> [[VolumeToSave]] {
    let pods = pods.filter { !$0.hasFinished }
    let dumping = pods.filter {
      $0.metadata.annotations[dumpAnnotation] != nil && $0.status.phase == "Running"
    }
    return groups(of: claims, pods, setup).map { group in
      group.map { volume(of: $0, among: dumping) }
    }
  }

  /// Claims without any pod keep the group of their last backup. The files of a database that is
  /// scaled to zero still have to fit its log.
  static func groups(
    of claims: [PersistentVolumeClaim], _ pods: [Pod], _ setup: KubernetesSetup
  ) -> [[PersistentVolumeClaim]] {
    let used = Set(pods.flatMap(\.claims))
    var groups: [[PersistentVolumeClaim]] = []
    var places: [Timestamp: Int] = [:]
    for group in pods.groups(of: claims, by: \.fullName) {
      let last = setup.volumes.saved[group[0].spec.volumeName ?? ""]?.value
      guard !used.contains(group[0].fullName), let moment = last?.time else {
        groups.append(group)
        continue
      }
      if let place = places[moment] {
        groups[place] += group
      } else {
        places[moment] = groups.count
        groups.append(group)
      }
    }
    return groups
  }

  private static func volume(of claim: PersistentVolumeClaim, among dumping: [Pod]) -> VolumeToSave
  {
    var volume = VolumeToSave(name: claim.spec.volumeName ?? "", claim: claim.fullName)
    volume.mayPause = claim.mayPause
    if let pod = dumping.first(where: { $0.uses(claim.fullName) }),
      let container = pod.container(mounting: claim.metadata.name),
      let command = pod.metadata.annotations[dumpAnnotation]
    {
      volume.dump = .init(pod: pod.fullName, container: container, command: command)
    }
    return volume
  }

  /// Has its node do it, and notes the result once there is one.
  mutating func ask(_ pass: inout ControllerPass) {
    started = started ?? pass.now
    result = answer(&pass)
    if result != nil { ended = pass.now }
  }

  private func answer(_ pass: inout ControllerPass) -> VolumeJobResult? {
    if pass.cluster.setup.isDown(member) {
      return VolumeJobResult(problem: UnfinishedBackup.nodeWasDown)
    }
    guard member.hasVolumeJobs else {
      return VolumeJobResult(problem: "muster does not run on \(member.name)")
    }
    let job: VolumeJob =
      volumes.isEmpty ? .saveCluster(round: round) : .saveVolumes(round: round, volumes)
    let subject = volumes.first?.claim ?? "the cluster"
    let reply = pass.ask(
      "save \(subject) in round \(round)", VolumeErrand.volumeJob(job, on: member.id))
    if case .jobEnded(let result) = reply?.result { return result }
    return reply?.failure.map { VolumeJobResult(problem: "\($0)") }
  }

  /// Adds what has become of it to the outcome of a round.
  func report(to outcome: inout RoundOutcome, _ dueBackups: DueBackups) {
    for name in names {
      // A node speaks only for the volumes of its job.
      let saved = result?.saved.first { $0.name == name }
      if let saved, !dueBackups.gone.contains(name) {
        let data = recordable(saved, dueBackups)
        outcome.saved += isPartial ? findings(of: data, dueBackups) : [data]
      }
      // A claim that was deleted meanwhile needs no backup.
      guard volumes.isEmpty || dueBackups.volumes[name] != nil else { continue }
      var backup = dueBackups.unfinished[name] ?? UnfinishedBackup(round: round, since: since)
      backup.round = round
      backup.isRunning = result == nil
      backup.since = result == nil ? since : dueBackups.now
      if let result {
        backup.problem = VolumeEvent.recordable(result.problem ?? "\(member.name) has left it out")
        backup.failures &+= 1
      }
      let isDone = saved != nil && !isPartial && result?.problem == nil
      outcome.unfinished[name] = isDone ? nil : backup
    }
  }

  /// Whether a volume of the group is not saved. A restore then passes over the others' backups, so
  /// the log does not count them.
  private var isPartial: Bool { !Set(names).isSubset(of: result?.saved.map(\.name) ?? []) }

  /// Returns the log's earlier backup with what the check of a later one has found; nothing if that
  /// is no news. Without the day of that check, each attempt would read more of the target.
  private func findings(of data: SavedData, _ dueBackups: DueBackups) -> [SavedData] {
    guard var earlier = dueBackups.setup.newestBackup(of: data.name) else { return [] }
    let isCheckOld = earlier.checked.map { dueBackups.age(of: $0) >= .seconds(86_400) } == true
    guard isCheckOld || !data.loss.isEmpty && data.lossTime != earlier.lossTime else { return [] }
    earlier.checked = data.checked
    earlier.loss = data.loss
    earlier.lossTime = data.lossTime
    return [earlier]
  }

  private func recordable(_ reported: SavedData, _ dueBackups: DueBackups) -> SavedData {
    var data = reported
    let earliest = Timestamp(milliseconds: 0)
    data.time = min(max(data.time, earliest), dueBackups.now)
    data.checked =
      data.checked.map { min(max($0, earliest), dueBackups.now) }
      ?? dueBackups.setup.newestBackup(of: data.name)?.checked
    data.reason = VolumeEvent.recordable(data.reason)
    data.claim = volumes.first { $0.name == data.name }?.claim ?? ""
    data.round = round
    data.isClaimSaved =
      dueBackups.schedule.asked[data.name] != nil && dueBackups.setup.isClaimSaved(of: data.name)
    if data.loss.isEmpty {
      let earlier = dueBackups.recentLoss(of: data.name)
      data.loss = earlier?.loss ?? ""
      data.lossTime = earlier?.lossTime
    } else {
      data.loss = VolumeEvent.recordable(data.loss)
      data.lossTime = dueBackups.now
    }
    return data
  }
}
