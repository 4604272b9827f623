// A claim with the annotation muster/restore-after accepts the loss of its last writes. This file
// decides whether muster restores it after its machine's death. The fence hook, the restore itself,
// the alerts, `volume list` and `what-if` all ask here.

import Basics
package import Membership
package import Projections

/// The restore of one group of claims that muster carries out by itself.
package struct AutomaticRestore: Sendable {
  /// Why muster does nothing, and what to type.
  package struct Obstacle: Error, Equatable, Sendable {
    /// It completes "muster does not restore it by itself, since ...".
    package let reason: String
    /// Nil if the obstacle goes with a cause that has an alert of its own, or with time.
    var fix: String?
  }

  /// What is to be done now.
  package enum Step: Equatable, Sendable {
    /// The machine is up, or the claims are being moved or restored.
    case nothing
    case hold(Obstacle)
    /// The machine has not been down for long enough.
    case wait
    case fence
    case restore
  }

  /// A backup counts for this many intervals.
  private static let intervalLimit = 5

  package let volumes: [PersistentVolume]
  package let member: Member
  /// For how long the machine has to be down.
  package let delay: Duration
  package private(set) var step = Step.nothing
  /// What would keep muster from it if the machine died now, or does so since it has died.
  package private(set) var obstacle: Obstacle?
  /// The time from the last write that the backups have for certain to the machine's death, or to
  /// the present if it is up.
  package private(set) var loss = Duration.zero
  /// The index of the machine's outage; nil if it is up.
  package let outage: UInt64?
  /// Why the last restore in this outage has failed; nil if none has.
  package let failure: String?
  /// Whether the pods have a node.
  let arrival: VolumeArrival
  /// The names of the other nodes that may take the claims, the best first.
  private let targets: [String]
  /// The round of the backups that the log names.
  private let round: UInt64
  /// The largest loss that the claims accept.
  private let lossLimit: Duration

  package var claims: [String] { volumes.map(\.claim) }
  /// Whether it lacks only its time and a fence.
  var isComing: Bool { step == .wait || step == .fence }

  /// The names of the nodes in the order in which they get a try now. Only a trial shows whether a
  /// node has room, and whether the scheduler takes it, so the one that has failed comes last.
  package var nextTargets: [String] {
    let failed = targets.first { failure?.hasPrefix(VolumePlacement.mark($0)) == true }
    let later = failed.map(targets(after:)) ?? []
    return later + targets.dropLast(later.count)
  }

  /// Returns the nodes whose turn comes after that of one; all if it may not take the claims.
  func targets(after node: String) -> [String] {
    targets.firstIndex(of: node).map { Array(targets[($0 + 1)...]) } ?? targets
  }

  /// - Parameter volumes: those of one member that share pods. One of them has the annotation.
  init(of volumes: [PersistentVolume], on member: Member, _ facts: RestoreFacts) {
    let setup = facts.cluster.setup
    let outage = setup.failover.outages[member.id]
    self.volumes = volumes
    self.member = member
    self.outage = outage?.index
    round = volumes.map { setup.savedRound(of: $0.fullName) }.min() ?? 0
    let intervals = volumes.map { facts.schedule.interval(of: $0.fullName) }
    lossLimit = (intervals.min() ?? .zero) * Self.intervalLimit
    let ends = volumes.compactMap { setup.volumes.placements[$0.fullName] }
    failure =
      ends.filter { $0.index > outage?.index ?? .max && !$0.value.problem.isEmpty }
      .max { $0.index < $1.index }?.value.problem
    arrival = facts.arrival(of: volumes)
    // `requirePlace` reports why there are none.
    let able = (try? facts.check(volumes.map(\.claim)))?.targets(except: member.name) ?? []
    targets = able.map(\.name)
    let claims = volumes.compactMap { facts.claims[$0.claim] }
    delay = claims.compactMap(DurationAnnotation.restoreAfter.value).max() ?? .zero
    if let saved = volumes.compactMap({ facts.schedule.savedTime(of: $0.fullName) }).min() {
      // A backup is dated by the leader's clock, and may be a moment later than the last heartbeat.
      loss = ((outage?.since ?? facts.now) - saved).magnitude
    }
    do {
      try requireConsent(of: claims, facts)
      try requireSoundBackups(facts)
      try requirePlace(facts)
    } catch {
      obstacle = error
    }
    let isUnderWay = volumes.contains { setup.volumes.transfers[$0.fullName] != nil }
    guard let outage, !isUnderWay else { return }
    if let obstacle {
      step = .hold(obstacle)
    } else if facts.now - outage.since < delay {
      step = .wait
    } else {
      step = outage.fence == nil ? .fence : .restore
    }
  }

  private func requireConsent(of claims: [PersistentVolumeClaim], _ facts: RestoreFacts)
    throws(Obstacle)
  {
    let annotation = DurationAnnotation.restoreAfter
    // The other replicas have writes that the backup lacks, and may not notice that it goes back.
    if let set = facts.replicatedSet(using: self.claims),
      let asking = claims.first(where: annotation.isSet)
    {
      throw Obstacle(
        reason: "the StatefulSet \(set.fullName) has several replicas",
        fix: "leave the failover to the database itself: muster kubectl "
          + asking.annotating("\(annotation.key)-"))
    }
    if let unsaved = claims.first(where: \.isOptedOut) {
      let changes =
        "\(PersistentVolumeClaim.backupAnnotation)- \(annotation.key)=\(delay.wholeSeconds)s"
      // With the annotation, that claim has an alert of its own.
      throw Obstacle(
        reason: "\(unsaved.fullName) turns its backups off",
        fix: annotation.isSet(on: unsaved)
          ? nil
          : "give its pod an emptyDir instead, or: muster kubectl " + unsaved.annotating(changes))
    }
    if let other = claims.first(where: { annotation.value(in: $0) == nil }) {
      throw Obstacle(
        reason: "its pod also has \(other.fullName), which lacks \(annotation.key)",
        fix: "muster kubectl " + other.annotating("\(annotation.key)=\(delay.wholeSeconds)s"))
    }
    if let deleted = claims.first(where: \.metadata.isEnding) {
      throw Obstacle(reason: "\(deleted.fullName) was deleted")
    }
    if let outage, volumes.contains(where: { facts.wasCancelled($0, after: outage) }) {
      throw Obstacle(reason: "its restore was cancelled")
    }
    guard facts.cluster.setup.failsOver else {
      throw Obstacle(reason: "failover is off", fix: "muster set failover=on")
    }
    if let live = claims.first(where: { !$0.mayPause }) {
      throw Obstacle(
        reason: "\(live.fullName) asks for live backups",
        fix: "muster kubectl " + live.annotating("\(PersistentVolumeClaim.backupAnnotation)-"))
    }
  }

  private func requireSoundBackups(_ facts: RestoreFacts) throws(Obstacle) {
    let setup = facts.cluster.setup
    for volume in volumes {
      let name = volume.fullName
      guard let saved = setup.newestBackup(of: name), setup.takesBackups else {
        throw Obstacle(reason: "\(volume.claim) has no backup")
      }
      guard saved.kind == .consistent else {
        throw Obstacle(reason: "the backup of \(volume.claim) was taken live")
      }
      guard !saved.sharesDisk else {
        throw Obstacle(
          reason: "the backups of \(volume.claim) are on its own disk",
          fix: "muster set backup.to=TARGET")
      }
      guard !setup.newFailedReads.contains(name) else {
        throw Obstacle(
          reason: "a restore could not read the backups of \(volume.claim), and their check is due")
      }
      guard !setup.isReplacedSinceBackup(name), !volume.isLost else {
        throw Obstacle(reason: "\(volume.claim) was restored or lost after its newest backup")
      }
      guard loss <= lossLimit else {
        throw Obstacle(
          reason: "the backup of \(volume.claim) is older than \(Self.intervalLimit) intervals")
      }
    }
    guard Set(volumes.map { setup.newestBackup(of: $0.fullName)?.time }).count == 1 else {
      throw Obstacle(reason: "the newest backups of its pod's PVCs are not of one moment")
    }
  }

  private func requirePlace(_ facts: RestoreFacts) throws(Obstacle) {
    let cluster = facts.cluster
    guard !OutageJudge.mayBeAway(member.id, in: cluster) else {
      throw Obstacle(reason: "\(member.name) is in maintenance, or being rebooted")
    }
    let since = cluster.setup.failover.outages[member.id]?.since ?? facts.now
    guard !cluster.excusesAbsence(of: member.id, since: since, at: facts.now) else {
      throw Obstacle(reason: "planned work may keep \(member.name) away for some minutes")
    }
    let needed = cluster.voters.count / 2 + 1
    let others = cluster.nodes(.voter).filter { $0.id != member.id }
    let keepsQuorum =
      !cluster.voters.contains(member.id) || others.count { !cluster.setup.isDown($0) } >= needed
    guard outage != nil || keepsQuorum else {
      throw Obstacle(
        reason: "the cluster has no quorum without \(member.name)",
        fix: others.count < needed ? "join servers until there are three: muster add-node" : nil)
    }
    let watched = cluster.nodes.filter(OutageJudge.watches)
    let down = watched.count { $0.id == member.id || cluster.setup.isDown($0) }
    guard down == 1 || 2 * down <= watched.count else {
      throw Obstacle(reason: "most nodes are down, so the network may be the cause")
    }
    let check: TransferCheck
    do { check = try facts.check(claims) } catch { throw Obstacle(reason: error.reason) }
    try requireMovablePods(check, facts)
  }

  private func requireMovablePods(_ check: TransferCheck, _ facts: RestoreFacts) throws(Obstacle) {
    // An ordered StatefulSet makes its later pods only once the earlier ones are ready.
    guard !check.pods.isEmpty else {
      throw Obstacle(reason: "no pod uses it now, so it is not known where it is needed")
    }
    let byHand = "or remove \(DurationAnnotation.restoreAfter.key) from the PVC"
    if let pod = check.pods.first(where: facts.placement.hasDataOnMachine) {
      throw Obstacle(
        reason: "the pod \(pod.fullName) also has data in a hostPath of \(member.name)",
        fix: "copy that data into a PVC of the class hostpath, \(byHand)")
    }
    do { _ = try check.bestTarget(except: member.name) } catch {
      throw Obstacle(
        reason: "no other node can take it (\(error.reason))",
        fix: check.areOthersOpen(than: member.name) ? "let its pod run elsewhere, \(byHand)" : nil)
    }
  }

  /// Returns why the backups that the target has must not be restored unasked; nil if they may.
  /// - Parameter damaged: the backups of these claims that a check has found to lack data.
  package func objection(
    to backups: [StoredBackup], besides damaged: [StoredBackup] = [], in cluster: Cluster
  ) -> String? {
    guard backups.allSatisfy({ $0.kind == .consistent }) else {
      return "its newest backup at the target was taken live"
    }
    if let lost = loss(withOlder: backups, in: cluster) {
      guard damaged.contains(where: { $0.order?.round ?? 0 >= round }) else {
        return "the target lacks its newest backup"
      }
      guard lost <= lossLimit else {
        return "its newest backup is damaged, and the newest whole one is older than "
          + "\(Self.intervalLimit) intervals"
      }
    }
    return Set(backups.map(\.moment)).count == 1
      ? nil : "the backups of its pod's PVCs are not of one moment"
  }

  /// Returns the loss if some backups are older than those that the log names; nil otherwise.
  private func loss(withOlder backups: [StoredBackup], in cluster: Cluster) -> Duration? {
    let older = backups.filter { $0.order?.round ?? 0 < round }
    guard let death = cluster.setup.failover.outages[member.id]?.since else {
      return older.isEmpty ? nil : loss
    }
    return older.map { (death - $0.time).magnitude }.max()
  }

  /// Returns what the log keeps as the reason for the restore of some backups.
  package func reason(for backups: [StoredBackup], in cluster: Cluster) -> String {
    let death = cluster.setup.failover.outages[member.id]?.since
    // The target may have a later backup, whose end the log has not seen.
    let later = backups.filter { $0.order?.round ?? 0 > round }.map(\.time).min()
    let older = loss(withOlder: backups, in: cluster)
    let lost = older ?? death.flatMap { death in later.map { max(.zero, death - $0) } } ?? loss
    return
      "\(member.name) is fenced. "
      + (older == nil ? "" : "The newest backup is damaged, so muster takes an older one. ")
      + "Up to \(lost.wholeSeconds + 1) seconds of writes before it went silent are lost, and any "
      + "later ones, unless it returns before a pod has started"
  }
}
