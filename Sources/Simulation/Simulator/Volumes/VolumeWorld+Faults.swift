// What goes wrong, what operators type, and what has to hold in the end.

import Membership
import Projections
import Raft
import Rules

extension VolumeWorld {
  func injectFaults() {
    guard dice.chance(percent: 6), let machine = dice.pick(machines),
      let application = dice.pick(applications), let volume = dice.pick(application.volumes)
    else { return }
    switch dice.below(10 as Int) {
    case 0, 1: electLeader()
    case 2: machine.restartAgent()
    case 3 where machine !== machines[0]:
      machine.switchOff(until: now + Int64(dice.between(10, 120)))
      append(.failover(.down(machine.id, since: wallTime)))
    case 4 where !hasDeaths, 5 where !hasDeaths:
      clockError = dice.pick([0, 0, 900, -900, 86_400, -86_400, 400 * 86_400, -1_799_000_000]) ?? 0
      disturbRounds()
    case 6:
      for place in target[volume, default: []].indices where dice.chance(percent: 40) {
        target[volume]?[place].isIntact = false
      }
      workload.struck[volume] = cluster.lastIndex
    case 7 where dice.chance(percent: 30): loseRepository(of: volume)
    case 8:
      for name in application.volumes {
        var backup = StoredBackup("\(dice.next())", of: name, by: "rehearsal", at: wallTime)
        backup.order = .init(incarnation: 2, round: cluster.lastIndex)
        target[name, default: []].append(SimulatedSnapshot(backup: backup, version: -1, round: nil))
      }
    case 9: workload.rottenShares[volume] = dice.below(BackupJobContext.shareCount) + 1
    default: break
    }
  }

  private func loseRepository(of volume: String) {
    target[volume] = nil
    workload.struck[volume] = cluster.lastIndex
    workload.rottenShares[volume] = nil
    workload.failedTrials[volume] = nil
  }

  /// Moves or restores an application's volumes, or cancels that.
  func giveCommand() {
    guard let application = dice.pick(applications), let other = dice.pick(machines) else { return }
    let state = cluster.setup.volumes
    if let group = application.volumes.compactMap({ state.transfers[$0]?.value.group }).first {
      if !state.isHalfway(group.id), let step = state.failure(of: group.id, because: "cancelled") {
        append(.volume(.advanced(step)))
      }
      return
    }
    let home = home(of: application)
    let isRestore = other === home || dice.chance(percent: 30)
    let backups = isRestore ? chooseBackups(of: application) : []
    guard !isRestore || backups.count == application.volumes.count else { return }
    var group = TransferGroup(id: dice.next(), size: application.volumes.count)
    for (place, volume) in application.volumes.enumerated() {
      if bug == .claimsGoAlone { group = TransferGroup(id: dice.next(), size: 1) }
      var transfer = VolumeTransfer(
        volume: volume, claim: "shop/" + volume, from: home.name,
        to: isRestore ? home.id : other.id,
        origin: isRestore ? .backup(snapshot: backups[place].backup.id) : .node(home.id))
      transfer.group = group
      if isRestore { restores[group.id] = (application, backups[0].version) }
      append(.volume(.moving(transfer)))
      // The command's agent dies.
      if dice.chance(percent: 10) { return }
    }
  }

  func chooseBackups(of application: Application) -> [SimulatedSnapshot] {
    var all: [String: [StoredBackup]] = [:]
    for name in application.volumes {
      all[name] = target[name, default: []].map(\.backup).filter {
        $0.belongs(to: cluster) || bug == .rehearsalCounts
      }.newestFirst(at: wallTime)
    }
    let choice = BackupChoice.together(among: all, upTo: nil)
    let chosen = application.volumes.compactMap { name in
      target[name]?.first { $0.backup.id == choice[name]?.id }
    }
    let rounds = chosen.count == application.volumes.count ? chosen.map(\.round) : []
    let right = newestRound(of: application.volumes)
    if Set(rounds) != (right == nil ? [] : [right]) {
      fail("a restore of \(application.name) takes the rounds \(rounds), and not \(right ?? 0)")
    }
    return chosen
  }

  /// While one backup hangs, the others come as often as they should, and a loss is an alert.
  func requireOwnFates() {
    run(for: 4 * Self.interval)
    let sound = applications.dropFirst().flatMap(\.volumes)
    let before = counts
    loseRepository(of: sound[0])
    run(for: 3 * Self.interval)
    for name in sound {
      let count = counts["saved " + name, default: 0] - before["saved " + name, default: 0]
      if !(2...4).contains(count) { fail("\(name) was saved \(count) times in three intervals") }
    }
    for application in applications where application.version != now {
      fail("\(application.name) does not run")
    }
    let alerts = controllers.flatMap(\.alerts).map(\.text).filter { !$0.contains("taken live") }
    let late = alerts.filter { $0.hasPrefix("the backup of") }
    guard late.count == 1,
      ["is overdue", "failed"].contains(where: {
        late[0].hasPrefix("the backup of shop/pvc-0 " + $0)
      }),
      alerts.contains(where: { $0.contains(sound[0]) && $0.hasSuffix("have vanished") })
    else { return fail("the alerts are \(alerts)") }
  }
}
