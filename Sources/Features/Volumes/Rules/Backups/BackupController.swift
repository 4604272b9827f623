import Basics
import Membership
import Projections

/// Begins the rounds of backups, gives the nodes their jobs, and records the outcome.
struct BackupController: Controller {
  /// The wall clock may be set at any time.
  private static let lookInterval = Duration.seconds(10)
  /// After this time, a job lets the next one of its node begin. It doubles with each job that runs
  /// there, so a small machine never has many at once.
  private static let turn = Duration.seconds(15)
  /// How long the end of a backup with an interval of its own waits for the others of its round.
  private static let frequentWait = Duration.seconds(5)
  /// The bytes that the texts of one outcome may take.
  private static let textLimit = 64 << 10

  let name = "backups"
  /// The jobs whose end the log lacks. A new leader makes them anew, and the nodes recognize them.
  private var jobs: [BackupJob] = []
  /// The last round whose jobs are made.
  private var plannedRound: UInt64 = 0
  private var frequent = FrequentBackups()

  mutating func plan(_ pass: inout ControllerPass) {
    let setup = pass.cluster.setup
    let now = pass.situation.wallTime
    if !pass.situation.isLeading { self = BackupController() }
    // `status` and `what-if` read from the cache which claims get no backups.
    _ = pass.listIfKnown(PersistentVolume.all)
    AnnotationCheck().plan(&pass)
    if let round = setup.volumes.openRound, round.index <= setup.lastForeignRound {
      return record(RoundOutcome(after: round.index, time: now), &pass)
    }
    guard setup.takesBackups, let volumes = pass.list(PersistentVolume.allManaged),
      let claims = pass.list(PersistentVolumeClaim.all)
    else { return }
    pass.wake(at: pass.now + Self.lookInterval)
    guard let leases = pass.list(BackupNotes.query) else { return }
    let dueBackups = DueBackups(volumes, claims, BackupNotes(in: leases), in: pass.cluster, at: now)
    pass.alerts += dueBackups.alerts
    guard pass.situation.isLeading, updateJobs(dueBackups, &pass) else { return }
    runVolumeJobs(dueBackups, &pass)
    planFrequentBackups(dueBackups, &pass)
    let round = setup.volumes.openRound?.index
    let mayWait = !holdsUpFrequentBackup(dueBackups, &pass)
    let waits =
      mayWait && isWaiting(for: jobs.filter { $0.round == round && !$0.volumes.isEmpty }, &pass)
    for place in jobs.indices where jobs[place].volumes.isEmpty && jobs[place].result == nil {
      if !waits || jobs[place].isRunning { jobs[place].ask(&pass) }
    }
    guard let round else { return beginRoundIfDue(dueBackups, &pass) }
    let ofCluster = jobs.filter { $0.round == round && $0.volumes.isEmpty }
    guard !waits, !mayWait || !isWaiting(for: ofCluster, &pass) else { return }
    record(outcome(of: round, dueBackups), &pass)
  }

  // MARK: Jobs

  /// Forgets the jobs whose end is recorded, and makes those that are missing.
  /// - Returns: false while the pods are not known.
  private mutating func updateJobs(_ dueBackups: DueBackups, _ pass: inout ControllerPass) -> Bool {
    let open = dueBackups.setup.volumes.openRound
    let running = dueBackups.unfinished.filter(\.value.isRunning)
    jobs.removeAll { job in
      job.round != open?.index && !job.names.contains { running[$0]?.round == job.round }
    }
    let busy = Set(jobs.flatMap(\.names))
    var wanted = running
    if let open, open.index != plannedRound {
      for name in dueBackups.names where running[name] == nil {
        guard open.value.retried == nil || isWanted(name, dueBackups) else { continue }
        wanted[name] = UnfinishedBackup(round: open.index, since: dueBackups.now)
      }
    }
    wanted = wanted.filter { !busy.contains($0.key) }
    guard let groups = groups(with: Array(wanted.keys), dueBackups, &pass) else { return false }
    for (member, volumes) in groups {
      let names = BackupJob.names(of: volumes)
      guard busy.isDisjoint(with: names),
        let first = names.compactMap({ wanted[$0] }).min(by: { $0.round < $1.round })
      else { continue }
      jobs.append(
        BackupJob(member: member, volumes: volumes, round: first.round, since: first.since))
    }
    plannedRound = open?.index ?? 0
    return true
  }

  /// Returns whether something is saved in a round that is not for all.
  private func isWanted(_ name: String, _ dueBackups: DueBackups) -> Bool {
    frequent.changed.contains(name) || dueBackups.isBehind(name)
  }

  private mutating func planFrequentBackups(_ dueBackups: DueBackups, _ pass: inout ControllerPass)
  {
    let schedule = dueBackups.schedule
    for name in schedule.asked.keys {
      guard let saved = schedule.savedTime(of: name) else { continue }
      let left = saved + schedule.interval(of: name) - dueBackups.now
      if left > .zero { pass.wake(at: pass.now + left) }
    }
    let due = dueBackups.dueByOwnInterval
    let busy = Set(jobs.flatMap(\.names))
    let all = due.isEmpty ? [] : groups(with: due, dueBackups, &pass) ?? []
    let dueGroups = all.map { (member: $0, names: $1.map(\.name)) }.filter {
      busy.isDisjoint(with: $0.names) && $0.names.contains(where: due.contains)
    }
    frequent.plan(dueGroups, dueBackups, &pass)
  }

  /// Returns the groups of the nodes that have some volumes, and an empty one for the cluster.
  private func groups(with names: [String], _ dueBackups: DueBackups, _ pass: inout ControllerPass)
    -> [(Member, [VolumeToSave])]?
  {
    let cluster = pass.cluster
    let nodes = Set(names.map(dueBackups.node))
    let byNode = Dictionary(
      grouping: dueBackups.names.compactMap { dueBackups.volumes[$0] }, by: \.member.name)
    var groups: [(Member, [VolumeToSave])] = []
    for (node, own) in byNode.sorted(by: { $0.key < $1.key }) where nodes.contains(node) {
      guard let pods = pass.list(Pod.on(node: node)) else { return nil }
      let member = own[0].member
      let found = BackupJob.groups(of: own.map(\.claim), with: pods, dueBackups.setup)
      groups += found.map { (member, $0) }
    }
    // An arbiter has neither the programs nor the images.
    let servers = cluster.controlPlane.filter { !$0.record.isArbiter && !cluster.setup.isDown($0) }
    guard let server = servers.first(where: { $0.id == cluster.leader }) ?? servers.first
    else { return nil }
    return groups + [(server, [])]
  }

  /// The jobs of a node take turns.
  private mutating func runVolumeJobs(_ dueBackups: DueBackups, _ pass: inout ControllerPass) {
    var starts: [NodeID: [Instant]] = [:]
    for place in jobs.indices where !jobs[place].volumes.isEmpty && jobs[place].result == nil {
      let node = jobs[place].member.id
      if jobs[place].started == nil, let others = starts[node], let last = others.max(),
        !pass.hasPassed(last + Self.turn * (1 << min(others.count - 1, 8)))
      {
        continue
      }
      jobs[place].ask(&pass)
      frequent.noteEnd(of: jobs[place], dueBackups.schedule)
      if jobs[place].isRunning, let started = jobs[place].started {
        starts[node, default: []].append(started)
      }
    }
  }

  /// Returns whether a volume with an interval of its own waits for the round's end: to be saved,
  /// or to have its backup recorded.
  private func holdsUpFrequentBackup(_ dueBackups: DueBackups, _ pass: inout ControllerPass) -> Bool
  {
    let own = jobs.filter { $0.names.contains { dueBackups.schedule.asked[$0] != nil } }
    guard let end = own.compactMap(\.ended).min() else { return !frequent.changed.isEmpty }
    return pass.hasPassed(end + Self.frequentWait) || !frequent.changed.isEmpty
  }

  /// A round waits for jobs as long as one of them has begun or ended lately.
  private func isWaiting(for jobs: [BackupJob], _ pass: inout ControllerPass) -> Bool {
    guard jobs.contains(where: { $0.result == nil }),
      let last = jobs.compactMap({ $0.ended ?? $0.started }).max()
    else { return false }
    let interval = pass.cluster.setup[\.backupInterval]
    return !pass.hasPassed(last + .seconds(min(60, interval.wholeSeconds / 2)))
  }

  // MARK: Rounds

  private func beginRoundIfDue(_ dueBackups: DueBackups, _ pass: inout ControllerPass) {
    let changes = dueBackups.setup.openRollout?.plan.changes ?? []
    guard !changes.contains(where: { $0.key == SettingKey.backupTarget }) else { return }
    var start = RoundStart(after: dueBackups.setup.volumes.roundIndex, regular: dueBackups.now)
    if let regular = dueBackups.regularTime {
      let behind = dueBackups.names.filter { isWanted($0, dueBackups) }
      guard jobs.contains(where: { $0.result != nil }) || canBegin(behind, dueBackups, &pass) else {
        return
      }
      start.regular = regular
      let late = jobs.filter { $0.result != nil }
      let isOnlyCollecting = late.allSatisfy { job in
        job.names.contains { dueBackups.schedule.asked[$0] != nil }
      }
      start.isFrequent =
        behind.isEmpty ? isOnlyCollecting : !behind.contains(where: dueBackups.isBehind)
      start.retried = Set(behind.map(dueBackups.node)).subtracting([RoundOutcome.ofCluster])
        .sorted()
    }
    pass.change("begin a backup", .record(.volume(.backupBegun(start))))
  }

  /// A volume has to wait while another one of its group is being saved.
  private func canBegin(_ behind: [String], _ dueBackups: DueBackups, _ pass: inout ControllerPass)
    -> Bool
  {
    let busy = Set(jobs.flatMap(\.names))
    return (groups(with: behind, dueBackups, &pass) ?? []).contains { _, volumes in
      let names = BackupJob.names(of: volumes)
      return busy.isDisjoint(with: names) && names.contains(where: behind.contains)
    }
  }

  private func outcome(of round: UInt64, _ dueBackups: DueBackups) -> RoundOutcome {
    var outcome = RoundOutcome(after: round, time: dueBackups.now)
    outcome.gone = dueBackups.gone
    outcome.unfinished = dueBackups.unfinished
    for job in jobs { job.report(to: &outcome, dueBackups) }
    outcome.saved.sort { $0.name < $1.name }
    let length = Self.textLimit / (dueBackups.volumes.count + 1)
    func shortened(_ text: String) -> String {
      String(decoding: text.utf8.prefix(length), as: UTF8.self)
    }
    for place in outcome.saved.indices {
      outcome.saved[place].loss = shortened(outcome.saved[place].loss)
      outcome.saved[place].reason = shortened(outcome.saved[place].reason)
    }
    for (name, backup) in outcome.unfinished.sorted(by: { $0.key > $1.key })
    where !backup.problem.isEmpty {
      let subject = name == SavedData.cluster ? "" : "\(dueBackups.title(of: name)): "
      outcome.unfinished[name]?.problem = shortened(backup.problem)
      outcome.problems[dueBackups.node(of: name)] = subject + shortened(backup.problem)
    }
    return outcome
  }

  private func record(_ outcome: RoundOutcome, _ pass: inout ControllerPass) {
    pass.change("record the backup", .record(.volume(.backupEnded(outcome))))
  }
}
