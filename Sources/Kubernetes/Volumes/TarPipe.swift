import Glibc
import Membership
import Platform

/// A running tar at the other end of a pipe.
package struct TarPipe: Sendable {
  /// The size of the pipe, and of what is read from it at a time.
  package static let partSize: Int = 1 << 20
  /// Owners, modes, links, attributes and holes are kept. SELinux's labels belong to the machine.
  private static let options = [
    "--numeric-owner", "--xattrs", "--xattrs-include=*", "--xattrs-exclude=security.selinux",
    "--blocking-factor=2048",
  ]

  /// How long tar may take for one part, as when it looks for the holes of a large file.
  private static let partLimit = Duration.seconds(3600)

  private let end: Descriptor
  /// The folder that tar reads or writes.
  private let folder: String

  /// Runs `body` with a tar that writes the archive of a folder.
  static func packing(_ folder: String, _ body: (TarPipe) async throws -> Void) async throws {
    let words = ["--create", "--format=posix", "--sparse", "--one-file-system"]
    let name = String(folder.split(separator: "/").last ?? "")
    try await run(
      words + options + ["--file=-", name], in: FileSystem.parent(of: folder), isSource: true, body)
  }

  /// Runs `body` with a tar that unpacks an archive into a folder. GNU tar follows no link of the
  /// archive, and takes no name that leads out of the folder.
  static func unpacking(into folder: String, _ body: (TarPipe) async throws -> Void) async throws {
    let words = [
      "--extract", "--same-permissions", "--read-full-records", "--warning=no-timestamp",
    ]
    try await run(words + options + ["--file=-"], in: folder, isSource: false, body)
  }

  private static func run(
    _ words: [String], in folder: String, isSource: Bool, _ body: (TarPipe) async throws -> Void
  ) async throws {
    guard let (reading, writing) = Descriptor.pipe(size: partSize) else {
      throw Failure.system("run", "tar")
    }
    let hasFailed = Shared(false)
    // A slow link may take days. A tar that stalls ends at `partLimit`.
    var work = ProgramOptions.bulk(in: folder, limit: ProgramOptions.longest * 30)
    if isSource { work.outputPipe = writing } else { work.inputPipe = reading }
    // After a complaint, as of a full disk, tar would go on to the archive's end.
    work.mustStop = {
      hasFailed.value || !isSource && complaint(in: String(decoding: $0, as: UTF8.self)) != nil
    }
    async let tar = { [work] in
      defer { (isSource ? writing : reading).close() }
      return await LocalMachine.outcome(of: ["tar"] + words, work)
    }()

    let pipe = TarPipe(end: isSource ? reading : writing, folder: folder)
    var failure: (any Error)?
    do {
      try await body(pipe)
      pipe.end.close()
    } catch {
      failure = error
      hasFailed.replace(by: true)
    }
    let output = await tar
    try Task.checkCancellation()
    // If tar has given up, it knows better why than the broken pipe does.
    if output.code != 0, let line = complaint(in: output.errors) {
      let isFull = ["Wrote only", "No space left"].contains { line.firstRange(of: $0) != nil }
      throw Failure(isFull ? "the disk of its volumes is full" : line)
    }
    if let failure, output.code == 0 || output.ending == .stopped { throw failure }
    guard output.code == 0 else { throw output.failure(of: "tar") }
  }

  /// Returns tar's first whole line. Other lines are notices, as of the dynamic linker.
  private static func complaint(in errors: String) -> String? {
    let lines = errors.split(separator: "\n", omittingEmptySubsequences: false).dropLast()
    return lines.first { $0.hasPrefix("tar: ") }.map { escapedForDisplay(String($0.prefix(400))) }
  }

  /// Returns the next part of the archive; nil at its end.
  package func next() async throws -> [UInt8]? {
    try await LocalMachine.read(folder, within: Self.partLimit) { _ in
      var bytes = [UInt8](repeating: 0, count: Self.partSize)
      var count = read(end.number, &bytes, bytes.count)
      while count < 0, errno == EINTR { count = read(end.number, &bytes, bytes.count) }
      guard count >= 0 else { throw Failure.system("read from", "tar") }
      bytes.removeLast(bytes.count - count)
      return bytes.isEmpty ? nil : bytes
    }
  }

  /// Passes a part of the archive on.
  package func write(_ bytes: [UInt8]) async throws {
    try await LocalMachine.change(folder, within: Self.partLimit) { _ in
      guard FileSystem.write(bytes, to: end.number) else { throw Failure.system("write to", "tar") }
    }
  }
}
