// A machine whose disk has died goes on accepting connections. Its agent reports the disk, or has
// died with it, and then Kubernetes finds the Node not Ready. The leader records such a machine as
// down only for the sake of a restore, which still needs a fence.

import Basics
import Membership

extension ControllerPass {
  /// Returns whether no application can use a machine's volumes, whatever signs of life it gives.
  mutating func isBroken(_ member: Member) -> Bool {
    if situation.signs.deadDisks.contains(member.id) { return true }
    // An agent that was stopped has not died with its disk, and after a boot it has yet to start.
    if situation.signs.stoppedAgents.contains(member.name) { return false }
    if situation.signs.vanished.contains(member.id) { return false }
    return situation.signs.missesAgent(member.id, at: now)
      && listIfKnown(Node.all)?[member.name]?.isReady == false && !restores(on: member).isEmpty
  }

  /// Returns whether a machine gives signs of life, and is not broken.
  mutating func works(_ member: Member) -> Bool {
    situation.signs.isAlive(member.id, at: now) && !isBroken(member)
  }

  /// Records that a broken machine is down if a restore could follow. `OutageJudge` judges the
  /// silent ones.
  mutating func recordBrokenMachines() {
    guard situation.isLeading else { return }
    for member in cluster.nodes where OutageJudge.watches(member) && !cluster.setup.isDown(member) {
      guard isBroken(member) else { continue }
      // Neither a sign of life nor the end of an obstacle causes a pass.
      wake(at: now + Outage.heartbeatInterval)
      guard situation.signs.isAlive(member.id, at: now), keepsQuorum(without: member),
        restores(on: member).contains(where: { $0.obstacle == nil })
      else { continue }
      let event = FailoverEvent.down(member.id, since: situation.wallTime)
      change("record that \(member.name) is down", .record(.failover(event)))
    }
  }

  /// Returns whether a machine that may still vote can be switched off.
  func keepsQuorum(without member: Member) -> Bool {
    let voters = cluster.voters
    // A voter with a dead disk may be the next one that is switched off.
    let others = voters.count {
      $0 != member.id && situation.signs.hearsAgent($0, at: now)
        && !situation.signs.deadDisks.contains($0)
    }
    return !voters.contains(member.id) || 2 * others > voters.count
  }

  /// Returns the restores that the claims on a machine ask for.
  func restores(on member: Member) -> [AutomaticRestore] {
    situation.objects.automaticRestores(in: cluster, at: situation.wallTime).filter {
      $0.member.id == member.id
    }
  }
}
