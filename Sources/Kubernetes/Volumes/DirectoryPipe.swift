import Glibc
import Membership
import PlainText
import Platform

/// A program that reads or writes a directory at the other end of a pipe: `muster copy-folder`, or
/// tar for a node of release 0.4.0.
package struct DirectoryPipe: Sendable {
  /// The size of the pipe, and of what is read from it at a time.
  package static let partSize: Int = 1 << 20
  /// Owners, modes, links, attributes and holes are kept. SELinux's labels belong to the machine.
  private static let options = [
    "--numeric-owner", "--xattrs", "--xattrs-include=*", "--xattrs-exclude=security.selinux",
    "--blocking-factor=2048",
  ]

  /// How long one part may take, as when the program looks for holes or for changes.
  private static let partLimit = Duration.seconds(3600)

  private let end: Descriptor
  /// The directory in which the program runs.
  private let directory: String

  /// Runs `body` with a tar that writes the archive of a directory.
  static func packing(_ directory: String, _ body: (DirectoryPipe) async throws -> Void)
    async throws
  {
    let words = ["--create", "--format=posix", "--sparse", "--one-file-system"]
    let name = String(directory.split(separator: "/").last ?? "")
    try await run(
      ["tar"] + words + options + ["--file=-", name], in: FileSystem.parent(of: directory),
      isSource: true, body)
  }

  /// Runs `body` with a tar that unpacks an archive into a directory. GNU tar follows no link of
  /// the archive, and takes no name that leads out of the directory.
  static func unpacking(into directory: String, _ body: (DirectoryPipe) async throws -> Void)
    async throws
  {
    let words = [
      "--extract", "--same-permissions", "--read-full-records", "--warning=no-timestamp",
    ]
    try await run(["tar"] + words + options + ["--file=-"], in: directory, isSource: false, body)
  }

  /// Runs `body` with a pass of which one end is a pipe.
  static func copying(_ copy: DirectoryCopy, _ body: (DirectoryPipe) async throws -> Void)
    async throws
  {
    let isSource = copy.to == DirectoryCopy.pipe
    try await run(
      copy.command, in: FileSystem.parent(of: isSource ? copy.from : copy.to), isSource: isSource,
      body)
  }

  private static func run(
    _ words: [String], in directory: String, isSource: Bool,
    _ body: (DirectoryPipe) async throws -> Void
  ) async throws {
    guard let (reading, writing) = Descriptor.pipe(size: partSize) else {
      throw Failure.system("run", words[0])
    }
    let hasFailed = Shared(false)
    // A slow link may take days. A program that stalls ends at `partLimit`.
    var work = ProgramOptions.bulk(in: directory, limit: ProgramOptions.longest * 30)
    if isSource { work.outputPipe = writing } else { work.inputPipe = reading }
    // After a complaint, as of a full disk, tar would go on to the archive's end.
    work.mustStop = {
      hasFailed.value || !isSource && complaint(in: String(decoding: $0, as: UTF8.self)) != nil
    }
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
      let isFull = ["Wrote only", "No space left", DirectoryCopy.NoRoom.message].contains {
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
    let line = lines.first { $0.hasPrefix("tar: ") || $0.hasPrefix("error: ") }
    return line.map { escapedForDisplay(String($0.trimmingPrefix("error: ").prefix(400))) }
  }

  /// Returns the next part of the archive; nil at its end.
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

  /// Passes a part of the archive on.
  package func write(_ bytes: [UInt8]) async throws {
    try await LocalMachine.change(directory, within: Self.partLimit) { _ in
      guard FileSystem.write(bytes, to: end.number) else {
        throw Failure.system("write to", "the pipe")
      }
    }
  }
}
