// Tests of the built executable. They run it with arguments, and check its output and exit code.

import Foundation
import Testing

/// One half of the tests. In one process they run one after another, because they share the
/// processors with their agents. `tools/test-lanes` runs several suites at a time, so a suite needs
/// ports of its own on a shared address (127.0.0.1, ::1).
@Suite("The program", .serialized)
struct Program {}

/// The other half, in parallel to the first: tests of failures, which mostly wait.
@Suite("The program in trouble", .serialized)
struct ProgramInTrouble {
  typealias CommandResult = Program.CommandResult
  typealias MusterProcess = Program.MusterProcess
  typealias TimeoutError = Program.TimeoutError
}

extension Program {
  /// The file named by `MUSTER`, or `muster` beside the test runner, or this package's debug build.
  static let executable: URL = {
    if let path = ProcessInfo.processInfo.environment["MUSTER"] {
      return URL(fileURLWithPath: path)
    }
    let sibling = URL(fileURLWithPath: CommandLine.arguments[0]).deletingLastPathComponent()
      .appendingPathComponent("muster")
    if FileManager.default.isExecutableFile(atPath: sibling.path) { return sibling }
    return URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
      .deletingLastPathComponent()
      .deletingLastPathComponent().appendingPathComponent(".build/debug/muster")
  }()

  /// The exit code and output of a command.
  struct CommandResult: CustomStringConvertible {
    var code: Int32
    var out: String
    var err: String
    var description: String { "exit code \(code)\nout: \(out)\nerr: \(err)" }
    /// The lines of standard output.
    var lines: [String] {
      out.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
    }
  }

  struct TimeoutError: Error, CustomStringConvertible {
    var description: String
  }

  /// A process that runs the executable.
  final class MusterProcess {
    let process = Process()
    private let directory: URL
    private let name: String

    /// - Parameters:
    ///   - environment: variables in addition to PATH. No others are inherited.
    ///   - launcher: a command that runs the executable, which is appended to it.
    init(
      _ arguments: [String], in directory: URL, environment: [String: String] = [:],
      input: String? = nil, launcher: [String] = [], program: URL = Program.executable
    ) throws {
      self.directory = directory
      name = UUID().uuidString
      let words = launcher + [program.path] + arguments
      process.executableURL = URL(fileURLWithPath: words[0])
      process.arguments = Array(words.dropFirst())
      process.environment = environment.merging(["PATH": "/usr/sbin:/sbin:/usr/bin:/bin"]) { $1 }
      var files = [
        try Self.file(directory, name + ".out"), try Self.file(directory, name + ".err"),
      ]
      // The child has its own descriptors. Foundation never closes ours, and crashes when a process
      // with more than about 1,360 open files starts another one.
      defer { for file in files { try? file.close() } }
      process.standardOutput = files[0]
      process.standardError = files[1]
      if let input {
        let file = directory.appendingPathComponent(name + ".in")
        try Data(input.utf8).write(to: file)
        files.append(try FileHandle(forReadingFrom: file))
        process.standardInput = files[2]
      } else {
        process.standardInput = FileHandle.nullDevice
      }
      try process.run()
    }

    private static func file(_ directory: URL, _ name: String) throws -> FileHandle {
      let url = directory.appendingPathComponent(name)
      try Data().write(to: url)
      return try FileHandle(forWritingTo: url)
    }

    var id: Int32 { process.processIdentifier }
    /// Kills the process if it still runs.
    func end() { if process.isRunning { kill(id, SIGKILL) } }
    var out: String { text(".out") }
    var err: String { text(".err") }
    private func text(_ suffix: String) -> String {
      (try? String(contentsOf: directory.appendingPathComponent(name + suffix), encoding: .utf8))
        ?? ""
    }

    /// Waits until the process exits. After `limit`, kills it and throws.
    func result(within limit: Duration = .seconds(240)) async throws -> CommandResult {
      guard try await process.ends(within: limit) else {
        let state = (try? String(contentsOfFile: "/proc/\(id)/stat", encoding: .utf8)) ?? "gone"
        kill(id, SIGKILL)
        throw TimeoutError(
          description: "muster \(process.arguments ?? []) did not end in \(limit) "
            + "(its process: \(state.prefix(30))): \(out)\(err)")
      }
      return CommandResult(code: process.terminationStatus, out: out, err: err)
    }
  }
}

extension Process {
  /// Waits until the process has exited, and returns false if it still runs after `limit`.
  func ends(within limit: Duration) async throws -> Bool {
    let start = ContinuousClock.now
    while isRunning {
      let waited = ContinuousClock.now - start
      guard waited < limit else { return false }
      try await Task.sleep(for: min(max(waited / 10, .milliseconds(5)), .milliseconds(100)))
    }
    return true
  }
}

/// Waits until `isTrue` returns true, and throws after `limit`.
///
/// Most conditions start a process, which takes processor time from the agents. So the pause
/// between two tries grows with the time waited, from 50 ms to 1 s.
/// - Parameter pause: A fixed pause instead, for a cheap condition that must be noticed at once.
func eventually(
  _ condition: String, within limit: Duration = .seconds(40), pause: Duration? = nil,
  _ isTrue: () async throws -> Bool
) async throws {
  let start = ContinuousClock.now
  while try await !isTrue() {
    let waited = ContinuousClock.now - start
    guard waited < limit else {
      throw Program.TimeoutError(description: "still not true after \(limit): \(condition)")
    }
    try await Task.sleep(for: pause ?? min(max(waited / 2, .milliseconds(50)), .seconds(1)))
  }
}
