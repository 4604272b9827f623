import KubernetesObjects
import Membership
import Projections

/// Begins the rounds of backups, has the nodes do their parts, and records the outcome.
struct BackupController: Controller {
  /// Has a command for `sh -c` that writes a dump into the pod's volume.
  static let dumpAnnotation = "muster/backup-command"
  private static let downProblem = "it was down"
  /// The seconds after which a node tries again.
  private static let retryPause: Int64 = 120
  /// The same for a lasting fault of a node. Each try pauses all its pods that have volumes.
  private static let longRetryPause: Int64 = 1800
  /// The wall clock may be set at any time.
  private static let lookInterval = Duration.seconds(10)

  let name = "backups"

  /// The claims whose volumes get backups, by the names of their nodes.
  private typealias Duties = [String: [PersistentVolumeClaim]]

  func plan(_ pass: inout ControllerPass) {
    let setup = pass.cluster.setup
    let now = pass.situation.wallTime
    if let round = setup.volumes.openRound, round.index < setup.backupTargetIndex {
      // What it has saved is at another target.
      return record(RoundOutcome(after: round.index, time: now), &pass)
    }
    guard setup[\.backupTarget] != nil, let volumes = pass.list(PersistentVolume.allManaged),
      let claims = pass.list(PersistentVolumeClaim.all)
    else { return }
    pass.wake(at: pass.now + Self.lookInterval)
    let duties = duties(volumes, claims, in: pass.cluster)
    let problems = problems(in: setup, duties)
    let overdue = overdue(duties, in: setup, at: now)
    warn(of: problems, overdue: overdue.values.flatMap(\.self).sorted(), &pass)

    guard pass.situation.isLeading else { return }
    if let round = setup.volumes.openRound {
      let gone = setup.volumes.saved.keys.filter { $0 != SavedData.cluster && volumes[$0] == nil }
      carryOut(round, duties, gone: gone.sorted(), &pass)
    } else if let start = start(problems: problems, overdue: Array(overdue.keys), pass) {
      pass.change("begin a backup", .record(.volume(.backupBegun(start))))
    }
  }

  private func duties(
    _ volumes: ObjectList<PersistentVolume>, _ claims: ObjectList<PersistentVolumeClaim>,
    in cluster: Cluster
  ) -> Duties {
    var duties = Duties()
    for volume in volumes where !volume.isLost {
      guard cluster.setup.volumes.transfers[volume.fullName] == nil,
        let member = Member.named(volume.node(in: cluster), in: cluster),
        let claim = claims[volume.claim], claim.spec.volumeName == volume.fullName,
        !claim.isOptedOut
      else { continue }
      duties[member.name, default: []].append(claim)
    }
    return duties
  }

  // MARK: What is wrong

  /// Returns the problems of the last round that still matter.
  private func problems(in setup: KubernetesSetup, _ duties: Duties) -> [String: String] {
    guard let outcome = setup.volumes.lastOutcome, outcome.index > setup.backupTargetIndex else {
      return [:]
    }
    return outcome.value.problems.filter {
      $0.key == RoundOutcome.ofCluster || duties[$0.key] != nil
    }
  }

  /// Returns whether the last round was a retry in which the target worked. Then a problem that
  /// remains is a lasting fault of its node, such as a bad disk.
  private func isLasting(_ problems: [String: String], in state: VolumeState) -> Bool {
    state.lastStart?.value.retried != nil && !problems.isEmpty
      && problems[RoundOutcome.ofCluster] == nil
  }

  /// Returns what lacks a recent backup, by the keys of problems.
  private func overdue(_ duties: Duties, in setup: KubernetesSetup, at now: Timestamp)
    -> [String: [String]]
  {
    let oldest = now.adding(seconds: -max(600, 2 * setup[\.backupInterval]))
    func isOverdue(_ name: String) -> Bool {
      // What has no backup yet gets one in the next round, unless the present one does not end.
      let since = setup.newestBackup(of: name)?.time ?? setup.volumes.openRound?.value.regular
      return since.map { $0 < oldest } ?? false
    }
    var overdue = duties.mapValues {
      $0.filter { isOverdue($0.spec.volumeName ?? "") }.map(\.fullName)
    }
    if isOverdue(SavedData.cluster) { overdue[RoundOutcome.ofCluster] = ["the cluster"] }
    return overdue.filter { !$0.value.isEmpty }
  }

  private func warn(of problems: [String: String], overdue: [String], _ pass: inout ControllerPass)
  {
    let isRunning = pass.cluster.setup.volumes.openRound != nil
    let fix =
      !isRunning && isLasting(problems, in: pass.cluster.setup.volumes)
      ? "remove that cause, and wait half an hour or run: muster backup"
      : "remove that cause; muster tries again by itself"
    // A target that is away gives all nodes the same problem.
    let byText = Dictionary(grouping: problems.keys.sorted()) { problems[$0] ?? "" }
    for (problem, nodes) in byText.sorted(by: { $0.key < $1.key }) {
      let parts = nodes.map(RoundOutcome.part)
      pass.alerts.append(
        Alert(
          "backup", text: "the backup of \(shortList(parts)) failed: \(problem)",
          fix: fix))
    }
    guard !overdue.isEmpty, problems.isEmpty else { return }
    pass.alerts.append(
      Alert(
        "backup-age", text: "the backup of \(shortList(overdue)) is overdue",
        fix: isRunning
          ? "wait for the one that is under way; if the target is too slow, raise backup.every"
          : "muster backup"))
  }

  // MARK: A round

  /// Returns the round that is due; nil if none is.
  private func start(problems: [String: String], overdue: [String], _ pass: ControllerPass)
    -> RoundStart?
  {
    let cluster = pass.cluster
    let state = cluster.setup.volumes
    let now = pass.situation.wallTime
    let interval = cluster.setup[\.backupInterval]
    let changes = cluster.setup.openRollout?.plan.changes ?? []
    guard !changes.contains(where: { $0.key == SettingKey.backupTarget }) else { return nil }
    guard let last = state.lastStart, last.index > cluster.setup.backupTargetIndex,
      let outcome = state.lastOutcome?.value,
      // The clocks of leaders differ a little, and one may have been set back by a lot.
      abs(now.milliseconds - last.value.regular.milliseconds) < interval * 1000
    else { return RoundStart(after: state.roundIndex, regular: now) }

    let behind = Set(problems.keys).union(overdue)
    let pause = isLasting(problems, in: state) ? Self.longRetryPause : Self.retryPause
    let hasWaited = outcome.time.adding(seconds: pause) <= now
    let isDue = behind.contains { name in
      let isDown = Member.named(name, in: cluster).map(cluster.setup.isDown) == true
      return !isDown && (hasWaited || problems[name] == Self.downProblem)
    }
    guard isDue else { return nil }
    let nodes = behind.subtracting([RoundOutcome.ofCluster]).sorted()
    return RoundStart(after: state.roundIndex, regular: last.value.regular, retried: nodes)
  }

  private func carryOut(
    _ round: KubernetesSetup.Dated<RoundStart>, _ duties: Duties, gone: [String],
    _ pass: inout ControllerPass
  ) {
    let cluster = pass.cluster
    var results: [String: VolumeJobResult?] = [:]
    for (node, claims) in duties.sorted(by: { $0.key < $1.key })
    where round.value.retried?.contains(node) != false {
      guard let member = Member.named(node, in: cluster),
        let volumes = volumes(of: claims, on: node, &pass)
      else { return }
      let job = VolumeJob.saveVolumes(round: round.index, volumes)
      var result = result(of: job, "save the volumes on \(node)", on: member, &pass)
      // A node speaks only for its own volumes.
      result?.saved.removeAll { data in !volumes.contains { $0.name == data.name } }
      results.updateValue(result, forKey: node)
    }
    guard !results.values.contains(nil) else { return }

    // An arbiter has neither the programs nor the images.
    let servers = cluster.controlPlane.filter { !$0.record.isArbiter && !cluster.setup.isDown($0) }
    guard let server = servers.first(where: { $0.id == cluster.leader }) ?? servers.first,
      let own = result(of: .saveCluster(round: round.index), "save the cluster", on: server, &pass)
    else { return }
    results[RoundOutcome.ofCluster] = own

    var outcome = RoundOutcome(after: round.index, time: pass.situation.wallTime)
    outcome.gone = gone
    for case (let node, let result?) in results.sorted(by: { $0.key < $1.key }) {
      outcome.saved += result.saved.map {
        SavedData(
          $0.name, at: min($0.time, outcome.time), $0.kind,
          reason: VolumeEvent.recordable($0.reason))
      }
      outcome.problems[node] = result.problem.map(VolumeEvent.recordable)
    }
    record(outcome, &pass)
  }

  /// Returns nil while the pods of the node are not known.
  private func volumes(
    of claims: [PersistentVolumeClaim], on node: String, _ pass: inout ControllerPass
  ) -> [VolumeToSave]? {
    guard let pods = pass.list(Pod.on(node: node)) else { return nil }
    let dumping = pods.filter {
      $0.metadata.annotations[Self.dumpAnnotation] != nil && $0.status.phase == "Running"
    }
    return claims.map { claim in
      var volume = VolumeToSave(name: claim.spec.volumeName ?? "", claim: claim.fullName)
      volume.mayPause = claim.mayPause
      if let pod = dumping.first(where: { $0.uses(claim.fullName) }),
        let container = pod.container(mounting: claim.metadata.name),
        let command = pod.metadata.annotations[Self.dumpAnnotation]
      {
        volume.dump = .init(pod: pod.fullName, container: container, command: command)
      }
      return volume
    }
  }

  /// Returns nil while the job runs.
  private func result(
    of job: VolumeJob, _ action: String, on member: Member, _ pass: inout ControllerPass
  ) -> VolumeJobResult? {
    if pass.cluster.setup.isDown(member) { return VolumeJobResult(problem: Self.downProblem) }
    guard member.hasVolumeJobs else { return VolumeJobResult(problem: "it needs muster 0.4.0") }
    let reply = pass.ask(action, .volumeJob(job, on: member.id))
    if case .jobEnded(let result) = reply?.result { return result }
    return reply?.failure.map { VolumeJobResult(problem: "\($0)") }
  }

  private func record(_ outcome: RoundOutcome, _ pass: inout ControllerPass) {
    pass.change("record the backup", .record(.volume(.backupEnded(outcome))))
  }
}
