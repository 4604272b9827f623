import Basics
import Glibc

/// How a program has ended, and what it has printed.
package struct ProgramOutput: Sendable {
  /// Why it does not run any more.
  package enum Ending: Equatable, Sendable {
    case exited(Int32)
    case signalled(Int32)
    case timedOut
    /// Its caller has ended it.
    case stopped
    /// It has printed more than muster keeps.
    case flooded
    /// With the value of `errno`.
    case unstarted(Int32)
  }

  package var ending: Ending
  /// Its standard output.
  package var text: String
  /// Its standard error, which may have notices after a success, too.
  package var errors: String

  package init(_ ending: Ending, text: String = "", errors: String = "") {
    self.ending = ending
    self.text = text
    self.errors = errors
  }

  /// The exit code as a shell gives it; 255 if the program did not end by itself.
  package var code: Int32 {
    switch ending {
    case .exited(let code): code
    case .signalled(let signal): 128 + signal
    case .timedOut, .stopped, .flooded, .unstarted: 255
    }
  }

  package var lines: [Substring] { text.split(whereSeparator: \.isNewline) }
  package var errorLines: [Substring] { errors.split(whereSeparator: \.isNewline) }
  /// What explains a failure: standard error, or standard output if that is all there is.
  package var complaint: String { errors.isEmpty ? text : errors }

  /// The complaint in one line. Some programs name the cause first and some last, so it has both
  /// ends.
  package var summary: String {
    let lines = complaint.split(whereSeparator: \.isNewline).map { line in
      line.prefix(300).split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }.filter { !$0.isEmpty }
    let shown = lines.count <= 4 ? lines : Array(lines.prefix(2)) + ["..."] + lines.suffix(2)
    return shown.isEmpty ? endingText : escapedForDisplay(shown.joined(separator: " "))
  }

  private var endingText: String {
    switch ending {
    case .exited(let code): "ended with exit code \(code)"
    case .signalled(let signal): "was ended by signal \(signal)"
    case .timedOut: "did not end in time"
    case .stopped: "was stopped"
    case .flooded: "printed over \(ProgramRun.outputLimit >> 20) MiB"
    case .unstarted(ENOENT): "is not installed"
    case .unstarted(ENOEXEC):
      "is no program for this machine's processor; get the one that fits `uname -m`"
    case .unstarted(let code): "cannot be run: \(String(cString: strerror(code)))"
    }
  }

  /// Returns the error for a program that has failed.
  package func failure(of program: String) -> Failure {
    if case .exited = ending, !complaint.isEmpty {
      return Failure("\(program): \(summary.trimmingPrefix(program + ": "))")
    }
    return Failure("\(program) \(endingText)" + (errors.isEmpty ? "" : ": \(summary)"))
  }
}
