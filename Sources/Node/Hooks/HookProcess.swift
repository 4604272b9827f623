import Basics
import Glibc
import Platform

/// One run of an operator's program.
package struct HookProcess: Sendable {
  /// The maximum number of output bytes that are kept.
  static let outputLimit = 64 << 10
  /// The time between SIGTERM and SIGKILL.
  static let killDelay = Duration.seconds(5)

  var program: String
  var environment: [String]
  var input: [UInt8]
  /// How long the program may run.
  var limit: Duration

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
    /// How long the program ran.
    var time = Duration.zero
  }

  /// Runs the program until it ends, or the task is cancelled.
  /// - Parameters:
  ///   - onStart: called with the process id.
  ///   - mustStop: returns whether to end the program; called every 100 ms.
  package func run(
    onStart: @escaping @Sendable (Int32) -> Void, mustStop: @escaping @Sendable () -> Bool
  ) async -> HookResult {
    var options = ProgramOptions(limit: limit)
    options.input = input
    options.environment = environment
    options.grace = Self.killDelay
    options.openFiles = OpenFiles.inherited.map { UInt64($0.rlim_cur) } ?? 0
    options.logSize = Self.outputLimit
    options.onStart = onStart
    options.mustStop = { _ in mustStop() }
    let start = MonotonicClock.now()
    let output = await LocalMachine.outcome(of: [program], options)
    return HookResult(
      end: termination(for: output.ending), output: Array(output.text.utf8),
      time: MonotonicClock.now() - start)
  }

  private func termination(for ending: ProgramOutput.Ending) -> Termination {
    switch ending {
    case .exited(let code): return .exit(code)
    case .signalled(let signal): return .signal(signal)
    case .timedOut: return .timedOut
    case .stopped, .flooded: return .stopped
    case .unstarted(ENOENT) where access(program, F_OK) != 0: return .vanished
    case .unstarted(let code):
      let hint = code == ENOEXEC ? " (does it begin with a line like #!/bin/sh?)" : ""
      return .unstarted("cannot start it\(hint): \(String(cString: strerror(code)))")
    }
  }
}

extension HookProcess.Termination {
  /// Returns why the run failed; nil if it succeeded.
  package func problem(limit: Duration) -> String? {
    switch self {
    case .exit(0), .vanished: nil
    case .exit(let code): "exit code \(code)"
    case .signal(let signal): "ended by signal \(signal) (\(String(cString: strsignal(signal))))"
    case .timedOut: "not done after \(limit.wholeSeconds) s, and ended (--hook-timeout)"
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
    guard let start = try? ProcFiles.startTime(of: pid) else { return nil }
    self.pid = pid
    self.start = start
  }

  /// Returns false if that is not known, since another process may have its id.
  private var isRunning: Bool { (try? ProcFiles.startTime(of: pid)) == start }

  /// Ends the process and its group if it still runs, so that no hook runs twice at a time.
  func terminate() async {
    let begin = MonotonicClock.now()
    guard isRunning, kill(-pid, SIGTERM) == 0 else { return }
    while isRunning, !Task.isCancelled,
      MonotonicClock.now() - begin < HookProcess.killDelay * 2
    {
      if MonotonicClock.now() - begin > HookProcess.killDelay { kill(-pid, SIGKILL) }
      try? await Task.sleep(for: .milliseconds(20))
    }
    kill(-pid, SIGKILL)
  }
}
