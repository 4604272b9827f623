import EventLog
import Raft
import Testing

/// The state of a log after a crash.
struct RecoveredLog {
  var ending: LoadReport.Ending
  var boot: UInt64

  /// Opens a log without checks.
  static func opened(_ directory: String) throws -> RecoveredLog {
    let log = try EventLog.open(directory: directory, mode: .readWrite)
    defer { log.close() }
    return try RecoveredLog(log)
  }

  private init(_ log: EventLog) throws {
    ending = LoadReport.Ending(
      index: log.lastIndex, hash: try log.chainHash(at: log.lastIndex)?.description ?? "",
      term: log.hardState.term, vote: log.hardState.vote, commit: log.hardState.commit)
    boot = log.bootNumber
  }

  /// Opens a log and checks it against the load's output.
  ///
  /// The log must end as after the last acknowledged write or a later one, with that write's term
  /// and vote. The commit index must be at least the durable one, the chain whole, and the log not
  /// behind its vote file.
  static func checked(
    _ directory: String, _ report: LoadReport, after before: RecoveredLog, _ what: String
  ) throws -> RecoveredLog {
    let log = try EventLog.open(directory: directory, mode: .readWrite)
    defer { log.close() }
    let found = try RecoveredLog(log)
    let damage = try log.verify().damage
    #expect(damage == nil, "\(what)")
    #expect(!log.findings.contains { $0.isLogBehind }, "\(what): \(log.findings)")
    #expect(report.behind == 0, "\(what)")
    #expect(report.acknowledgedAfterFailure == 0, "\(what)")
    #expect(found.boot > max(before.boot, report.boot ?? 0), "\(what)")
    var endings = report.endings
    endings[0] = before.ending
    let isPossible = endings.contains { number, ending in
      var ending = ending
      ending.commit = found.ending.commit
      return number >= report.acknowledged && ending == found.ending
    }
    let acknowledged = endings[report.acknowledged]
    #expect(
      isPossible,
      """
      \(what): it ends as \(found.ending),
      acknowledged is write \(report.acknowledged): \(acknowledged as Any)
      """
    )
    #expect(found.ending.commit >= acknowledged?.commit ?? 0, "\(what)")
    #expect(found.ending.commit <= found.ending.index, "\(what)")
    return found
  }
}
