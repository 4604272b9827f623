// The check of the cluster's backups.

import LocalNode
import Projections

extension DoctorCheck {
  static let backups = [
    DoctorCheck("BAK-01", "backups") { facts in
      guard let backup = facts.backup else {
        return .skip(facts.isWorker ? "a worker takes no backups" : "the agent does not tell")
      }
      let age = Age(milliseconds: backup.ageSeconds &* 1000)
      let finding =
        backup.exists ? "the newest is \(age) old" : "none since the cluster began \(age) ago"
      let command = facts.muster("backup cluster.backup")
      if let failure = backup.failure {
        return .warn("\(finding), and the scheduled one fails: \(failure)", next: command)
      }
      return backup.ageSeconds > backup.limitSeconds ? .warn(finding, fix: command) : .pass(finding)
    }
  ]
}
