// Standard output, standard error, and how a command ends.

import ArgumentParser
import Basics
import Glibc
import Membership
import NodeKit
import Platform
import Projections
import Replay

enum Terminal {
  /// Ignores SIGPIPE: a reader that goes away is noticed at the next write.
  static func prepare() { signal(SIGPIPE, SIG_IGN) }

  /// Gives standard output the mode 600 if it is a file, which is about to get a key.
  static func makeOutputPrivate() throws {
    guard FileStatus("/proc/self/fd/1", followingLinks: true)?.kind == .file else { return }
    guard fchmod(STDOUT_FILENO, 0o600) == 0 else {
      throw Failure("the output file cannot get the mode 600. Write to a file of your own")
    }
  }

  /// The width of the terminal on standard output; nil if it is no terminal.
  private static var width: Int? {
    guard isatty(STDOUT_FILENO) == 1 else { return nil }
    // A `winsize`, which Swift 6.2 takes for a type of NIO. The columns come second.
    var size = [UInt16](repeating: 0, count: 4)
    guard ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0, size[1] >= 40 else { return 80 }
    return Int(size[1])
  }

  /// Standard output. It has colours if it is a capable terminal and NO_COLOR is not set.
  static var screen: Screen { Screen(width: width, isColoured: hasColours(STDOUT_FILENO)) }

  private static func hasColours(_ descriptor: Int32) -> Bool {
    isScreen(descriptor) && environment("NO_COLOR") == nil
  }

  /// Whether the descriptor is a terminal that understands control sequences.
  private static func isScreen(_ descriptor: Int32) -> Bool {
    isatty(descriptor) == 1 && environment("TERM") != nil && environment("TERM") != "dumb"
  }

  /// Returns the text in bold and in that colour, if the terminal has colours.
  static func coloured(_ text: String, _ colour: Screen.Colour, on descriptor: Int32) -> String {
    hasColours(descriptor) ? "\u{1b}[1;\(colour.rawValue)m\(text)\u{1b}[0m" : text
  }

  /// Shows a line on standard error in place of the previous one. Without a capable terminal it
  /// prints a line of its own.
  static func showStatus(_ text: String) {
    if isScreen(STDERR_FILENO) {
      write("\r\u{1b}[2K" + text, to: STDERR_FILENO)
    } else if !text.isEmpty {
      note(text)
    }
  }

  /// The time zone of this machine, or the one that `TZ` names.
  static let zone = LocalZone { moment in
    var seconds = time_t(moment.seconds)
    var local = tm()
    guard localtime_r(&seconds, &local) != nil else { return (.zero, "UTC") }
    return (.seconds(local.tm_gmtoff), local.tm_zone.map { String(cString: $0) } ?? "")
  }

  /// Writes results to standard output.
  static func out(_ text: String) {
    GuardedLogReader.notePrinted()
    write(text, to: STDOUT_FILENO)
  }

  /// Writes a line of progress or an error to standard error.
  static func note(_ text: String) { write(text + "\n", to: STDERR_FILENO) }

  /// Prints the agent's warning, if any, as the last line of a command.
  static func warn() {
    guard let warning = LocalClient.warning else { return }
    note((isScreen(STDERR_FILENO) ? screen : .pipe).wrapped("warning: \(warning)"))
  }

  /// Events of an exported file are lost.
  private struct LostEvents: Error {}

  /// Reports the damage of exported files that were read.
  /// - Throws: `LostEvents` if events are lost: the command did what it could, and exits with 65.
  static func reportDamage() throws {
    let damages = HistoryReader.exportDamages
    for damage in damages {
      note("\(damage.lost == nil ? "note" : "warning"): \(damage.text). Export again if you can")
    }
    if damages.contains(where: { $0.lost != nil }) { throw LostEvents() }
  }

  /// Reports an error on standard error and ends the process with the exit code for it.
  /// - Parameter warns: whether the agent's warning is the last line.
  static func exit(with error: any Error, warns: Bool) -> Never {
    let code = reportError(error)
    // It throws only to choose an exit code, and `error` has chosen one.
    if !(error is LostEvents) { try? reportDamage() }
    if warns { warn() }
    Glibc.exit(code)
  }

  /// Reports an error on standard error and returns the exit code for it.
  private static func reportError(_ error: any Error) -> Int32 {
    switch error {
    case is APIError, is Failure:
      note(LogOutput.errorPrefix + "error: " + plain("\(error)"))
      return error.exitStatus.rawValue
    case let error as NotRunning:
      note(plain("\(error)"))
      return ExitStatus.failed.rawValue
    case is LostEvents: return ExitStatus.damaged.rawValue
    default: if let failure = Failure(history: error) { return reportError(failure) }
    }
    let code = Muster.exitCode(for: error)
    let message = Muster.fullMessage(for: error)
    if code.isSuccess {
      out(message + (message.hasSuffix("\n") ? "" : "\n"))
    } else if !message.isEmpty {
      let title = "Error: "
      note(plain(message.hasPrefix(title) ? "error: " + message.dropFirst(title.count) : message))
    }
    return code == .validationFailure ? ExitStatus.usage.rawValue : code.rawValue
  }

  /// Removes control characters: errors quote input, which must not move the cursor. Also
  /// shortens a word that is longer than any name or key, and than any path in use.
  private static func plain(_ text: String) -> String {
    let words = text.unicodeScalars.split(separator: " ", omittingEmptySubsequences: false).map {
      $0.count <= 1024 ? String($0) : "\(String($0.prefix(60)))...\(String($0.suffix(40)))"
    }
    return escapedForDisplay(words.joined(separator: " "), keeping: "\n\t")
  }

  /// Collects small results and writes them in large pieces.
  final class BufferedOutput {
    private var text = ""

    func write(_ piece: String) {
      text += piece
      if text.utf8.count > 1 << 16 { flush() }
    }

    func flush() {
      if !text.isEmpty { out(text) }
      text = ""
    }
  }

  private static func write(_ text: String, to descriptor: Int32) {
    noteOutput()
    // Keeps the escape sequences of colours, but no direction marks, which only names and reasons
    // contain.
    var rest = Array(escapedForDisplay(text, keeping: "\n\r\t\u{1b}").utf8)[...]
    while !rest.isEmpty {
      let count = Glibc.write(descriptor, Array(rest), rest.count)
      if count > 0 {
        rest = rest.dropFirst(count)
      } else if errno == EAGAIN {
        var status = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
        poll(&status, 1, -1)
      } else if errno != EINTR {
        // Without a reader, exit as if SIGPIPE had ended the process. A full disk is a failure.
        let code = errno
        if code != EPIPE, descriptor == STDOUT_FILENO {
          note("error: cannot write to standard output: \(String(cString: strerror(code)))")
        }
        Glibc.exit(code == EPIPE ? 128 + SIGPIPE : 1)
      }
    }
  }
}

/// Returns an environment variable; nil if it is unset or empty.
func environment(_ name: String) -> String? {
  guard let value = getenv(name).map({ String(cString: $0) }), !value.isEmpty else { return nil }
  return value
}

extension ExitCode {
  init(_ status: ExitStatus) { self.init(status.rawValue) }
}
