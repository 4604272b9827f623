// What passes by itself, and so must cost no write: a machine's orderly reboot, and a target that
// hangs.

import Basics
import Membership
import Projections
import Raft

extension VolumeWorld {
  func injectPauses() {
    if dice.chance(percent: 1), dice.chance(percent: 50) {
      stallTarget(for: Int64(dice.between(20, 400)))
    }
    guard dice.chance(percent: 1), let machine = dice.pick(Array(machines.dropFirst())),
      machine.isInContact
    else { return }
    // Some machines stay off for longer than planned work excuses.
    let seconds = dice.chance(percent: 15) ? dice.between(650, 900) : dice.between(40, 200)
    let key = Trouble.Key(Trouble.away, of: machine.name)
    let stop = Trouble(key, node: machine.id, cause: "it was stopped", since: wallTime)
    deaths.stops[machine.id] = stop
    if bug != .rebootIsUnannounced { record(.trouble(.began(stop))) }
    machine.switchOff(until: now + Int64(seconds))
    append(.failover(.down(machine.id, since: wallTime)))
    counts["rebooted in order", default: 0] += 1
  }

  func endReboot(of machine: VolumeMachine) {
    guard let stop = deaths.stops.removeValue(forKey: machine.id) else { return }
    record(.trouble(.ended(stop, at: wallTime)))
  }

  /// Checks a machine that is about to be fenced, or to lose a volume.
  func requireNoReboot(of machine: VolumeMachine) {
    guard let stop = deaths.stops[machine.id] else { return }
    if wallTime - stop.since < Trouble.absenceLimit {
      fail("\(machine.name) is given up while it reboots")
    }
    counts["gave up a machine that stayed off", default: 0] += 1
  }

  func stallTarget(for seconds: Int64) {
    deaths.stallEnd = now + seconds
    counts["the target stalled", default: 0] += 1
  }

  /// Returns whether a job waits for the target.
  func isStalled(_ job: VolumeJob) -> Bool {
    guard now < deaths.stallEnd else { return false }
    switch job {
    case .saveCluster, .saveVolumes: return true
    case .transfer(_, let group, let stage, _): return stage == .copying && restores[group] != nil
    case .retire: return false
    }
  }
}
