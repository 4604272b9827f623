import Foundation

/// A new, private directory for a test. It is removed with its content when this object goes.
package final class ScratchDirectory: Sendable {
  /// Its path without symbolic links, as the kernel reports it.
  package let path: String

  package init() throws {
    let parent = FileManager.default.temporaryDirectory.resolvingSymlinksInPath().path
    path = parent + "/muster-test-" + UUID().uuidString
    try FileManager.default.createDirectory(
      atPath: path, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
  }

  deinit { try? FileManager.default.removeItem(atPath: path) }

  /// Returns the path of an entry, which need not exist.
  package func file(_ name: String) -> String { path + "/" + name }
}
