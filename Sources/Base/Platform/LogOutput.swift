// Writes log lines to standard error, as text or JSON. The journal of systemd stamps each line with
// the time, and takes its priority from a prefix like `<4>` (sd-daemon(3)).

import Basics
import Glibc
package import Logging

package enum LogOutput {
  /// - Throws: `Failure` with exit code 2 for an unknown level or format.
  package static func logger(level: String?, format: String?) throws -> Logger {
    guard let level = Logger.Level(rawValue: level ?? "info") else {
      throw Failure(
        "--log-level \(quoted(level ?? "")): it is one of "
          + Logger.Level.allCases.map(\.rawValue).joined(separator: ", "), .usage)
    }
    guard ["text", "json", nil].contains(format) else {
      throw Failure("--log-format \(quoted(format ?? "")): it is text or json", .usage)
    }
    let isForJournal = isJournal
    var logger = Logger(label: "muster") { _ in
      LineHandler(isJSON: format == "json", isForJournal: isForJournal)
    }
    logger.logLevel = level
    return logger
  }

  /// The prefix of an error on standard error; empty unless the journal reads it.
  package static var errorPrefix: String { isJournal ? Logger.Level.error.journalPrefix : "" }

  /// Whether standard error is the stream that systemd connected to the journal.
  private static var isJournal: Bool {
    guard let stream = getenv("JOURNAL_STREAM").map({ String(cString: $0) }),
      let file = FileStatus(descriptor: STDERR_FILENO)
    else { return false }
    return stream == "\(file.device):\(file.inode)"
  }
}

extension Logger.Level {
  /// The priority of syslog(3) in the form that the journal takes.
  fileprivate var journalPrefix: String {
    switch self {
    case .trace, .debug: "<7>"
    case .info: "<6>"
    case .notice: "<5>"
    case .warning: "<4>"
    case .error: "<3>"
    case .critical: "<2>"
    }
  }
}

struct LineHandler: LogHandler {
  let isJSON: Bool
  let isForJournal: Bool
  var logLevel = Logger.Level.info
  var metadata: Logger.Metadata = [:]

  subscript(metadataKey key: String) -> Logger.Metadata.Value? {
    get { metadata[key] }
    set { metadata[key] = newValue }
  }

  func log(event: LogEvent) {
    let fields = metadata.merging(event.metadata ?? [:]) { $1 }.sorted { $0.key < $1.key }
    let time = Timestamp.now.rfc3339Milliseconds
    let text = Self.clean("\(event.message)")
    let line: String
    if isJSON {
      var object = ["time": time, "level": event.level.rawValue, "message": text]
      for (key, value) in fields { object[key] = Self.clean("\(value)") }
      line = (try? JSON.encode(object)).map { String(decoding: $0, as: UTF8.self) } ?? text
    } else {
      let rest = fields.map { " \($0.key)=\(Self.clean("\($0.value)"))" }.joined()
      line = "\(isForJournal ? "" : time + " ")\(event.level.rawValue) \(text)\(rest)"
    }
    let prefix = isForJournal ? event.level.journalPrefix : ""
    let bytes = Array((prefix + line + "\n").utf8)
    bytes.withUnsafeBytes { _ = write(2, $0.baseAddress, $0.count) }
  }

  /// Replaces characters that would move the cursor or change the text's direction: names come from
  /// other machines.
  private static func clean(_ text: String) -> String {
    let line = text.unicodeScalars.map {
      $0.value < 32 || (0x7f...0x9f).contains($0.value) ? " " : $0
    }
    return escapedForDisplay(String(String.UnicodeScalarView(line)))
  }
}
