import CLinux
import LocalNode
import Membership

#if canImport(Glibc)
  import Glibc
#endif

/// Starts other programs.
enum ChildProcess {
  static let searchPath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

  /// Starts a program in a process group of its own, without input.
  /// - Parameter output: the descriptor that gets its output.
  static func spawn(_ words: [String], output: Int32) throws -> Int32 {
    let input = open("/dev/null", O_RDONLY | O_CLOEXEC)
    guard input >= 0 else { throw Failure.system("open", "/dev/null") }
    defer { close(input) }
    let arguments = words.map { strdup($0) } + [nil]
    let variables = [strdup(searchPath), nil]
    defer { for word in arguments + variables { free(word) } }
    var child = pid_t()
    let code = clinux_spawn(words[0], arguments, variables, input, output, 0, &child)
    guard code != ENOEXEC else {
      throw Failure(
        "\(words[0]) is no program for this machine's processor; get the one that fits `uname -m`")
    }
    guard code == 0 else {
      throw Failure("cannot run \(words[0]): \(String(cString: strerror(code)))")
    }
    return child
  }

  /// Runs a program to its end, and returns the last lines of its output.
  /// - Throws: `Failure` if it fails, or has not ended after half a minute.
  @discardableResult
  static func run(_ words: [String]) async throws -> [String] {
    let (status, lines) = try await run(words, reading: lastLines)
    guard status == 0 else {
      throw Failure("\(words[0]) \(ending(status))" + (lines.last.map { ": \($0)" } ?? ""))
    }
    return lines
  }

  /// Runs a program to its end, and returns its status and all of its output.
  static func output(of words: [String]) async throws -> (status: Int32, text: String) {
    try await run(words) { descriptor in
      var bytes = [UInt8](repeating: 0, count: max(0, Int(lseek(descriptor, 0, SEEK_END))))
      let count = max(0, pread(descriptor, &bytes, bytes.count, 0))
      return String(decoding: bytes[..<count], as: UTF8.self)
    }
  }

  private static func run<Output>(_ words: [String], reading read: (Int32) -> Output) async throws
    -> (Int32, Output)
  {
    let output = clinux_memory_file("output")
    guard output >= 0 else { throw Failure.system("keep the output of", words[0]) }
    defer { close(output) }
    let child = try spawn(words, output: output)
    let deadline = MonotonicClock.now() + Duration.seconds(30).nanoseconds
    var status: Int32 = 0
    while waitpid(child, &status, WNOHANG) == 0 {
      if MonotonicClock.now() > deadline || Task.isCancelled || lseek(output, 0, SEEK_CUR) > 1 << 20
      {
        kill(-child, SIGKILL)
        waitpid(child, nil, 0)
        throw Failure("\(words[0]) did not end in time")
      }
      try? await Task.sleep(for: .milliseconds(10))
    }
    return (status, read(output))
  }

  /// Describes a status of waitpid(2).
  static func ending(_ status: Int32) -> String {
    status & 0x7f == 0
      ? "ended with exit code \(status >> 8 & 0xff)" : "was ended by signal \(status & 0x7f)"
  }

  /// Returns the last five lines of a file, shortened and without control characters.
  static func lastLines(of descriptor: Int32) -> [String] {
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
