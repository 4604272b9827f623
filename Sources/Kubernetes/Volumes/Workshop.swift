import Glibc
import Membership
import Platform

/// Runs the programs that go through whole volumes.
///
/// The agent is the first to get a processor, and the last to be killed for memory. These programs
/// must not inherit that, so each gets a scope of systemd, which ends with the agent.
enum Workshop {
  /// How a program has ended.
  struct Output {
    var code: Int32
    /// The lines of its standard output, and of its standard error.
    var lines: [Substring]
    var errors: [Substring]
    var hasTimedOut = false

    /// What it said last, for a message.
    var lastWords: String {
      escapedForDisplay(String((errors.last ?? lines.last)?.prefix(300) ?? "exit code \(code)"))
    }
  }

  /// The limit for work whose time grows with the data.
  static let longest = Duration.seconds(86_400)

  /// This program, also after its package was upgraded.
  static var muster: String { "/proc/\(getpid())/exe" }

  private static let scope: [String] = {
    let groups = (ProcFiles.text("/proc/self/cgroup") ?? "").split(separator: "\n")
    let unit = groups.compactMap { $0.split(separator: "/").last }.first {
      $0.hasSuffix(".service")
    }
    guard ServiceNotification.isRunBySystemd, let unit else { return [] }
    return [
      "systemd-run", "--quiet", "--scope", "--collect", "--description=a job of muster on volumes",
      "--property=CPUWeight=50", "--property=BindsTo=\(unit)", "--property=TimeoutStopSec=5", "--",
    ]
  }()

  /// Returns the words that run a program in a folder. They travel in variables, since systemd-run
  /// of some releases replaces what follows a dollar sign.
  static func command(_ words: [String], in folder: String = "/") -> (
    words: [String], variables: [String: String]
  ) {
    let script =
      "echo 200 >/proc/self/oom_score_adj; cd \(shellQuoted(folder)) && exec "
      + words.map(shellQuoted).joined(separator: " ")
    let shell = ["sh", "-c", "eval \"`printenv JOB_SCRIPT`\""]
    return (["/usr/bin/env"] + scope + shell, ["JOB_SCRIPT": script, "TZ": "UTC", "LC_ALL": "C"])
  }

  /// Runs a program to its end, or until its time is up.
  static func run(
    _ words: [String], in folder: String = "/", limit: Duration, input: String = "",
    variables: [String: String] = [:]
  ) async throws -> Output {
    let timeout = ["timeout", "--kill-after=5", "\(limit.components.seconds)"]
    let command = command(timeout + words, in: folder)
    var options = ChildProcess.Options(input: input, limit: limit + .seconds(30))
    options.variables = variables.merging(command.variables) { given, _ in given }
    do {
      let deadline = Deadline(after: limit)
      let answer = try await ChildProcess.output(of: command.words, options)
      let code = ChildProcess.exitCode(of: answer.status)
      // timeout(1) kills itself with a program that has not ended at its first signal.
      return Output(
        code: code, lines: answer.text.split(whereSeparator: \.isNewline),
        errors: answer.errors.split(whereSeparator: \.isNewline),
        hasTimedOut: code == 124 || (code == 128 + SIGKILL && deadline.hasPassed))
    } catch {
      try Task.checkCancellation()
      throw error
    }
  }

  /// Makes all that was written to the disk of a folder durable.
  static func sync(_ folder: String) async throws {
    let output = try await run(["sync", "--file-system", folder], limit: longest)
    guard output.code == 0 else { throw Failure(output.lastWords) }
  }
}
