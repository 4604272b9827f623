// Machines die, are cut off, are fenced and return, and muster restores their volumes by itself.
// The decisions are the agent's. The fence hook and the loop around them are models.

import Basics
import Membership
import Projections
import Raft
import Rules

/// The truth about the restores that muster begins by itself.
struct VolumeDeaths {
  /// For each application, the time up to which `what-if` said at its machine's death that the
  /// backup has all writes.
  var promises: [String: Int] = [:]
  /// For each group of such transfers, the machine that it gives up, and the version there.
  var sources: [UInt64: (machine: VolumeMachine, version: Int)] = [:]
  /// Those groups whose data has been offered to the pods.
  var offered: Set<UInt64> = []
  /// Until when no pod of an application starts on restored data, and whether it gets a node.
  var obstacles: [String: (end: Int64, isScheduled: Bool)] = [:]
  /// What the machines that were shut down in order have announced.
  var stops: [NodeID: Trouble] = [:]
  /// Until then, the target answers no request.
  var stallEnd: Int64 = 0
}

extension VolumeWorld {
  private var annotated: ArraySlice<Application> { applications.dropFirst() }

  private var automaticRestores: [AutomaticRestore] {
    kubernetes.cached.automaticRestores(in: cluster, at: wallTime)
  }

  func annotateClaims() {
    for application in annotated {
      kubernetes.annotateClaim(of: application.volumes[0], with: ["muster/backup-every": "1m"])
      for volume in application.volumes {
        kubernetes.annotateClaim(of: volume, with: ["muster/restore-after": "30s"])
      }
    }
  }

  func injectDeaths() {
    if dice.chance(percent: 2) { dice.pick(Array(annotated))?.isIdle.toggle() }
    // A machine may return at any stage.
    for transfer in cluster.setup.volumes.transfers.values.sorted(by: { $0.index < $1.index }) {
      let group = transfer.value.group
      guard let source = deaths.sources[group.id]?.machine,
        source.offUntil != nil, dice.chance(percent: 6)
      else { continue }
      source.offUntil = now
      counts[
        "returned while \(cluster.setup.volumes.stage(of: group.id) ?? .failed)", default: 0] += 1
    }
    guard dice.chance(percent: 2), let machine = dice.pick(Array(machines.dropFirst())),
      machine.isInContact
    else { return }
    let end = now + Int64(dice.between(10, 300))
    if dice.chance(percent: 50) {
      machine.switchOff(until: end)
    } else {
      machine.cutOffUntil = end
      let pods = kubernetes.pods.filter { $0.spec.nodeName == machine.name }
      machine.strandedApplications = Set(pods.map(\.metadata.name))
      counts["cut off", default: 0] += 1
    }
    append(.failover(.down(machine.id, since: wallTime)))
    if dice.chance(percent: 15), let application = dice.pick(Array(annotated)) {
      loseNewestBackup(of: application)
    }
    if dice.chance(percent: 40), let application = dice.pick(Array(annotated)) {
      deaths.obstacles[application.name] = (
        now + Int64(dice.between(60, 300)), dice.chance(percent: 50)
      )
    }
  }

  private func loseNewestBackup(of application: Application) {
    for volume in application.volumes {
      _ = target[volume]?.popLast()
      workload.struck[volume] = cluster.lastIndex
    }
  }

  /// Does what the fence hook and the agent's keeper do.
  func restoreAfterDeaths() {
    guard !cluster.setup.failover.outages.isEmpty else { return }
    for restore in automaticRestores where !hasFaults || dice.chance(percent: 60) {
      guard let machine = machines.first(where: { $0.id == restore.member.id }) else { continue }
      if [.fence, .restore].contains(restore.step) { requireNoReboot(of: machine) }
      switch restore.step {
      case .fence: fence(machine, in: restore.outage ?? 0)
      case .restore: begin(restore, leaving: machine)
      case .hold: counts["held a restore back", default: 0] += 1
      case .nothing, .wait: break
      }
    }
  }

  private func fence(_ machine: VolumeMachine, in outage: UInt64) {
    guard append(.failover(.fenced(machine.id, outage: outage))) else { return }
    if let end = machine.cutOffUntil, bug != .fenceLeavesPowerOn { machine.switchOff(until: end) }
    for pod in kubernetes.pods where pod.spec.nodeName == machine.name { kubernetes.remove(pod) }
  }

  private func begin(_ restore: AutomaticRestore, leaving source: VolumeMachine) {
    let names = restore.volumes.map(\.fullName)
    guard let application = applications.first(where: { $0.volumes == names }) else {
      return fail("muster restores \(names), which are not all volumes of an application")
    }
    let chosen = chooseBackups(of: application)
    guard chosen.count == names.count,
      restore.objection(to: chosen.map(\.backup), in: cluster) == nil || bug == .olderBackupWillDo,
      let target = dice.pick(machines.filter(\.isInContact))
    else { return }
    var group = TransferGroup(id: dice.next(), size: names.count)
    for (volume, snapshot) in zip(names, chosen) {
      if bug == .restoresGoAlone { group = TransferGroup(id: dice.next(), size: 1) }
      var transfer = VolumeTransfer(
        volume: volume, claim: "shop/" + volume, from: source.name, to: target.id,
        origin: .backup(snapshot: snapshot.backup.id))
      transfer.group = group
      transfer.outage = bug == .returnIsIgnored ? nil : restore.outage
      restores[group.id] = (application, snapshot.version)
      deaths.sources[group.id] = (source, application.version)
      append(.volume(.moving(transfer)))
      // The leader dies.
      if hasFaults, dice.chance(percent: 5) { return }
    }
  }

  // MARK: Pods on restored data

  /// Returns the transfer whose data an application is offered, or was until a withdrawal.
  private func offer(to application: Application) -> VolumeTransfer? {
    let transfer = cluster.setup.volumes.transfers[application.volumes[0]]?.value
    return transfer.flatMap { cluster.setup.volumes.offer(of: $0.group.id) == nil ? nil : $0 }
  }

  /// Returns the nodes that the scheduler refuses, as for an anti-affinity.
  func refusingNodes(for application: Application) -> [String] {
    guard let transfer = offer(to: application), let obstacle = deaths.obstacles[application.name],
      obstacle.end > now, !obstacle.isScheduled
    else { return [] }
    counts["no node took a pod", default: 0] += 1
    return [cluster.name(of: transfer.to)]
  }

  /// Returns whether a pod runs. The first one on restored data may have to wait, as for its image.
  func mayRun(_ pod: Pod, of application: Application) -> Bool {
    guard let transfer = offer(to: application), restores[transfer.group.id] != nil else {
      return true
    }
    let waits = pod.metadata.isEnding || deaths.obstacles[application.name]?.end ?? 0 > now
    if !waits || bug == .boundPodCounts {
      var running = pod
      running.status.phase = "Running"
      kubernetes.store(running)
    }
    if !waits { takeEffect(transfer.group.id) }
    return !waits
  }

  /// Checks an offer, and the failure that may follow it.
  func noteOffer(_ step: TransferStep) {
    if step.to == .failed, deaths.offered.contains(step.group) {
      counts["took an offer back", default: 0] += 1
      if restores[step.group] == nil { fail("a restore is taken back after a pod has written") }
    }
    guard step.problem.isEmpty, let (application, version) = restores[step.group] else { return }
    requireAcceptedLoss(of: application, at: version, in: step.group)
    deaths.offered.insert(step.group)
  }

  // MARK: What has to hold

  /// Notes what `what-if` says that a machine's death costs.
  func notePromises(for node: NodeID) {
    guard hasDeaths, let list = kubernetes.cached.volumeList(in: cluster, at: wallTime) else {
      return
    }
    for application in annotated where home(of: application).id == node {
      let rows = list.volumes.filter { application.volumes.contains($0.volume) }
      let losses = rows.filter { $0.restore?.obstacle == nil }.compactMap(\.backup?.lossSeconds)
      let isPromised = losses.count == application.volumes.count
      deaths.promises[application.name] = isPromised ? Int(now - (losses.max() ?? 0)) : nil
    }
  }

  /// Only an operator's restore may give writes up before a pod has started on its data.
  func noteArrivalWithoutPod(of application: Application, in group: UInt64) {
    guard deaths.sources[group] == nil else {
      return fail("\(application.name) loses writes, although no pod has started on its backup")
    }
    // What an operator has restored supersedes the promise.
    deaths.promises[application.name] = nil
  }

  /// Checks a restore that is offered to the pods.
  private func requireAcceptedLoss(of application: Application, at version: Int, in group: UInt64) {
    guard let (source, versionAtStart) = deaths.sources[group] else { return }
    counts["restored by itself", default: 0] += 1
    guard Member.isGone(source.name, in: cluster),
      application.version == versionAtStart || !source.strandedApplications.isEmpty
    else { return fail("\(application.name) loses its writes on \(source.name) without a fence") }
    guard let promise = deaths.promises[application.name],
      let lost = application.writes.first(where: { $0 > version }), lost < promise
    else { return }
    fail(
      "what-if said that \(application.name) keeps its writes up to \(promise), but \(lost) is lost"
    )
  }

  /// After a last stall, each application gets the backups that it asks for, and an idle one only
  /// the regular ones. One whose machine dies for good runs again soon.
  func requireReturnAfterDeath() {
    let busy = applications[1]
    let idle = applications[2]
    busy.isIdle = false
    idle.isIdle = true
    // No restore succeeds from a repository whose damage no check has reached yet.
    workload.rottenShares = [:]
    workload.failedTrials = [:]
    run(for: 4 * Self.interval)
    stallTarget(for: Self.interval)
    run(for: Self.interval + 6 * Self.tick)
    let before = counts
    run(for: 2 * Self.interval)
    for (application, expected) in [(busy, 5...12), (idle, 1...3)] {
      let key = "saved " + application.volumes[0]
      let count = counts[key, default: 0] - before[key, default: 0]
      if !expected.contains(count) {
        fail("\(application.name) was saved \(count) times in ten minutes")
      }
    }
    let machine = home(of: busy)
    guard machine !== machines[0] else { return }
    machine.switchOff(until: .max)
    append(.failover(.down(machine.id, since: wallTime)))
    run(for: 120)
    if busy.version != now {
      fail("\(busy.name) does not run two minutes after its machine's death")
    }
  }
}
