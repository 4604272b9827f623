package import NodeKit
package import Platform

/// Runs `muster backup` in a child process, so that its memory, a damaged page and a file server
/// that hangs do not affect the agent.
package enum BackupProgram {
  /// The time that a backup may take.
  package static let limit: Duration = .seconds(3600)

  /// Returns the lines that it has printed.
  @discardableResult
  package static func run(
    _ arguments: [String], of directory: DataDirectory, _ options: ProgramOptions
  ) async throws -> [Substring] {
    let place = ["--data-dir", DataDirectory.absolute(directory.path)]
    let output = await LocalMachine.outcome(
      of: [ChildProcess.muster, "backup"] + arguments + place, options)
    guard output.code != 0 else { return output.errorLines + output.lines }
    if output.ending == .timedOut { throw Failure("it was not done after an hour") }
    guard let error = output.errors.firstRange(of: "error: ") else {
      throw output.failure(of: "muster backup")
    }
    throw Failure(String(output.errors[error.upperBound...].prefix { $0 != "\n" }))
  }
}
