import Basics
import Glibc

/// The one way to other programs, and to paths that muster does not own.
///
/// Each call has a thread of its own, and a time limit that holds even if that thread never
/// returns. Nil means that something is not there. What could not be read throws.
package enum LocalMachine {
  /// Tests replace it for a task and its children.
  @TaskLocal package static var access: any MachineAccess = SystemAccess()

  // MARK: Programs

  /// Runs a program, and returns its standard output.
  /// - Throws: `Failure` with the program's own words unless it exits with 0.
  @discardableResult
  package static func run(_ words: [String], _ options: ProgramOptions = .init()) async throws
    -> String
  {
    let output = try await attempt(words, options)
    guard output.code == 0 else { throw output.failure(of: words[0]) }
    return output.text
  }

  /// Runs a program whose exit code the caller judges.
  /// - Throws: `Failure` if it cannot be started, or has not ended by itself.
  package static func attempt(_ words: [String], _ options: ProgramOptions = .init()) async throws
    -> ProgramOutput
  {
    let output = await outcome(of: words, options)
    switch output.ending {
    case .exited, .signalled: return output
    case .stopped: throw CancellationError()
    case .timedOut, .flooded, .unstarted: throw output.failure(of: words[0])
    }
  }

  /// Runs a program for a caller that judges every kind of ending.
  package static func outcome(of words: [String], _ options: ProgramOptions) async -> ProgramOutput
  {
    Task.isCancelled ? ProgramOutput(.stopped) : await access.run(words, options)
  }

  /// Returns the error for output that muster cannot read. It names the program's version, and no
  /// cause.
  /// - Parameters:
  ///   - command: what has printed it, as the operator would type it.
  ///   - versionCommand: the words that print that program's version.
  package static func unknownAnswer(of command: String, _ text: String, versionCommand: [String])
    async -> Failure
  {
    let answer = await outcome(of: versionCommand, .init())
    let version = (answer.code == 0 ? answer.lines.first : nil) ?? "version unknown"
    return Failure(
      "`\(command)` (\(escapedForDisplay(String(version), upTo: 100))) answers in a form that "
        + "muster does not know: \(quoted(String(text.prefix(200)))). Upgrade muster, or use an "
        + "earlier version of that program")
  }

  /// Returns the path of a standard program; nil if it is not installed.
  package static func find(_ program: String) -> String? { access.find(program) }

  /// Returns the index of a network device; nil if the kernel has none of that name.
  package static func device(_ name: String) throws -> UInt32? { try access.device(name) }

  // MARK: Paths

  /// Returns the text of a file.
  package static func text(of path: String) async throws -> String? {
    try await read(path) { try PathReader.text(of: $0) }
  }

  /// Returns the sorted names in a directory; none if it is not there.
  package static func names(in directory: String) async throws -> [String] {
    try await read(directory) { try PathReader.names(in: $0) }
  }

  /// Returns the metadata of a file.
  package static func status(of path: String, followingLinks: Bool = false) async throws
    -> FileStatus?
  {
    try await read(path) { try PathReader.status(of: $0, followingLinks: followingLinks) }
  }

  /// Returns the space of the disk with a path. It blocks, so for another disk than that of the
  /// data directory, call it within `read`.
  package static func space(at path: String) throws -> DiskSpace { try access.space(at: path) }

  /// Removes a file if it is there.
  package static func remove(_ path: String) async throws {
    guard try await status(of: path) != nil else { return }
    try await change(path) { path in
      guard unlink(path) == 0 || errno == ENOENT else { throw Failure.system("remove", path) }
    }
  }

  /// Makes the content of a file durable. The program `sync` of uutils would flush all file systems
  /// for that, and so wait for every disk and server.
  package static func sync(_ path: String) async throws {
    try await change(path, within: ProgramOptions.longTimeout.limit) { path in
      let file = Descriptor(open(path, O_RDONLY | O_CLOEXEC))
      defer { file.close() }
      guard file.number >= 0, fsync(file.number) == 0 else { throw Failure.system("sync", path) }
    }
  }

  /// Runs system calls that only read at or below a path. `body` gets that path.
  package static func read<Value: Sendable>(
    _ path: String, within limit: Duration = .seconds(30),
    _ body: @escaping @Sendable (String) throws -> Value
  ) async throws -> Value {
    try await access.perform(PathCall(path: path, isChange: false, limit: limit), body)
  }

  /// Does the same for calls that write. One that is late may still take effect afterwards.
  package static func change<Value: Sendable>(
    _ path: String, within limit: Duration = .seconds(120),
    _ body: @escaping @Sendable (String) throws -> Value
  ) async throws -> Value {
    try await access.perform(PathCall(path: path, isChange: true, limit: limit), body)
  }
}
