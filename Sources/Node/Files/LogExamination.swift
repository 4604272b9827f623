// Examines a log that may be damaged, in another process.
//
// LMDB maps its file and follows the page numbers in it, so damage can end a process with a signal
// (SIGBUS, SIGSEGV). Therefore a child process, which runs a hidden command of this program, looks
// first, and a signal becomes a message.
//
// At a start the child visits every entry, which shows that each can be read, and verifies the
// hashes of the last 32,768. Older entries are verified against the hash of the one before when
// they are read, and `LogScrubber` verifies all of them while the node serves.

import Basics
import EventLog
import Glibc
import Membership
package import Platform
import Raft

/// The result of examining a log.
package struct LogExamination: Equatable, Sendable {
  /// The index through which all entries are intact.
  package var intactThrough: UInt64 = 0
  /// Whether more entries may be intact: a signal ended the child there.
  package var isAtLeast = false
  /// The log's own metadata; nil if the log could not be opened.
  package var metadata: Metadata?
  /// What is damaged, beginning with the file's name; nil if nothing is.
  package var damage: String?

  package struct Metadata: Equatable, Sendable {
    package var last: UInt64
    package var term: UInt64
    package var vote: UInt64
    package var commit: UInt64
    package var boot: UInt64
    /// The commit index that a log which lost entries should have; 0 for other logs.
    package var lostThrough: UInt64

    init(_ summary: EventLog.Summary) {
      let state = summary.tip.hardState
      last = summary.tip.lastIndex
      term = state.term
      vote = state.vote
      commit = state.commit
      boot = summary.bootNumber
      lostThrough = 0
      if case .logBehind(let log, let voteFile, _) = summary.finding {
        lostThrough = max(log.commit, voteFile.commit)
      }
    }

    /// Parses the numbers of `line`.
    init?(_ words: [Substring]) {
      let numbers = words.compactMap { UInt64($0) }
      guard numbers.count == 6 else { return nil }
      last = numbers[0]
      term = numbers[1]
      vote = numbers[2]
      commit = numbers[3]
      boot = numbers[4]
      lostThrough = numbers[5]
    }

    var line: String { "claim \(last) \(term) \(vote) \(commit) \(boot) \(lostThrough)" }
  }

  // MARK: In the child

  /// Examines the log in `directory` and prints the findings.
  /// - Parameter isWhole: verifies all hashes, not only the last ones.
  package static func perform(directory: String, isWhole: Bool) {
    do throws(LogError) {
      let found = try EventLog.examine(
        directory: directory, isWhole ? .whole : .quick,
        began: { say(Metadata($0).line) }, progress: { say("good \($0)") })
      say("good \(found.lastIndex)")
      if let damage = found.damage { say("damage data.mdb, \(damage)") }
    } catch {
      say(
        error.kind == .damaged
          ? "damage \(error.text)"
          : "fault \(Failure(error).exitCode.rawValue) \(error.description)")
    }
    say("end")
  }

  /// Prints the index of each intact entry, until it ends or a signal ends it.
  package static func performEach(directory: String) {
    // The parent knows of the damage. An error only marks where the intact entries end.
    try? DamagedLog(directory: directory).forEach(from: 1) { entry, _ in
      say("good \(entry.index)")
      return true
    }
    say("end")
  }

  static func say(_ line: String) {
    // One unbuffered write: a signal may come at any time.
    let bytes = Array((escaping(line, ["\n": " "]) + "\n").utf8)
    _ = write(STDOUT_FILENO, bytes, bytes.count)
  }

  // MARK: In the parent

  /// Examines a node's log in another process before this one opens it.
  /// - Throws: `Failure`: the log is damaged (65) or cannot be examined.
  package static func check(_ directory: DataDirectory) throws(Failure) {
    guard let damage = try run(directory.log, isWhole: false).damage else { return }
    throw Failure(
      "cannot start: the log in \(directory.log) is damaged: \(damage). Nothing was changed; see "
        + "what can be done with: muster repair --data-dir \(directory.path)", .damaged)
  }

  /// Examines a log in another process.
  /// - Throws: `Failure` if there is no log, no permission, no space, or no process can be started.
  package static func run(_ log: String, isWhole: Bool) throws(Failure) -> LogExamination {
    let (output, status) = try runChild(
      ["muster", "examine-log", log] + (isWhole ? ["--whole"] : []))
    var examination = LogExamination()
    let isFinished = try examination.take(output)
    let signal = try isFinished ? "" : signalText(status, log)
    if isFinished, examination.damage == nil || examination.metadata != nil { return examination }
    // The first child reports its progress only now and then, so another one reports every entry.
    _ = try examination.take(try runChild(["muster", "examine-log", log, "--each"]).output)
    if isFinished { return examination }
    examination.isAtLeast = true
    let location =
      examination.intactThrough == 0
      ? "at its first pages" : "after index \(examination.intactThrough)"
    examination.damage = "data.mdb, \(location): \(signal)"
    return examination
  }

  /// Returns which signal ended a process that read damaged files.
  /// - Throws: `Failure` if no signal did.
  static func signalText(_ status: Int32, _ path: String) throws(Failure) -> String {
    let signal = status & 0x7f
    guard signal != 0 else {
      throw Failure("cannot examine \(path): the process for it ended with \(status >> 8)")
    }
    return "reading it ends a process with signal \(signal) (\(String(cString: strsignal(signal))))"
  }

  /// Parses the output of a child. Returns whether the child finished.
  mutating func take(_ output: String) throws(Failure) -> Bool {
    for line in output.split(separator: "\n") {
      let words = line.split(separator: " ")
      let rest = line.drop { $0 != " " }.dropFirst()
      switch words[0] {
      case "good": intactThrough = max(intactThrough, UInt64(rest) ?? 0)
      case "claim": metadata = Metadata(Array(words.dropFirst()))
      case "damage": damage = String(rest)
      case "fault":
        let text = rest.drop { $0 != " " }.dropFirst()
        throw Failure(String(text), ExitStatus(number: Int(words.dropFirst().first ?? "") ?? 1))
      case "end": return true
      default: break
      }
    }
    return false
  }

  /// Runs this program as a child. Returns its output and its exit status as of `waitpid`.
  static func runChild(_ arguments: [String]) throws(Failure) -> (output: String, status: Int32) {
    var descriptors: [Int32] = [-1, -1]
    guard pipe(&descriptors) == 0 else { throw .system("make", "a pipe") }
    for descriptor in descriptors { _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC) }
    defer { close(descriptors[0]) }
    // A stack trace would take seconds and add nothing to the signal.
    let environment = ChildProcess.environment(setting: ["SWIFT_BACKTRACE": "enable=no"])
    let child = ChildProcess.start(
      "/proc/self/exe", arguments, environment: environment, output: descriptors[1])
    close(descriptors[1])
    guard let child else { throw .system("start", "a process that examines the log") }
    let output = FileSystem.read(descriptors[0]) ?? []
    return (String(decoding: output, as: UTF8.self), ChildProcess.wait(for: child))
  }
}
