import Simulator
import Testing

@Suite("Bugs between a fault and the owner")
struct AlarmBugTests {
  @Test("The observer finds each planted bug, and nothing without it", arguments: AlarmBug.allCases)
  func plantedBug(bug: AlarmBug) {
    let (plan, complaint) = Self.trap(for: bug)
    let found = OwnerTrial(seed: 1, plan: plan, bug: bug).world.violation
    #expect(found?.detail.contains(complaint) == true, "\(String(describing: found))")
    #expect(OwnerTrial(seed: 1, plan: plan).world.violation == nil)
  }

  /// Returns a short plan in which a bug shows, and what the observer then says.
  private static func trap(for bug: AlarmBug) -> (FaultPlan, complaint: String) {
    func plan(_ servers: Int, _ faults: LongFault...) -> FaultPlan {
      FaultPlan(servers: servers, faults)
    }
    func fault(_ kind: LongFault.Kind, at server: Int? = nil) -> LongFault {
      LongFault(kind, at: server, during: 30..<170)
    }
    return switch bug {
    case .excusesForEver:
      (plan(2, LongFault(.reboot, at: 1, during: 20..<760)), "no alarm tells of a reboot")
    case .tellsOnce:
      (
        plan(3, fault(.slowDisk, at: 1), LongFault(.powerCut, at: 2, during: 120..<260)),
        "no alarm tells of a power cut"
      )
    case .trustsLogTime:
      (
        plan(
          2, LongFault(.powerCut, during: 5..<10), LongFault(.wrongClock(7200), during: 10..<20),
          fault(.powerCut, at: 1)), "no alarm tells of a power cut"
      )
    case .trustsSilence: (plan(1, fault(.sleep)), "the past calls")
    case .endsNoLossOfQuorum: (plan(2, fault(.powerCut, at: 0)), "no all-clear")
    case .pingsWithoutWrites: (plan(1, fault(.failingDisk, at: 0)), "the pings go on")
    case .asksOnlyForLeader: (plan(2, fault(.powerCut, at: 1)), "is healthy")
    case .excusesNothing: (plan(2, fault(.maintenance, at: 1)), "nothing has failed")
    }
  }
}
