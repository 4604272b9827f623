// Runs one hook, or another program that has to end in time.
//
// The program has a process group of its own, so that its child processes can be ended with it.
// Its input is a file in memory, which never blocks the writer. Only the last part of its output
// is kept. Once the program ends, its run is over: background processes continue, but their output
// is lost.

import CLinux
import Glibc
package import NIOPosix
import Platform

/// One run of a program.
package struct HookProcess: Sendable {
  /// The maximum number of output bytes that are kept.
  static let outputLimit = 64 << 10
  /// The time between SIGTERM and SIGKILL, in nanoseconds.
  static let killDelay: UInt64 = 5_000_000_000

  var program: String
  var arguments: [String]
  var environment: [String]
  var input: [UInt8]
  /// The timeout in nanoseconds.
  var limit: UInt64

  package init(
    program: String, arguments: [String] = [], environment: [String], input: [UInt8], limit: UInt64
  ) {
    self.program = program
    self.arguments = arguments
    self.environment = environment
    self.input = input
    self.limit = limit
  }

  package enum Termination: Equatable, Sendable {
    case exit(Int32)
    case signal(Int32)
    /// The program exceeded its timeout and was ended.
    case timedOut
    /// The program was ended because the agent stops.
    case stopped
    /// The program was removed.
    case vanished
    /// The program could not be started, for the given reason.
    case unstarted(String)
  }

  package struct HookResult: Sendable {
    package var end: Termination
    /// The end of standard output and standard error, at most `outputLimit` bytes.
    package var output: [UInt8] = []
    /// The duration in nanoseconds.
    var time: UInt64 = 0
  }

  /// The thread that waits for hooks. One is enough, since hooks run one at a time.
  private static let pool: NIOThreadPool = {
    let pool = NIOThreadPool(numberOfThreads: 1)
    pool.start()
    return pool
  }()

  /// Runs the program and waits for its end.
  /// - Parameters:
  ///   - thread: waits for the program; nil for the thread of the hooks.
  ///   - onStart: called with the process id.
  ///   - mustStop: returns whether to end the program; called every 100 ms.
  package func run(
    on thread: NIOThreadPool? = nil,
    onStart: @escaping @Sendable (Int32) -> Void, mustStop: @escaping @Sendable () -> Bool
  ) async -> HookResult {
    let result = try? await (thread ?? Self.pool).runIfActive {
      runBlocking(onStart: onStart, mustStop: mustStop)
    }
    return result ?? HookResult(end: .stopped)
  }

  private func runBlocking(onStart: (Int32) -> Void, mustStop: () -> Bool) -> HookResult {
    let start = MonotonicClock.now()
    let inputFile = clinux_memory_file("hook")
    guard inputFile >= 0 else { return unstarted("make its input", errno) }
    defer { close(inputFile) }
    guard FileSystem.write(input, to: inputFile) else { return unstarted("write its input", errno) }
    lseek(inputFile, 0, SEEK_SET)
    var pipeEnds: [Int32] = [-1, -1]
    guard clinux_pipe(&pipeEnds, 256 << 10) == 0 else { return unstarted("make a pipe", errno) }
    // The program's end of the pipe blocks, as programs expect.
    _ = fcntl(pipeEnds[1], F_SETFL, 0)
    defer { close(pipeEnds[0]) }
    let files = OpenFiles.inherited.map { UInt64($0.rlim_cur) } ?? 0
    let child = ChildProcess.start(
      program, [program] + arguments, environment: environment, input: inputFile,
      output: pipeEnds[1], .ownGroup(openFiles: files))
    let code = errno
    close(pipeEnds[1])
    guard let child else {
      if code == ENOENT, access(program, F_OK) != 0 { return HookResult(end: .vanished) }
      return unstarted(
        code == ENOEXEC ? "start it (does it begin with a line like #!/bin/sh?)" : "start it", code)
    }
    onStart(child)
    var outcome = wait(for: child, output: pipeEnds[0], since: start, mustStop)
    outcome.time = MonotonicClock.now() - start
    return outcome
  }

  private func unstarted(_ what: String, _ code: Int32) -> HookResult {
    HookResult(end: .unstarted("cannot \(what): \(String(cString: strerror(code)))"))
  }

  private func wait(
    for child: pid_t, output: Int32, since start: UInt64, _ mustStop: () -> Bool
  ) -> HookResult {
    let watch = clinux_watch_process(child)
    defer { if watch >= 0 { close(watch) } }
    var output = output
    var tail = OutputTail()
    var ended: (end: Termination, at: UInt64)?
    while clinux_child_ended(child) == 0 {
      var descriptors = [
        pollfd(fd: output, events: Int16(POLLIN), revents: 0),
        pollfd(fd: watch, events: Int16(POLLIN), revents: 0),
      ]
      poll(&descriptors, 2, watch >= 0 ? 100 : 10)
      if !tail.collect(from: output) { output = -1 }
      let now = MonotonicClock.now()
      if let ended {
        if now >= ended.at + Self.killDelay { kill(-child, SIGKILL) }
      } else if now - start >= limit || mustStop() {
        ended = (now - start >= limit ? .timedOut : .stopped, now)
        kill(-child, SIGTERM)
      }
    }
    _ = tail.collect(from: output)
    // The child is not reaped yet, so its process group id cannot have been reused.
    if ended != nil { kill(-child, SIGKILL) }
    var status: Int32 = 0
    var reaped = waitpid(child, &status, 0)
    while reaped < 0, errno == EINTR { reaped = waitpid(child, &status, 0) }
    let signal = status & 0x7f
    // A run with an unknown end counts as failed.
    let end: Termination = reaped < 0 || signal != 0 ? .signal(signal) : .exit(status >> 8 & 0xff)
    return HookResult(end: ended?.end ?? end, output: tail.bytes)
  }

  /// Collects the end of the output.
  private struct OutputTail {
    private var all: [UInt8] = []
    private var chunk = [UInt8](repeating: 0, count: 65536)

    var bytes: [UInt8] { all.suffix(HookProcess.outputLimit) }

    /// Reads the available output, at most 1 MiB, so that endless output cannot prevent the
    /// timeout.
    /// - Returns: whether more output may follow.
    mutating func collect(from descriptor: Int32) -> Bool {
      guard descriptor >= 0 else { return false }
      for _ in 0..<16 {
        let count = read(descriptor, &chunk, chunk.count)
        if count < 0 { return errno == EAGAIN || errno == EINTR }
        if count == 0 { return false }
        all += chunk[..<count]
        if all.count > 4 * HookProcess.outputLimit {
          all.removeFirst(all.count - HookProcess.outputLimit)
        }
      }
      return true
    }
  }
}

extension HookProcess.Termination {
  /// Returns why the run failed; nil if it succeeded.
  package func problem(limit: UInt64) -> String? {
    switch self {
    case .exit(0), .vanished: nil
    case .exit(let code): "exit code \(code)"
    case .signal(let signal): "ended by signal \(signal) (\(String(cString: strsignal(signal))))"
    case .timedOut: "not done after \(limit / 1_000_000_000) s, and ended (--hook-timeout)"
    case .stopped: "ended, since the agent stops"
    case .unstarted(let why): why
    }
  }
}

/// The process of a hook that may outlive a killed agent.
struct HookChild: Codable, Equatable, Sendable {
  var pid: Int32
  /// The start time from /proc, which distinguishes it from a later process with the same id.
  var start: UInt64

  init?(_ pid: Int32) {
    guard let start = ProcFiles.startTime(of: pid) else { return nil }
    self.pid = pid
    self.start = start
  }

  /// Ends the process and its group if it still runs, so that no hook runs twice at a time.
  func terminate() async {
    let begin = MonotonicClock.now()
    guard ProcFiles.startTime(of: pid) == start, kill(-pid, SIGTERM) == 0 else { return }
    while ProcFiles.startTime(of: pid) == start, !Task.isCancelled,
      MonotonicClock.now() - begin < 2 * HookProcess.killDelay
    {
      if MonotonicClock.now() - begin > HookProcess.killDelay { kill(-pid, SIGKILL) }
      try? await Task.sleep(for: .milliseconds(20))
    }
    kill(-pid, SIGKILL)
  }
}
