// What some tests need of the machine. A test that lacks it is skipped with a reason.

import Foundation
import Testing

extension Trait where Self == ConditionTrait {
  static var needsRoot: Self { .enabled(if: getuid() == 0, "needs root") }

  static var needsNetworkNamespaces: Self {
    .enabled(if: TestNetwork.isAvailable, "needs network namespaces: root and iproute2")
  }

  /// - Parameter package: The Debian package that has the file.
  static func needs(_ path: String, from package: String) -> Self {
    .enabled(if: FileManager.default.fileExists(atPath: path), "needs \(path) from \(package)")
  }

  /// Requires that `unshare` succeeds with these arguments.
  static func needsUnshare(_ arguments: String...) -> Self {
    .enabled(
      if: succeeds(["unshare"] + arguments),
      "needs the permission for: unshare \(arguments.joined(separator: " "))")
  }
}

/// Runs a short command without output, and returns whether it exits with 0.
func succeeds(_ words: [String]) -> Bool {
  let process = Process()
  process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
  process.arguments = words
  process.environment = ["PATH": "/usr/sbin:/sbin:/usr/bin:/bin"]
  process.standardOutput = FileHandle.nullDevice
  process.standardError = FileHandle.nullDevice
  do { try process.run() } catch { return false }
  process.waitUntilExit()
  return process.terminationStatus == 0
}

/// The user who runs the tests, as the actor of an event names them.
let userName = NSUserName()
