import CLinux
import FoundationEssentials
import Glibc
import Membership

/// Starts other programs.
package enum ChildProcess {
  /// What a child shares with this process.
  package enum Separation {
    /// The folder, the process group and the descriptors that are not replaced. PATH is searched.
    case none
    /// Nothing: it runs in "/" in a process group of its own. `openFiles` is its limit; 0 for that
    /// of this process. `errors` is its standard error; nil for its output.
    case ownGroup(openFiles: UInt64, errors: Int32? = nil)
  }

  /// Starts a program. Every child of muster begins here.
  /// - Parameter words: its arguments, the first of which is its name.
  /// - Returns: its process id; nil, with errno set, if it cannot be started.
  package static func start(
    _ program: String, _ words: [String], environment: [String], input: Int32 = STDIN_FILENO,
    output: Int32 = STDOUT_FILENO, _ separation: Separation = .none
  ) -> Int32? {
    let arguments = words.map { strdup($0) } + [nil]
    let variables = environment.map { strdup($0) } + [nil]
    var (child, code) = (pid_t(), Int32())
    switch separation {
    case .ownGroup(let files, let errors):
      code = clinux_spawn(
        program, arguments, variables, input, output, errors ?? output, files, &child)
    case .none:
      var actions = posix_spawn_file_actions_t()
      posix_spawn_file_actions_init(&actions)
      for (given, place) in [(input, STDIN_FILENO), (output, STDOUT_FILENO)] where given != place {
        posix_spawn_file_actions_adddup2(&actions, given, place)
      }
      code = posix_spawnp(&child, program, &actions, nil, arguments, variables)
      posix_spawn_file_actions_destroy(&actions)
    }
    for word in arguments + variables { free(word) }
    errno = code
    return code == 0 ? child : nil
  }

  /// Returns this process's environment with some variables set.
  package static func environment(setting variables: [String: String] = [:]) -> [String] {
    ProcessInfo.processInfo.environment.merging(variables) { $1 }.map { "\($0)=\($1)" }
  }

  /// Blocks until a child has ended, and returns its status of waitpid(2).
  package static func wait(for child: Int32) -> Int32 {
    var status: Int32 = 0
    while waitpid(child, &status, 0) < 0, errno == EINTR {}
    return status
  }

  /// Returns a status as a shell gives it: the exit code, or 128 and the signal.
  package static func exitCode(of status: Int32) -> Int32 {
    status & 0x7f == 0 ? status >> 8 & 0xff : 128 + status & 0x7f
  }

  /// The variable that finds standard programs.
  package static let searchPath: String =
    "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

  /// How a program is run.
  package struct Options: Sendable {
    var input: String
    var limit: Duration
    var inheritsEnvironment: Bool
    /// Further variables. Unlike arguments, they are hidden from other users of the machine.
    package var variables: [String: String] = [:]

    package init(
      input: String = "", limit: Duration = .seconds(30), inheritsEnvironment: Bool = false
    ) {
      (self.input, self.limit, self.inheritsEnvironment) = (input, limit, inheritsEnvironment)
    }

    /// For what takes a moment on a server, and minutes on a small board with a slow card.
    package static let patient: Options = .init(limit: .seconds(300))
  }

  /// How a program has ended, and what it has printed.
  package struct Output: Sendable {
    /// As of waitpid(2).
    package let status: Int32
    /// Its standard output.
    package let text: String
    /// Its standard error, which may have notices after a success, too.
    package let errors: String

    /// What explains a failure: standard error, or standard output if that is all there is.
    package var complaint: String { errors.isEmpty ? text : errors }

    /// Returns the error for a program that has failed, with the first line of its complaint.
    package func failure(of program: String) -> Failure {
      let line = complaint.split(separator: "\n").first.map { String($0.prefix(300)) }
      return Failure("\(program): \(escapedForDisplay(line ?? ChildProcess.ending(status)))")
    }
  }

  /// Returns the path of a standard program; nil if it is not installed.
  package static func find(_ name: String) -> String? {
    searchPath.dropFirst(5).split(separator: ":").map { "\($0)/\(name)" }
      .first { access($0, X_OK) == 0 }
  }

  /// Runs a standard program to its end, and returns its standard output.
  /// - Throws: `Failure` with its first line if it is missing or fails.
  @discardableResult
  package static func tool(_ words: [String], _ options: Options = Options()) async throws -> String
  {
    guard let program = words[0].hasPrefix("/") ? words[0] : find(words[0]) else {
      throw Failure("the program \(words[0]) is not installed")
    }
    let answer = try await output(of: [program] + words.dropFirst(), options)
    guard answer.status == 0 else { throw answer.failure(of: words[0]) }
    return answer.text
  }

  /// Starts a program in a process group of its own.
  /// - Parameters:
  ///   - output: the descriptor that gets its output.
  ///   - errors: the descriptor that gets its errors; nil for `output`.
  package static func spawn(
    _ words: [String], output: Int32, errors: Int32? = nil, _ options: Options = Options()
  ) throws -> Int32 {
    let input =
      options.input.isEmpty ? open("/dev/null", O_RDONLY | O_CLOEXEC) : clinux_memory_file("input")
    guard input >= 0 else { throw Failure.system("make the input of", words[0]) }
    defer { close(input) }
    guard FileSystem.write(Array(options.input.utf8), to: input) else {
      throw Failure.system("make the input of", words[0])
    }
    lseek(input, 0, SEEK_SET)
    let inherited =
      options.inheritsEnvironment ? environment().filter { !$0.hasPrefix("PATH=") } : []
    let variables = options.variables.map { "\($0)=\($1)" } + inherited
    let child = start(
      words[0], words, environment: variables + [searchPath], input: input, output: output,
      .ownGroup(openFiles: 0, errors: errors))
    if let child { return child }
    guard errno == ENOEXEC else { throw Failure.system("run", words[0]) }
    throw Failure(
      "\(words[0]) is no program for this machine's processor; get the one that fits `uname -m`")
  }

  /// Runs a program to its end, and returns the last lines of its standard output.
  /// - Throws: `Failure` if it fails, or has not ended in time.
  @discardableResult
  package static func run(_ words: [String], _ options: Options = Options()) async throws
    -> [String]
  {
    let (status, lines, errors) = try await run(words, options, reading: lastLines)
    guard status == 0 else {
      let reason = (errors.last ?? lines.last).map { ": \($0)" } ?? ""
      throw Failure("\(words[0]) \(ending(status))\(reason)")
    }
    return lines
  }

  /// Runs a program to its end, whether it succeeds or not.
  /// - Throws: `Failure` if it cannot be started, or has not ended in time.
  package static func output(of words: [String], _ options: Options = Options()) async throws
    -> Output
  {
    let (status, text, errors) = try await run(words, options) { descriptor in
      var bytes = [UInt8](repeating: 0, count: max(0, Int(lseek(descriptor, 0, SEEK_END))))
      let count = max(0, pread(descriptor, &bytes, bytes.count, 0))
      return String(decoding: bytes[..<count], as: UTF8.self)
    }
    return Output(status: status, text: text, errors: errors)
  }

  private static func run<Text>(
    _ words: [String], _ options: Options, reading read: (Int32) -> Text
  ) async throws -> (status: Int32, output: Text, errors: Text) {
    let output = clinux_memory_file("output")
    guard output >= 0 else { throw Failure.system("keep the output of", words[0]) }
    defer { close(output) }
    let errors = clinux_memory_file("errors")
    guard errors >= 0 else { throw Failure.system("keep the errors of", words[0]) }
    defer { close(errors) }
    let child = try spawn(words, output: output, errors: errors, options)
    let start = MonotonicClock.now()
    var status: Int32 = 0
    while waitpid(child, &status, WNOHANG) == 0 {
      let isFlooding = lseek(output, 0, SEEK_CUR) + lseek(errors, 0, SEEK_CUR) > 32 << 20
      if MonotonicClock.now() > start + options.limit.nanoseconds || Task.isCancelled || isFlooding
      {
        await end(child)
        throw Failure(words[0] + (isFlooding ? " printed over 32 MiB" : " did not end in time"))
      }
      await pause(waitingSince: start)
    }
    return (status, read(output), read(errors))
  }

  /// Kills a child with its group. A child that waits for a disk does not die until the disk
  /// answers, so after two seconds it is reaped in the background.
  private static func end(_ child: Int32) async {
    kill(-child, SIGKILL)
    let start = MonotonicClock.now()
    _ = await TimeLimit.run(.seconds(2)) {
      while waitpid(child, nil, WNOHANG) == 0 { await Self.pause(waitingSince: start) }
    }
  }

  /// Sleeps for a hundredth of the time waited, from 10 ms to 1 s, or until the task is cancelled.
  private static func pause(waitingSince start: UInt64) async {
    let share = Duration.nanoseconds((MonotonicClock.now() - start) / 100)
    try? await Task.sleep(for: min(max(share, .milliseconds(10)), .seconds(1)))
  }

  /// Describes a status of waitpid(2).
  package static func ending(_ status: Int32) -> String {
    status & 0x7f == 0
      ? "ended with exit code \(status >> 8 & 0xff)" : "was ended by signal \(status & 0x7f)"
  }

  /// Returns the last five lines of a file, shortened and without control characters.
  package static func lastLines(of descriptor: Int32) -> [String] {
    var bytes = [UInt8](repeating: 0, count: 16 << 10)
    let start = max(0, lseek(descriptor, 0, SEEK_END) - off_t(bytes.count))
    let count = max(0, pread(descriptor, &bytes, bytes.count, start))
    let lines = bytes[..<count].split(separator: UInt8(ascii: "\n")).suffix(5).map {
      escapedForDisplay(String(decoding: $0.prefix(400), as: UTF8.self), keeping: "\t")
    }
    // What comes before the error about a flag is the list of all flags.
    return lines.last?.hasPrefix("Error: ") == true ? lines.suffix(1) : lines
  }
}
