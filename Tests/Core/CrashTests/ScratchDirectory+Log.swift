import EventLog
import Foundation
import TestSupport

extension ScratchDirectory {
  var log: String { file("log") }

  /// Creates a directory with a new, empty log.
  static func withLog() throws -> ScratchDirectory {
    let directory = try ScratchDirectory()
    try EventLog.create(directory: directory.log, identity: LogIdentity(cluster: 1, node: 2))
    return directory
  }
}
