import EventLog
import Foundation

/// A directory for a log, which is deleted after the test.
final class TestDirectory: Sendable {
  let path: String
  var log: String { path + "/log" }

  init() throws {
    // `Shim/disk.c` compares paths with those of the kernel, which have no links.
    path =
      URL(fileURLWithPath: NSTemporaryDirectory()).resolvingSymlinksInPath().path
      + "/crash-tests-" + UUID().uuidString
    try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
  }

  /// Creates a directory with a new, empty log.
  static func withLog() throws -> TestDirectory {
    let directory = try TestDirectory()
    try EventLog.create(directory: directory.log, identity: LogIdentity(cluster: 1, node: 2))
    return directory
  }

  deinit { try? FileManager.default.removeItem(atPath: path) }
}
