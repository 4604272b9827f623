// Reads a log in this process. Damaged LMDB pages can end the process with a signal (see
// `LogExamination`). Here such a signal becomes a message and an exit code.

import Basics
import CLinux
package import EventLog
import FoundationEssentials
import Glibc
import Membership
package import Platform
import Synchronization

package enum GuardedLogReader {
  /// Sets the incomplete file that is removed if a signal ends the process; nil for none.
  package static func setIncompleteFile(_ path: String?) { clinux_remove_on_damage(path ?? "") }

  private static let examineVariable = "MUSTER_LOOK_FIRST"

  /// Whether damage restarted this command. Another process then examines the log first.
  package static let examinesFirst =
    ProcessInfo.processInfo.environment[examineVariable] != nil

  /// Makes damage restart this command if it has printed nothing yet. Another process then
  /// examines the log first; always doing so would take as long as the log is.
  package static func restartOnDamage() {
    if !examinesFirst { clinux_restart_on_damage("\(examineVariable)=1") }
  }

  /// Whether the command has printed something, which rules out a restart.
  package static var hasPrinted: Bool { printed.load(ordering: .relaxed) }
  private static let printed = Atomic(false)

  /// Records that the command has printed something.
  package static func notePrinted() {
    clinux_cancel_restart()
    printed.store(true, ordering: .relaxed)
  }

  /// Reports such a signal from now on as damage of this log. For commands only: an agent lets
  /// another process examine the log first.
  package static func reportDamage(of path: String, advice: String = LogError.adviceOnDamage) {
    clinux_exit_on_damage(
      "error: cannot read \(path): data.mdb is damaged, and reading it ended this command by a "
        + "signal. \(advice)\n")
  }

  /// Opens a log to read it.
  /// - Parameter allowsNewProcess: false for a process that holds the agent's lock, which a new
  ///   process would lack.
  /// - Throws: `Failure` with the exit code of the log error.
  package static func open(
    _ path: String, allowsNewProcess: Bool = true
  ) throws(Failure) -> EventLog {
    reportDamage(of: path)
    do throws(LogError) {
      return try EventLog.open(directory: path, mode: .readOnly)
    } catch {
      if allowsNewProcess, error.kind == .inUse, error.code == EAGAIN { runInAnotherProcess() }
      throw Failure(error)
    }
  }

  private static let attemptsVariable = "MUSTER_READER"

  /// Runs this command in a new process and exits with its exit code. LMDB identifies readers by
  /// process id, and a process in another container may have the same one. Returns if no process
  /// can be started.
  private static func runInAnotherProcess() {
    let attempt = Int(ProcessInfo.processInfo.environment[attemptsVariable] ?? "") ?? 0
    let environment = ChildProcess.environment(setting: [attemptsVariable: "\(attempt + 1)"])
    guard attempt < 8, !hasPrinted,
      let child = ChildProcess.start(
        "/proc/self/exe", CommandLine.arguments, environment: environment)
    else { return }
    // An interrupt in the terminal reaches both processes. The new one reports the result.
    signal(SIGINT, SIG_IGN)
    exit(ChildProcess.exitCode(of: ChildProcess.wait(for: child)))
  }
}

extension Failure {
  package init(_ error: LogError) { self.init("\(error)", error.isBadData ? .damaged : .failed) }
}
