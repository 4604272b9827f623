// Runs the user's program that checks a condition.

import FoundationEssentials
import Glibc
import Platform

enum Script {
  /// Runs a program until it ends, with `input` on its standard input and the index in
  /// `MUSTER_INDEX`. Its output goes to standard error.
  /// - Returns: its exit code, or 128 and the signal that ended it.
  /// - Throws: `Failure` if it cannot be started.
  static func run(_ path: String, at index: UInt64, input: String) throws -> Int32 {
    let file = FileManager.default.temporaryDirectory.appending(
      path: "muster-bisect-\(getpid()).json")
    try Data(input.utf8).write(to: file)
    // A file that remains is in the temporary directory, and the next step overwrites it.
    defer { try? FileManager.default.removeItem(at: file) }
    let input = open(file.path, O_RDONLY | O_CLOEXEC)
    defer { close(input) }
    let environment = ChildProcess.environment(setting: ["MUSTER_INDEX": "\(index)"])
    Terminal.noteOutput()
    guard
      let child = ChildProcess.start(
        path, [path], environment: environment, input: input, output: STDERR_FILENO)
    else { throw Failure.system("run", path) }
    return ChildProcess.exitCode(of: ChildProcess.wait(for: child))
  }
}
