import CLinux
import Glibc
import Membership
import NIOPosix
import Platform

/// A running tar at the other end of a pipe. A thread of its own does the calls that block.
package final class TarPipe: Sendable {
  /// The size of the pipe, and of what is read from it at a time.
  package static let partSize: Int = 1 << 20
  /// Owners, modes, links, attributes and holes are kept. SELinux's labels belong to the machine.
  private static let options = [
    "--numeric-owner", "--xattrs", "--xattrs-include=*", "--xattrs-exclude=security.selinux",
    "--blocking-factor=2048",
  ]

  private let thread = NIOThreadPool(numberOfThreads: 1)
  private let end: Int32
  /// Has what tar says.
  private let messages: Int32
  private let child: Int32

  /// Runs `body` with a tar that writes the archive of a folder.
  static func packing(_ folder: String, _ body: (TarPipe) async throws -> Void) async throws {
    let words = ["--create", "--format=posix", "--sparse", "--one-file-system"]
    let name = String(folder.split(separator: "/").last ?? "")
    let pipe = try TarPipe(
      words + options + ["--file=-", name], in: FileSystem.parent(of: folder), isSource: true)
    try await pipe.run(body)
  }

  /// Runs `body` with a tar that unpacks an archive into a folder. GNU tar follows no link of the
  /// archive, and takes no name that leads out of the folder.
  static func unpacking(into folder: String, _ body: (TarPipe) async throws -> Void) async throws {
    let words = [
      "--extract", "--same-permissions", "--read-full-records", "--warning=no-timestamp",
    ]
    try await TarPipe(words + options + ["--file=-"], in: folder, isSource: false).run(body)
  }

  private init(_ words: [String], in folder: String, isSource: Bool) throws {
    var ends: [Int32] = [0, 0]
    guard clinux_pipe(&ends, Int32(Self.partSize)) == 0 else { throw Failure.system("run", "tar") }
    // tar and the thread both wait for the pipe.
    for end in ends { _ = fcntl(end, F_SETFL, 0) }
    end = ends[isSource ? 0 : 1]
    let other = ends[isSource ? 1 : 0]
    defer { close(other) }
    messages = clinux_memory_file("tar")
    // A child's output and its errors share one descriptor, so the archive uses that of its input.
    let redirection = isSource ? " >&0" : ""
    let script = "exec tar \"$@\"\(redirection)"
    let command = Workshop.command(["sh", "-c", script, "sh"] + words, in: folder)
    let variables = command.variables.map { "\($0)=\($1)" } + [ChildProcess.searchPath]
    guard
      let started = ChildProcess.start(
        command.words[0], command.words, environment: variables, input: other, output: messages,
        .ownGroup(openFiles: 0))
    else {
      let failure = Failure.system("run", "tar")
      close(end)
      close(messages)
      throw failure
    }
    child = started
    thread.start()
  }

  private func run(_ body: (TarPipe) async throws -> Void) async throws {
    defer {
      thread.shutdownGracefully { _ in }
      close(messages)
    }
    var failure: (any Error)?
    do {
      try await withTaskCancellationHandler {
        try await body(self)
      } onCancel: {
        kill(-child, SIGKILL)
      }
    } catch {
      failure = error
      kill(-child, SIGKILL)
    }
    close(end)
    let status = try await uncancelled {
      try await self.thread.runIfActive { ChildProcess.wait(for: self.child) }
    }
    try Task.checkCancellation()
    // If tar has given up, it knows better why than the broken pipe does.
    if status != 0, let line = ChildProcess.lastLines(of: messages).first {
      let isFull = ["Wrote only", "No space left"].contains { line.firstRange(of: $0) != nil }
      throw Failure(isFull ? "the disk of its volumes is full" : line)
    }
    if let failure { throw failure }
    guard status == 0 else { throw Failure("tar \(ChildProcess.ending(status))") }
  }

  /// Returns the next part of the archive; nil at its end.
  package func next() async throws -> [UInt8]? {
    try await thread.runIfActive { [end] in
      var bytes = [UInt8](repeating: 0, count: Self.partSize)
      var count = read(end, &bytes, bytes.count)
      while count < 0, errno == EINTR { count = read(end, &bytes, bytes.count) }
      guard count >= 0 else { throw Failure.system("read from", "tar") }
      bytes.removeLast(bytes.count - count)
      return bytes.isEmpty ? nil : bytes
    }
  }

  /// Passes a part of the archive on.
  /// - Throws: also if tar complains, as of a full disk. It would go on to the archive's end.
  package func write(_ bytes: [UInt8]) async throws {
    try await thread.runIfActive { [end, messages] in
      guard FileSystem.write(bytes, to: end) else { throw Failure.system("write to", "tar") }
      guard FileStatus(descriptor: messages)?.size == 0 else { throw Failure("tar has failed") }
    }
  }
}
