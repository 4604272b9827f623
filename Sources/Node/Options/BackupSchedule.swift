// The option `backup`: every 6h, keep 12, to DIRECTORY.

import Basics
import Membership
package import Platform

/// When an agent takes backups, and where it keeps them.
package struct BackupSchedule: Equatable, Sendable {
  /// The time between two backups.
  package var interval: Duration
  /// The number of backups that stay.
  package var kept: Int
  package var directory: String

  /// Creates the schedule of a server without the option.
  package init(usualIn directory: String) {
    interval = .seconds(6 * 3600)
    kept = 8
    self.directory = directory
  }

  /// Parses the option. The directory comes last, so it may have commas and spaces.
  /// - Throws: `Failure` with exit code 2.
  package init(parsing text: String) throws(Failure) {
    func wrong(_ why: String) -> Failure {
      Failure("--backup \(quoted(text)): \(why)", .usage)
    }
    let values = zip(["every ", "keep ", "to "], text.split(separator: ",", maxSplits: 2))
      .compactMap { word, clause -> String? in
        let clause = clause.drop { $0 == " " }
        return clause.hasPrefix(word) ? String(clause.dropFirst(word.count)) : nil
      }
    guard values.count == 3 else {
      throw wrong("a schedule is like \"every 6h, keep 12, to /mnt/backups\"")
    }
    do {
      interval = try DurationText.parse(values[0])
    } catch {
      throw wrong("\(error)")
    }
    guard let count = Int(values[1]), count > 0 else { throw wrong("keep 1 backup or more") }
    guard values[2].hasPrefix("/"), isPrintable(values[2]) else {
      throw wrong("the directory must be a path that begins with /")
    }
    kept = count
    directory = values[2]
  }
}
