import EventLog
import Foundation
import TestSupport
import Testing

/// Disk errors that happen once, for a while or for good.
@Suite(.enabled(if: DiskShim.library != nil, "no C compiler (cc) here"))
struct DiskFaultTests {
  /// Runs thirty writes on a failing disk, and checks the log that remains.
  private func run(failing failure: String) throws -> (code: Int32, report: LoadReport) {
    let directory = try ScratchDirectory.withLog()
    let before = try RecoveredLog.opened(directory.log)
    let load = try LoadProcess(
      directory, seed: 7, writes: 30, disk: try DiskShim.environment(directory, failure: failure))
    load.process.waitUntilExit()
    #expect(load.process.terminationReason == .exit, "\(failure)")
    let report = load.report
    _ = try RecoveredLog.checked(directory.log, report, after: before, failure)
    return (load.process.terminationStatus, report)
  }

  @Test(
    "After the first failed sync nothing is acknowledged, and the process ends",
    arguments: 1...16)
  func syncFails(first: Int) throws {
    // One EIO: the next sync would succeed, although the data of the failed one is lost.
    let (code, report) = try run(failing: "s \(first) 1 5")
    if report.failures.isEmpty {
      #expect(code == 0)
      #expect(report.acknowledged == 30)
    } else {
      #expect(code == 74)
      #expect(report.failures.allSatisfy { $0 == "syncFailed" })
    }
    #expect(first > 3 || !report.failures.isEmpty, "there was no sync to fail")
  }

  @Test(
    "After the first failed write nothing is acknowledged, unless another way of writing works",
    arguments: 1...16)
  func writeFails(first: Int) throws {
    let (code, report) = try run(failing: "w \(first) 1 5")
    #expect(code == (report.failures.isEmpty ? 0 : 74))
    // If the log could not be opened, any error is allowed.
    #expect(report.boot == nil || report.failures.allSatisfy { $0 == "syncFailed" })
    #expect(!report.failures.isEmpty || report.acknowledged == 30)
  }

  @Test("A disk that becomes read-only ends the process", arguments: [1, 4, 9, 14])
  func readOnly(first: Int) throws {
    let (code, report) = try run(failing: "a \(first) 1000000 30")
    #expect(code == 74)
    #expect(!report.failures.isEmpty)
    #expect(!report.failures.contains("diskFull"))
  }

  @Test(
    "Writes fail on a full disk, and once there is space the same process writes them all",
    arguments: [1, 2, 4], [2, 5, 6, 7, 9, 12, 15, 18])
  func diskFull(times: Int, first: Int) throws {
    let (code, report) = try run(failing: "w \(first) \(times) 28")
    if report.failures.contains("syncFailed") {
      // Half a meta page was written, so it is unknown which commit is the last.
      #expect(code == 74)
    } else if report.boot == nil {
      #expect(report.failures == ["diskFull"])
    } else {
      #expect(code == 0)
      #expect(report.acknowledged == 30)
    }
  }
}
