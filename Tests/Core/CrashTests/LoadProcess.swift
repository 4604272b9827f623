import Foundation
import TestSupport
import Testing

/// A running `log-load` or `datastore-load` process that writes one log.
final class LoadProcess {
  /// The program beside the test runner, or else in this package's debug build.
  private static func executable(_ name: String) -> URL {
    let beside = URL(fileURLWithPath: CommandLine.arguments[0]).deletingLastPathComponent()
      .appendingPathComponent(name)
    if FileManager.default.isExecutableFile(atPath: beside.path) { return beside }
    return URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
      .deletingLastPathComponent()
      .deletingLastPathComponent().appendingPathComponent(".build/debug/\(name)")
  }

  let process = Process()
  private let outputFile: String

  /// - Parameters:
  ///   - writes: the number of writes; 0 to go on until the process is killed.
  ///   - disk: the variables that put a shim between the process and its disk
  ///     (`DiskShim.environment`).
  convenience init(
    _ directory: ScratchDirectory, seed: UInt64, writes: Int = 0, disk: [String: String] = [:]
  ) throws {
    try self.init(
      directory, program: "log-load", arguments: ["\(seed)", "\(writes)"], disk: disk)
  }

  init(
    _ directory: ScratchDirectory, program: String, arguments: [String], disk: [String: String]
  ) throws {
    outputFile = directory.path + "/output"
    try Data().write(to: URL(fileURLWithPath: outputFile))
    process.executableURL = Self.executable(program)
    process.arguments = [directory.log] + arguments
    process.environment = disk.merging(["SWIFT_BACKTRACE": "enable=no"]) { $1 }
    let file = try FileHandle(forWritingTo: URL(fileURLWithPath: outputFile))
    // The child has its own descriptor, and Foundation would never close this one.
    defer { try? file.close() }
    process.standardOutput = file
    try process.run()
  }

  /// What the process has printed so far.
  var output: String { (try? String(contentsOfFile: outputFile, encoding: .utf8)) ?? "" }
  var report: LoadReport { LoadReport(output) }

  /// Kills the process some time after it has printed so many bytes, unless it ends before.
  func kill(after bytes: Int, andMicroseconds delay: UInt32) {
    while process.isRunning {
      var status = stat()
      if stat(outputFile, &status) == 0, status.st_size >= bytes { break }
      usleep(200)
    }
    usleep(delay)
    if process.isRunning { Foundation.kill(process.processIdentifier, SIGKILL) }
    process.waitUntilExit()
  }

  var wasKilled: Bool {
    process.terminationReason == .uncaughtSignal && process.terminationStatus == SIGKILL
  }
}

/// The output of `log-load`: the possible ends of the log, and which writes were acknowledged.
struct LoadReport {
  /// How the log ends after a write, with the lowest commit index that may be durable then.
  struct Ending: Equatable {
    var index: UInt64
    var hash: String
    var term: UInt64
    var vote: UInt64
    var commit: UInt64
  }

  var boot: UInt64?
  var behind = 0
  /// The ends of the log by the number of the write.
  var endings: [Int: Ending] = [:]
  /// The last write that was acknowledged; 0 if none was.
  var acknowledged = 0
  var failures: [String] = []
  /// The number of writes that were acknowledged after a final error.
  var acknowledgedAfterFailure = 0

  /// Parses the output, except for an incomplete last line.
  init(_ text: String) {
    for line in text.split(separator: "\n", omittingEmptySubsequences: false).dropLast() {
      let words = line.split(separator: " ")
      guard let kind = words.first else { continue }
      let numbers = words.map { UInt64($0) ?? 0 }
      switch (kind, words.count) {
      case ("o", 3):
        boot = numbers[1]
        behind = Int(numbers[2])
      case ("s", 7):
        endings[Int(numbers[1])] = Ending(
          index: numbers[2], hash: String(words[3]), term: numbers[4], vote: numbers[5],
          commit: numbers[6])
      case ("a", 2):
        acknowledged = max(acknowledged, Int(numbers[1]))
        if failures.contains(where: { $0 != "diskFull" }) { acknowledgedAfterFailure += 1 }
      case ("f", 3): failures.append(String(words[2]))
      default: failures.append("said \(line)")
      }
    }
  }
}
