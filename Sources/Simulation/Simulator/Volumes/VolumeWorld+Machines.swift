// The jobs of the nodes. Each has one step for each volume, and may fail or be cut off at any.

import Basics
import Membership
import Projections
import Raft
import Rules

/// A node of a `VolumeWorld`.
final class VolumeMachine {
  /// A job that has begun.
  final class RunningJob {
    let job: VolumeJob
    /// Each returns why it has failed.
    var steps: [(RunningJob) -> String?] = []
    var result = VolumeJobResult()
    var hangsUntil: Int64 = 0

    init(_ job: VolumeJob) { self.job = job }
  }

  let id: NodeID
  var offUntil: Int64?
  /// Until then it runs, and no other machine reaches it.
  var cutOffUntil: Int64?
  /// The applications that go on writing meanwhile.
  var strandedApplications: Set<String> = []
  /// Until then, its disk has room neither for a copy nor for another volume.
  var fullUntil: Int64 = 0
  /// The versions on its disk: by volumes, and of what arrives also by groups.
  var directories: [String: Int] = [:]
  var arriving: [UInt64: [String: Int]] = [:]
  var jobs: [RunningJob] = []
  /// What the local copy of each volume has, and the round that has saved it.
  var savedCopies: [String: (version: Int, round: UInt64)] = [:]

  init(_ id: NodeID) { self.id = id }

  var name: String { "n\(id.rawValue)" }
  var isInContact: Bool { offUntil == nil && cutOffUntil == nil }

  func restartAgent() {
    jobs = []
    savedCopies = [:]
  }

  func switchOff(until end: Int64) {
    restartAgent()
    offUntil = end
    cutOffUntil = nil
    strandedApplications = []
  }
}

/// A backup, with the truth about it.
struct SimulatedSnapshot {
  var backup: StoredBackup
  let version: Int
  /// The index of its round; nil if a rehearsal took it.
  let round: UInt64?
  var isIntact = true
}

extension VolumeWorld {
  private typealias Step = (VolumeMachine.RunningJob) -> String?

  private func machine(_ id: NodeID) -> VolumeMachine? {
    machines.first { $0.id == id && $0.isInContact }
  }

  /// Returns nil while a job runs.
  func answer(_ errand: any Errand) -> ChangeOutcome? {
    func answered(_ answer: VolumeErrand.Answer) -> ChangeOutcome { .answered(answer) }
    let errand = errand as? VolumeErrand
    if case .findDirectory(let volume, let id) = errand, let machine = machine(id) {
      return answered(
        machine.directories[volume] == nil ? .noDirectory : .directory(path: "/" + volume))
    }
    if case .compare(let volumes, let round, let id) = errand, let machine = machine(id) {
      let isUnchanged = volumes.allSatisfy { volume in
        guard let copy = machine.savedCopies[volume], copy.round == round else { return false }
        return copy.version == machine.directories[volume] || bug == .changesAreOverlooked
      }
      if isUnchanged { counts["found unchanged", default: 0] += 1 }
      return answered(.isUnchanged(isUnchanged))
    }
    guard case .volumeJob(let job, let id) = errand, let machine = machine(id) else {
      return .failed(.other("it does not answer"))
    }
    guard let work = machine.jobs.last(where: { $0.job == job }) else {
      machine.jobs.append(begin(job, on: machine))
      return nil
    }
    guard work.steps.isEmpty else { return nil }
    if case .transfer(_, _, .installing, _) = job, let problem = work.result.problem {
      machine.jobs.removeAll { $0 === work }
      return .failed(.other(problem))
    }
    return answered(.jobEnded(work.result))
  }

  func work(on machine: VolumeMachine) {
    if let end = machine.offUntil ?? machine.cutOffUntil, end <= now {
      machine.offUntil = nil
      machine.cutOffUntil = nil
      machine.strandedApplications = []
      let fence = cluster.setup.failover.outages[machine.id]?.fence
      append(.failover(.up(machine.id, fence: fence ?? 0)))
      endReboot(of: machine)
    }
    for work in machine.jobs
    where !work.steps.isEmpty && work.hangsUntil <= now && !isStalled(work.job) {
      let step = work.steps.removeFirst()
      work.result.problem = hasFaults && dice.chance(percent: 8) ? "the disk fails" : step(work)
      if work.result.problem != nil { work.steps = [] }
    }
  }

  private func begin(_ job: VolumeJob, on machine: VolumeMachine) -> VolumeMachine.RunningJob {
    let work = VolumeMachine.RunningJob(job)
    switch job {
    case .saveCluster(let round):
      work.steps = [saveCluster(in: round)]
      if hasFaults, dice.chance(percent: 10) { work.hangsUntil = now + Int64(dice.spread(5, 600)) }
    case .saveVolumes(let round, let volumes):
      work.steps = save(volumes.map(\.name), in: round, on: machine)
      if volumes[0].name == applications[0].volumes[0] {
        work.hangsUntil = isEnding ? .max : hasFaults ? now + Int64(dice.spread(5, 600)) : 0
      }
    case .transfer(let volumes, let group, let stage, _):
      work.steps = volumes.map { volume in
        { [unowned self] _ in take(stage, of: volume, in: group, on: machine) }
      }
    case .retire(let volume, _):
      let state = cluster.setup.volumes
      if state.transfers[volume] == nil, state.placements[volume]?.value.node != machine.name {
        machine.directories[volume] = nil
      }
    }
    return work
  }

  private func take(
    _ stage: TransferStage, of volume: String, in group: UInt64, on machine: VolumeMachine
  ) -> String? {
    guard cluster.setup.volumes.stage(of: group) == stage,
      let transfer = cluster.setup.volumes.transfers[volume]?.value
    else { return "the transfer has ended" }
    if stage == .copying, machine.fullUntil > now { return "the disk of its volumes is full" }
    switch (stage, transfer.origin) {
    case (.installing, _):
      if let version = machine.arriving[group]?.removeValue(forKey: volume) {
        machine.directories[volume] = version
      }
    case (.copying, .backup(let id)):
      let original = workload.trials[volume] ?? volume
      guard workload.rottenShares[original] == nil,
        let snapshot = target[original]?.first(where: { $0.backup.id == id && $0.isIntact })
      else {
        // A node of release 0.5.0 names no repository.
        let error = "it did not get it (restic: a file is damaged)"
        let isNamed = bug != .trialNamesNoRepository && dice.chance(percent: 50)
        return isNamed ? VolumeTransfer.naming(original, in: error) : error
      }
      machine.arriving[group, default: [:]][volume] = snapshot.version
    case (_, .node(let source)) where stage == .copying || bug != .noLastPass:
      guard let version = self.machine(source)?.directories[volume] else {
        return "nothing is sent"
      }
      machine.arriving[group, default: [:]][volume] = version
    default: break
    }
    return nil
  }

  private func saveCluster(in round: UInt64) -> Step {
    let data = SavedData(SavedData.cluster, at: wallTime)
    let volumes = kubernetes.volumeNames
    let targetIndex = cluster.setup.backupTargetIndex
    return { [unowned self] work in
      if targetIndex == cluster.setup.backupTargetIndex, round >= workload.clusterBackup.round {
        workload.clusterBackup = (round, volumes)
      }
      work.result.saved = [data]
      return nil
    }
  }

  private func save(_ names: [String], in round: UInt64, on machine: VolumeMachine) -> [Step] {
    let context = BackupJobContext(for: names, round: round, in: cluster, at: wallTime)
    let isLive = machine.fullUntil > now || hasFaults && dice.chance(percent: hasDeaths ? 5 : 50)
    let kind: SavedData.Kind = isLive ? .live : .consistent
    var group = bug == .companionsAreIgnored ? [] : names
    if bug == .optedOutHoldsBack, workload.application.volumes.contains(names[0]) {
      group = workload.application.volumes
    }
    let paused = machine.directories
    // The leader recognizes a group by its time, so the jobs of one tick differ in that.
    let offset = Int64(machine.id.rawValue) * 100 + Int64(machine.jobs.count % 100)
    let time = Timestamp(milliseconds: wallTime.milliseconds + offset)
    let targetIndex = cluster.setup.backupTargetIndex
    let saves = names.map { name -> Step in
      var backup = StoredBackup("\(dice.next())", of: name, by: cluster.id.description, at: time)
      backup.order = bug == .orderByClock ? nil : context.order
      backup.kind = kind
      backup.companions = group.filter { $0 != name }
      return { [unowned self] work in
        guard let version = paused[name] else { return "its folder is missing" }
        let snapshot = SimulatedSnapshot(backup: backup, version: version, round: round)
        machine.savedCopies[name] = isLive ? nil : (version, round)
        // A job goes on writing to the target with which it began.
        let isCurrent = targetIndex == cluster.setup.backupTargetIndex
        work.result.saved.append(
          isCurrent ? store(snapshot, context) : SavedData(name, at: backup.time))
        return nil
      }
    }
    return saves + [
      { [unowned self] _ in
        if context.isThinningDue, targetIndex == cluster.setup.backupTargetIndex {
          thinOut(names, context)
        }
        return nil
      }
    ]
  }

  private func store(_ new: SimulatedSnapshot, _ context: BackupJobContext) -> SavedData {
    let name = new.backup.volume
    var data = SavedData(name, at: new.backup.time, new.backup.kind, reason: "no room")
    data.checked = data.time
    data.loss = context.loss(in: name, having: target[name, default: []].map(\.backup)) ?? ""
    readShares(of: name, in: new.round ?? 0, context)
    for (place, old) in target[name, default: []].enumerated()
    where !old.isIntact && old.backup.damaged == nil {
      target[name]?[place].backup.damaged = data.time
      data.loss = "a file is gone"
    }
    target[name, default: []].append(new)
    counts["saved " + name, default: 0] += 1
    return data
  }

  private func thinOut(_ names: [String], _ context: BackupJobContext) {
    let before = [false, true].map { newestRound(of: names, onlyConsistent: $0) }
    var own: [String: [StoredBackup]] = [:]
    for var backup in names.flatMap({ target[$0] ?? [] }).map(\.backup)
    where backup.cluster == cluster.id.description {
      if bug == .thinningIgnoresKind { backup.kind = .live }
      own[backup.volume, default: []].append(backup)
    }
    for (name, surplus) in context.surplus(among: own) {
      target[name]?.removeAll { surplus.map(\.id).contains($0.backup.id) }
      counts["thinned", default: 0] += surplus.count
    }
    // A group that changes has to keep what `requirePromisedData` asks for.
    guard applications.contains(where: { $0.volumes == names }) else { return }
    if [false, true].map({ newestRound(of: names, onlyConsistent: $0) }) != before {
      fail("the newest whole or consistent backup of \(names) was thinned out")
    }
  }

  /// Returns the last round of which all these volumes have a backup of one moment that counts.
  func newestRound(of names: [String], onlyConsistent: Bool = false) -> UInt64? {
    let usable = names.map { name in
      target[name, default: []].filter {
        $0.backup.damaged == nil && (!onlyConsistent || $0.backup.kind == .consistent)
      }
    }
    return usable[0].filter { one in
      usable.allSatisfy { $0.contains { $0.backup.moment == one.backup.moment } }
    }.compactMap(\.round).max()
  }
}
