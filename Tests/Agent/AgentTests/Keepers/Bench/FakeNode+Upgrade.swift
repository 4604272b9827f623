import Basics
import Fakes
import Platform

@testable import Agent
@testable import Kubernetes
@testable import Membership

// A cluster of an earlier release, whose only node has just been upgraded.

extension FakeNode {
  private static let release = "0.8.0"

  private static func programs(_ number: UInt64) -> ProgramSet {
    ProgramSet("1.34.3 amd64 runc=\(Digest(words: [number, 0, 0, 0]))")!
  }

  /// Has the log say that a node runs the new release.
  func reportUpgrade(of n: UInt64) {
    log.append(
      .endpointRefreshed(
        .init(
          node: NodeID(n), endpoints: TestLog.record(n).endpoints, apiserverReady: false,
          version: Self.release)))
  }

  func makeDefaultsKeeper(
    settings: [String: String], ending stage: RolloutPosition.Stage = .finished
  ) -> DefaultsKeeper {
    reportUpgrade(of: 1)
    log.append(.setup(.settingsRecorded(Setting.list(settings))))
    return DefaultsKeeper(
      release: Self.release, log: log, isLeading: { true },
      begin: { try self.rollOut($0, ending: stage) })
  }

  /// - Parameter hasSource: whether the source has the pinned runc.
  func makePinKeeper(
    runc: Substring, hasSource: Bool = true, ending stage: RolloutPosition.Stage = .finished
  ) -> PinKeeper {
    reportUpgrade(of: 1)
    var settings = SettingTable.defaults
    settings[SettingKey.programs] = "\(Self.programs(1))"
    log.append(.setup(.settingsRecorded(Setting.list(settings))))
    let version = ProgramVersion(runc)!
    let isOld = version < Companion.runc.versions[0]
    return PinKeeper(
      release: Self.release, log: log, isInCharge: { _ in true },
      outdated: { [machine] _ in
        try machine.request("versions")
        return isOld ? [OutdatedProgram(companion: .runc, version: version)] : []
      },
      fetch: { _ in
        guard hasSource else { throw Failure("the mirror lacks it") }
        return Self.programs(2)
      }, begin: { try self.rollOut($0, ending: stage) })
  }

  private func rollOut(_ plan: RolloutPlan, ending stage: RolloutPosition.Stage) throws {
    try machine.work(plan.title)
    log.append(.setup(.rolloutBegun(plan)))
    let end = RolloutPosition(after: log.applied.version, stage: stage, problem: "n1 failed")
    log.append(.setup(.rolloutAdvanced(end)))
  }
}
