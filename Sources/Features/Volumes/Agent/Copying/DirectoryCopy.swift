import Basics
import FoundationEssentials
import Glibc
import Platform

/// One pass that brings the copy of a directory up to date. It runs as `muster copy-folder`, so
/// that the agent's memory does not grow with the number of files.
package struct DirectoryCopy: Codable, Sendable {
  /// The regular files of a directory, and their sizes.
  package struct Total: Codable, Equatable, Sendable {
    var files = 0
    var bytes: Int64 = 0
    /// In place of the others, the answer of a pass that only compares.
    var isUnchanged: Bool?
  }

  /// Ends a pass at the first change.
  private final class ChangeFinder: DirectorySink {
    struct Found: Error {}

    func apply(_ change: DirectoryChange) throws { throw Found() }
    func clone(_ file: Int32) -> Bool { false }
  }

  /// Stands for standard input or output in place of a directory.
  static let pipe = "-"

  /// The disk has no room for the copy.
  struct NoRoom: Error, CustomStringConvertible {
    /// A child process reports the error with this line.
    static let message = "there is no room for a copy"

    var description: String { Self.message }
  }

  var from: String
  var to: String
  /// The file that says what the copy has. It is gone after a pass that has failed.
  var memory = ""
  /// Whether no program writes meanwhile. Only after such a pass is the copy of one moment.
  var isLast = false
  /// The shares of the entries that it compares although they seem unchanged, numbered from 1.
  var doubtedShares: [Int] = []
  /// What has to stay free on the disk.
  var reserve = DiskAmount()
  /// Whether it fails unless the copy shares the blocks of the original.
  var onlyClones = false
  /// Whether it writes nothing, and only says whether anything has changed since the last pass.
  var onlyCompares: Bool?

  var command: [String] {
    get throws {
      [ChildProcess.muster, "copy-folder", String(decoding: try JSON.encode(self), as: UTF8.self)]
    }
  }

  /// Repeats a pass for as long as that makes it notably shorter, and so leaves little for the
  /// last.
  /// - Returns: the time that it took in the end.
  @discardableResult
  package static func catchUp(_ pass: () async throws -> Void) async throws -> Duration {
    var previous: Duration?
    while true {
      let start = MonotonicClock.now()
      try await pass()
      let time = MonotonicClock.now() - start
      if time < .seconds(1) || previous.map({ time > $0 / 2 }) == true { return time }
      previous = time
    }
  }

  /// Has a child process make the pass.
  func runInChild(_ options: ProgramOptions) async throws -> Total {
    let output = await LocalMachine.outcome(of: try command, options)
    try Task.checkCancellation()
    if let complaint = DirectoryPipe.complaint(in: output.errors) {
      if complaint == NoRoom.message { throw NoRoom() }
      throw Failure(complaint)
    }
    guard output.code == 0, let line = output.lines.last else {
      throw output.failure(of: "muster copy-folder")
    }
    return try JSON.decode(Total.self, Array(line.utf8))
  }

  /// Makes the pass.
  /// - Returns: nil if one end is a pipe.
  package func run(input: Int32 = 0, output: Int32 = 1) throws -> Total? {
    guard from != Self.pipe else {
      try ChangeStream(dup(input), isWritten: false).play(to: DirectoryWriter(self))
      return nil
    }
    guard onlyCompares != true else { return Total(isUnchanged: try isUnchanged()) }
    let stream = to == Self.pipe ? try ChangeStream(dup(output), isWritten: true) : nil
    let reader = try DirectoryReader(
      to: stream ?? DirectoryWriter(self), known: takeManifest(), isLast: isLast)
    try reader.read(from)
    try store(reader.remembered)
    try stream?.end()
    return stream == nil ? reader.total : nil
  }

  private func store(_ remembered: CopyManifest) throws {
    let file = open(memory, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
    guard file >= 0 else { throw Failure.system("write", memory) }
    defer { close(file) }
    guard FileSystem.write(Array(remembered.data), to: file) else {
      throw Failure.system("write", memory)
    }
  }

  private func isUnchanged() throws -> Bool {
    let reader = DirectoryReader(to: ChangeFinder(), known: try manifest(), isLast: false)
    do { try reader.read(from) } catch is ChangeFinder.Found { return false }
    return !reader.hasDoubts
  }

  private func manifest() throws -> CopyManifest {
    guard try PathReader.exists(memory) else { return CopyManifest() }
    let file = open(memory, O_RDONLY | O_CLOEXEC)
    guard file >= 0 else { throw Failure.system("read", memory) }
    defer { close(file) }
    guard let bytes = FileSystem.read(file) else { throw Failure.system("read", memory) }
    return CopyManifest(Data(bytes))
  }

  private func takeManifest() throws -> CopyManifest {
    var known = try manifest()
    guard unlink(memory) == 0 || errno == ENOENT else { throw Failure.system("remove", memory) }
    guard try to == Self.pipe || PathReader.exists(to) else { return CopyManifest() }
    known.forget(shares: doubtedShares)
    return known
  }
}
