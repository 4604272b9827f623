import Basics
import CLinux
import FoundationEssentials
import Glibc

/// Starts processes that have no time limit: components, which outlive the agent, and children that
/// share a command's terminal. All other programs run through `LocalMachine`.
package enum ChildProcess {
  /// What a child shares with this process.
  package enum Separation {
    /// The directory, the process group and the descriptors that are not replaced. PATH is
    /// searched.
    case none
    /// Nothing: it runs in "/" in a process group of its own. `openFiles` is its limit; 0 for that
    /// of this process. `errors` is its standard error; nil for its output.
    case ownGroup(openFiles: UInt64, errors: Int32? = nil)
  }

  /// Starts a program. Every child of muster begins here. For a program that is being written, it
  /// waits two seconds at most.
  /// - Parameter words: its arguments, the first of which is its name.
  /// - Returns: its process id; nil, with errno set, if it cannot be started.
  package static func start(
    _ program: String, _ words: [String], environment: [String], input: Int32 = STDIN_FILENO,
    output: Int32 = STDOUT_FILENO, _ separation: Separation = .none
  ) -> Int32? {
    // A file cannot run while it is open for writing. One that was just written may still be open
    // in the child of another thread, until that has started its own program.
    var pause: UInt32 = 1_000
    while true {
      let child = startOnce(
        program, words, environment: environment, input: input, output: output, separation)
      guard child == nil, errno == ETXTBSY, pause < 2_000_000 else { return child }
      usleep(pause)
      pause *= 2
    }
  }

  private static func startOnce(
    _ program: String, _ words: [String], environment: [String], input: Int32, output: Int32,
    _ separation: Separation
  ) -> Int32? {
    let arguments = words.map { strdup($0) } + [nil]
    let variables = environment.map { strdup($0) } + [nil]
    var child = pid_t()
    var code = Int32()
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

  /// This program, also after its package was upgraded.
  package static var muster: String { "/proc/\(getpid())/exe" }

  /// Starts a program in a process group of its own, without input.
  /// - Parameter output: the descriptor that gets its output and its errors.
  package static func spawn(_ words: [String], output: Int32, variables: [String: String] = [:])
    throws -> Int32
  {
    let input = open("/dev/null", O_RDONLY | O_CLOEXEC)
    guard input >= 0 else { throw Failure.system("make the input of", words[0]) }
    defer { close(input) }
    let child = start(
      words[0], words, environment: variables.map { "\($0)=\($1)" } + [searchPath], input: input,
      output: output, .ownGroup(openFiles: 0))
    guard let child else { throw ProgramOutput(.unstarted(errno)).failure(of: words[0]) }
    return child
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
    return lastLines(in: Array(bytes[..<count]))
  }

  /// Does the same for output that was read.
  package static func lastLines(in bytes: [UInt8]) -> [String] {
    let lines = bytes.split(separator: UInt8(ascii: "\n")).suffix(5).map {
      escapedForDisplay(String(decoding: $0.prefix(400), as: UTF8.self), keeping: "\t")
    }
    // What comes before the error about a flag is the list of all flags.
    return lines.last?.hasPrefix("Error: ") == true ? lines.suffix(1) : lines
  }
}
