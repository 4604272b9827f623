// A support archive: the history, as text and as a file that every tool reads, and the tools'
// results. It contains only the log and the agent's answers, both without secrets. Other files of
// the data directory (keys, the socket, certificates) are never opened.

package import Basics
package import EventLog
import FoundationEssentials
import Membership
import Projections

/// An archive that can be written as a tar file.
package struct SupportBundle: Sendable {
  /// An answer of the running agent, as a file in the archive.
  package struct AgentAnswer: Sendable {
    package var name: String
    package var words: String
    package var text: String
    package init(name: String, words: String, text: String) {
      self.name = name
      self.words = words
      self.text = text
    }
  }
  private struct ArchivedFile: Sendable {
    var name: String
    var words: String
    var bytes: [UInt8]
  }
  private var files: [ArchivedFile] = []
  private let made: Timestamp
  /// Lists the files and what was redacted.
  package private(set) var manifest: String
  /// Why views of the state are missing; nil if they are included.
  private var missingViewsReason: String?
  /// What is wrong with the history; nil if nothing is.
  package private(set) var problem: String?

  /// - Parameters:
  ///   - log: the node's own log, for additional checks; nil for a file.
  ///   - damage: known damage after the end of the history.
  ///   - live: the answers of the running agent; empty if there are none.
  ///   - made: the current time.
  ///   - version: the version of muster.
  /// - Throws: as the history does. Damage is described in the archive instead if possible.
  package init(
    _ history: EventHistory, log: EventLog?, damage: String? = nil, live: [AgentAnswer] = [],
    isRedacted: Bool, made: Timestamp, version: String
  ) throws {
    self.made = made
    manifest = ""
    problem = damage
    var redaction: Redaction?
    var isReadable = history.first <= history.head
    do {
      redaction = isRedacted ? Redaction() : try Redaction(ofSecretsIn: history, at: made)
    } catch  where Self.isDamage(error) {
      problem = problem ?? "\(error)"
      isReadable = false
    }
    for answer in live {
      add(answer.name, answer.words, redaction?.hidden(in: answer.text) ?? answer.text)
    }
    let examined = HistoryVerification(history, log: log, damage: damage)
    if isReadable {
      do {
        try describe(history, redaction)
      } catch  where Self.isDamage(error) {
        problem = problem ?? (isRedacted ? Self.redactedProblem : "\(error)")
      }
    }
    if !examined.isGood { problem = problem ?? "muster verify found errors" }
    add(
      "verify.txt", "what muster verify finds in the original",
      isRedacted && !examined.isGood ? Self.redactedProblem + "\n" : examined.text)
    let place =
      history.first <= history.head ? "events \(history.first)..\(history.head)" : "no event"
    var text = "muster support archive, made \(made.rfc3339) by muster \(version)\n"
    text += "\(place) of cluster \(history.source.cluster), log of node \(history.source.node)\n"
    if let problem { text += "DAMAGED: \(problem)\n" }
    if let missingViewsReason {
      text += "left out: every view of the state, since \(missingViewsReason)\n"
    }
    text +=
      live.isEmpty
      ? "no agent answered, so it has only what was recorded, not the live state\n"
      : "an agent answered; the live state: \(live.map(\.name).joined(separator: " "))\n"
    text +=
      "redacted: "
      + (isRedacted
        ? "\(Redaction.summary) (each address is replaced by the same one everywhere)"
        : (redaction?.name ?? "nothing")
          + "; addresses and reasons are in it (--redact removes them)")
      + "\n"
    text += "names of nodes and actors are in it; secrets and private keys are not\n"
    text += "holds\n"
    for file in files { text += "  \(file.name)  \(file.bytes.count) bytes  \(file.words)\n" }
    manifest = text
    files.insert(ArchivedFile(name: "MANIFEST.txt", words: "", bytes: Array(text.utf8)), at: 0)
  }

  private static let redactedProblem = "FAILED: see muster verify on the node"

  private static func isDamage(_ error: any Error) -> Bool {
    switch error {
    case let fault as LogError: fault.kind == .damaged
    case let unanswerable as HistoryQueryError: unanswerable.exitCode == .damaged
    default: error is HistoryError
    }
  }

  private mutating func describe(_ history: EventHistory, _ redaction: Redaction?) throws {
    var export: [UInt8] = []
    try history.export(redaction: redaction) { export += $0 }
    var source = try ExportSource(export, name: "history.muster")
    add("history.muster", "all events, for muster ... --file", export)
    try source.keepStates()
    let shown = EventHistory(source)
    var events = EventText(isJSON: false).header ?? ""
    var reader = EventReader()
    try reader.lines(EventFilter(), of: shown, limit: 10_000) {
      events += EventText(isJSON: false).line($0)
    }
    add("events.txt", "the newest 10,000 events in words", events)
    guard try shown.knowsState(at: shown.head) else {
      missingViewsReason = shown.unknownStateReason
      return
    }
    let state = try shown.state(at: shown.head)
    let recorded =
      "as recorded at index \(state.lastIndex) (\(state.lastTime.rfc3339)): what was not recorded, "
      + "like a short loss of contact, is missing\n\n"
    for view in ReplayedViews.texts(state, now: state.lastTime) {
      let isData = view.name.contains(".")
      add(
        isData ? view.name : view.name + ".txt", "\(view.name) as recorded through the last event",
        isData ? view.text : recorded + view.text)
    }
    add(
      "why-ha.txt", "what high availability rests on, as recorded",
      recorded + (try Why(shown, "ha", at: shown.head, option: " --file history.muster")).text)
    let page = try TimelinePage(shown, option: " --file history.muster")
    add("timeline.html", "the history as a page", page.html)
  }

  private mutating func add(_ name: String, _ words: String, _ text: String) {
    add(name, words, Array(text.utf8))
  }

  private mutating func add(_ name: String, _ words: String, _ bytes: [UInt8]) {
    files.append(ArchivedFile(name: name, words: words, bytes: bytes))
  }

  /// Writes the archive as a tar file (POSIX ustar) with all files under `muster-support/`.
  package func write(_ write: ([UInt8]) throws -> Void) throws {
    for file in files {
      try write(header("muster-support/" + file.name, file.bytes.count))
      try write(file.bytes)
      let rest = file.bytes.count % 512
      if rest > 0 { try write(Array(repeating: 0, count: 512 - rest)) }
    }
    try write(Array(repeating: 0, count: 1024))
  }

  private func header(_ name: String, _ size: Int) -> [UInt8] {
    var block = [UInt8](repeating: 0, count: 512)
    func put(_ text: String, at offset: Int) {
      for (i, byte) in text.utf8.enumerated() { block[offset + i] = byte }
    }
    func octal(_ value: Int64, _ digits: Int) -> String {
      let text = String(max(0, value), radix: 8)
      return String(repeating: "0", count: max(0, digits - text.count)) + text
    }
    put(name, at: 0)
    put(octal(0o600, 7), at: 100)
    put(octal(0, 7), at: 108)
    put(octal(0, 7), at: 116)
    put(octal(Int64(size), 11), at: 124)
    put(octal(made.seconds, 11), at: 136)
    put("        0", at: 148)
    put("ustar", at: 257)
    put("00", at: 263)
    put(octal(Int64(block.reduce(0) { $0 + Int($1) }), 6), at: 148)
    block[154] = 0
    block[155] = 32
    return block
  }
}
