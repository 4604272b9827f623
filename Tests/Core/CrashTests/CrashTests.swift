import EventLog
import Foundation
import Raft
import TestSupport
import Testing

/// Kills a process under load, or cuts its power, again and again.
///
/// `CRASH_KILLS` and `CRASH_POWER_LOSSES` set how often, and `CRASH_SEED` sets the first seed.
/// Failures name their seed.
@Suite struct CrashTests {
  private static func number(_ name: String, _ standard: Int) -> Int {
    ProcessInfo.processInfo.environment[name].flatMap { Int($0) } ?? standard
  }

  /// The number of crashes that one log goes through.
  private static let perLog = 10
  private static let seed = UInt64(number("CRASH_SEED", 1))

  /// Returns a seed for each log that so many crashes need.
  private static func seeds(_ crashes: Int) -> [UInt64] {
    (0..<(crashes + perLog - 1) / perLog).map { seed &+ UInt64($0) }
  }

  static let kills = number("CRASH_KILLS", Search.size(short: 10, full: 100))
  static let powerLosses = number("CRASH_POWER_LOSSES", Search.size(short: 10, full: 30))

  @Test(
    "After kill -9 no acknowledged entry or vote is lost, and the chain of hashes is whole",
    arguments: seeds(kills))
  func killed(seed: UInt64) throws {
    let directory = try ScratchDirectory.withLog()
    var random = SplitMix64(seed: seed)
    var survivor = try RecoveredLog.opened(directory.log)
    for round in 0..<min(Self.perLog, Self.kills) {
      let load = try LoadProcess(directory, seed: random.next())
      load.kill(
        after: .random(in: 0...30_000, using: &random),
        andMicroseconds: .random(in: 0...3000, using: &random))
      let what = "seed \(seed), kill \(round)"
      #expect(load.wasKilled, "\(what): it ended by itself")
      #expect(load.report.failures.isEmpty, "\(what)")
      survivor = try RecoveredLog.checked(directory.log, load.report, after: survivor, what)
    }
  }

  @Test(
    "After a power failure no acknowledged write is lost, whatever the disk did to the others",
    .enabled(if: DiskShim.library != nil, "no C compiler (cc) here"), arguments: seeds(powerLosses))
  func powerLoss(seed: UInt64) throws {
    let directory = try ScratchDirectory.withLog()
    let trace = directory.path + "/trace"
    var random = SplitMix64(seed: seed)
    for round in 0..<min(Self.perLog, Self.powerLosses) {
      let before = try RecoveredLog.opened(directory.log)
      var image = try DurableImage(of: directory.log)
      let load = try LoadProcess(
        directory, seed: random.next(), writes: .random(in: 1...40, using: &random),
        disk: try DiskShim.environment(directory, trace: trace))
      load.process.waitUntilExit()
      #expect(load.process.terminationStatus == 0)
      let requests = try DiskRequest.read(trace)
      let kinds = Set(requests.map(\.kind))
      #expect(kinds.isSuperset(of: [.write, .durableWrite, .sync, .output]))
      let end = Int.random(in: 0...requests.count, using: &random)
      var said = Data()
      for request in requests[..<end] {
        image.take(request)
        if request.kind == .output { said += request.bytes }
      }
      image.losePower(&random)
      try image.write(to: directory.log)
      _ = try RecoveredLog.checked(
        directory.log, LoadReport(String(decoding: said, as: UTF8.self)), after: before,
        "seed \(seed), power failure \(round) at request \(end) of \(requests.count)")
    }
  }
}
