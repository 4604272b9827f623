// The check of the cluster's backups.

import NodeKit
import Projections

extension DoctorCheck {
  static let backups = [
    DoctorCheck("BAK-01", "backups") { facts in
      if facts.file("restore.tmp") != nil, facts.file("identity/node.json") == nil,
        facts.file("identity.new/node.json") == nil
      {
        return .fail(
          "a restore has not finished, and the agent does not start before it has",
          next: facts.muster("restore FILE"))
      }
      guard let backup = facts.backup else {
        return .skip(facts.isWorker ? "a worker takes no backups" : "the agent does not tell")
      }
      let report = backup.report
      let command = facts.muster("backup cluster.backup")
      guard report.needsAttention else { return .pass(report.summary) }
      if !backup.exists, backup.failure == nil, backup.doubt == nil {
        return .warn(report.summary, next: facts.muster("set backup.to=TARGET"))
      }
      return backup.failure == nil && backup.doubt == nil
        ? .warn(report.summary, fix: command) : .warn(report.summary, next: command)
    }
  ]
}
