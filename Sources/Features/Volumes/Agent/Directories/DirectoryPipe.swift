import Basics
import Glibc
import Membership
import Platform

/// `muster copy-folder` at the other end of a pipe, where it reads or writes a directory.
package struct DirectoryPipe: Sendable {
  /// The size of the pipe, and of what is read from it at a time.
  package static let partSize: Int = 1 << 20
  /// How long one part may take, as when the program looks for holes or for changes.
  private static let partLimit = Duration.seconds(3600)

  private let end: Descriptor
  /// The directory in which the program runs.
  private let directory: String

  /// Runs `body` with a pass of which one end is a pipe.
  static func copying(_ copy: DirectoryCopy, _ body: (DirectoryPipe) async throws -> Void)
    async throws
  {
    let isSource = copy.to == DirectoryCopy.pipe
    let directory = FileSystem.parent(of: isSource ? copy.from : copy.to)
    let words = try copy.command
    guard let (reading, writing) = Descriptor.pipe(size: partSize) else {
      throw Failure.system("run", words[0])
    }
    let hasFailed = Shared(false)
    // A slow link may take days. A program that stalls ends at `partLimit`.
    var work = ProgramOptions.bulk(in: directory, limit: ProgramOptions.longest * 30)
    if isSource { work.outputPipe = writing } else { work.inputPipe = reading }
    work.mustStop = { _ in hasFailed.value }
    async let program = { [work] in
      defer { (isSource ? writing : reading).close() }
      return await LocalMachine.outcome(of: words, work)
    }()

    let pipe = DirectoryPipe(end: isSource ? reading : writing, directory: directory)
    var failure: (any Error)?
    do {
      try await body(pipe)
      pipe.end.close()
    } catch {
      failure = error
      hasFailed.replace(by: true)
    }
    let output = await program
    try Task.checkCancellation()
    // If the program has given up, it knows better why than the broken pipe does.
    if output.code != 0, let line = complaint(in: output.errors) {
      let isFull = ["No space left", DirectoryCopy.NoRoom.message].contains {
        line.firstRange(of: $0) != nil
      }
      throw Failure(isFull && !isSource ? "the disk of its volumes is full" : line)
    }
    if let failure, output.code == 0 || output.ending == .stopped { throw failure }
    guard output.code == 0 else { throw output.failure(of: words[0]) }
  }

  /// Returns the program's first whole line. Other lines are notices, as of the dynamic linker.
  static func complaint(in errors: String) -> String? {
    let lines = errors.split(separator: "\n", omittingEmptySubsequences: false).dropLast()
    let line = lines.first { $0.hasPrefix("error: ") }
    return line.map { escapedForDisplay(String($0.trimmingPrefix("error: ").prefix(400))) }
  }

  /// Returns the next part of the stream; nil at its end.
  package func next() async throws -> [UInt8]? {
    try await LocalMachine.read(directory, within: Self.partLimit) { _ in
      var bytes = [UInt8](repeating: 0, count: Self.partSize)
      var count = read(end.number, &bytes, bytes.count)
      while count < 0, errno == EINTR { count = read(end.number, &bytes, bytes.count) }
      guard count >= 0 else { throw Failure.system("read from", "the pipe") }
      bytes.removeLast(bytes.count - count)
      return bytes.isEmpty ? nil : bytes
    }
  }

  /// Passes a part of the stream on.
  package func write(_ bytes: [UInt8]) async throws {
    try await LocalMachine.change(directory, within: Self.partLimit) { _ in
      guard FileSystem.write(bytes, to: end.number) else {
        throw Failure.system("write to", "the pipe")
      }
    }
  }
}
