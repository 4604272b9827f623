// The command line's access to history: the log on this machine's disk, with or without a running
// agent, or an exported file. A running agent is only asked how far its log is applied.

package import Basics
package import EventLog
import FoundationEssentials
package import Membership
package import Platform
package import Projections
package import Replay
import Synchronization

/// A history that one command has opened.
package struct HistoryReader: Sendable {
  package let history: EventHistory
  /// The node's log; nil for an exported file.
  package let log: EventLog?
  /// The data directory; nil if the history was read from elsewhere.
  package let directory: DataDirectory?
  /// The running agent's position in the log; nil if no agent runs.
  package let position: LogPosition?
  /// The damage that another process found in the log; the history ends before it.
  package private(set) var damage: String?

  /// How another process examines a log before this process reads it.
  package enum LogPrecheck: Sendable {
    case none
    /// Like an agent at its start. Skipped if an agent runs, since it has done so.
    case quick
    /// Verifies every hash.
    case full
  }

  /// Opens a history.
  /// - Parameters:
  ///   - directory: the node's data directory.
  ///   - file: an exported file or a directory with a log; nil for the node's own log.
  ///   - precheck: how to examine the log first. A damaged log then ends before the damage.
  /// - Throws: `Failure`, `HistoryQueryError`; `NotRunning` if there is neither an agent nor a
  ///   log.
  package static func open(
    _ directory: DataDirectory, file: String? = nil, precheck: LogPrecheck = .none
  ) async throws -> HistoryReader {
    guard let file else { return try await open(directory, precheck: precheck) }
    let candidate = DataDirectory(file)
    try candidate.requireReadable()
    for path in [candidate.path, candidate.log] where candidate.exists(path + "/identity") {
      if path == candidate.path, candidate.exists(candidate.nodeFile) { continue }
      if let found = try openDamaged(path, precheck, named: file, nil) { return found }
      let log = try GuardedLogReader.open(path)
      return HistoryReader(
        history: EventHistory(LogSource(log, name: file)), log: log, directory: nil, position: nil)
    }
    if FileStatus(candidate.path)?.kind == .directory {
      for path in ["/history.muster", "/muster-support/history.muster"]
      where candidate.exists(candidate.path + path) {
        throw Failure(
          "cannot read \(file): it is a directory made by muster bundle; read its history with "
            + "--file " + shellQuoted(candidate.path + path))
      }
      throw Failure(
        "cannot read \(file): it has no log (files identity and data.mdb), and neither has its "
          + "subdirectory log")
    }
    return HistoryReader(
      history: EventHistory(try openExport(file)), log: nil, directory: nil, position: nil)
  }

  /// The damage in the exported files that this command read, without duplicates.
  package static var exportDamages: [ExportDamage] { foundDamages.withLock { $0 } }
  private static let foundDamages = Mutex<[ExportDamage]>([])

  private static func openExport(_ path: String) throws -> ExportSource {
    let source = try ExportSource(path: path)
    if let damage = source.damage {
      foundDamages.withLock { if !$0.contains(damage) { $0.append(damage) } }
    }
    return source
  }

  /// Returns the readable part of a log if another process finds it damaged, otherwise nil.
  private static func openDamaged(
    _ path: String, _ precheck: LogPrecheck, named name: String, _ directory: DataDirectory?
  ) throws -> HistoryReader? {
    guard precheck != .none else { return nil }
    let found = try LogExamination.run(path, isWhole: precheck == .full)
    guard let damage = found.damage else { return nil }
    GuardedLogReader.reportDamage(of: path)
    return HistoryReader(
      history: EventHistory(try DamagedSource(path, through: found.intactThrough, name: name)),
      log: nil,
      directory: directory, position: nil, damage: damage)
  }

  /// A description of the log's owner if it is another node; otherwise nil.
  package var foreignLogDescription: String? {
    // Without a readable node.json, there is no node to compare the owner with.
    guard let directory, let file = try? NodeFile.load(directory) else { return nil }
    return directory.foreignLogDescription(for: file)
  }

  /// Why the history ends before the log does; nil if it is complete.
  package var truncation: Failure? {
    damage.map { damage in
      Failure(
        "the log of \(history.source.name) is damaged: \(damage). \(readable(history.head)) "
          + LogError.adviceOnDamage, .damaged)
    }
  }

  /// Returns whether reading failed because of a damaged log, as far as the error shows.
  package static func isDamage(_ error: any Error) -> Bool {
    (error as? LogError)?.kind == .damaged || (error as? Failure)?.exitCode == .damaged
  }

  /// Returns the reason of a reading error, with the events that can be read.
  package func explained(_ error: any Error) -> any Error {
    if let failure = truncation { return failure }
    // If the verification fails too, the original error is reported.
    guard let fault = error as? LogError, fault.kind == .damaged, let found = try? log?.verify()
    else { return error }
    return Failure("\(fault) \(readable(found.lastIndex))", .damaged)
  }

  private func readable(_ last: UInt64) -> String {
    let words = directory?.option ?? " --file \(shellQuoted(history.source.name))"
    guard last > 0 else { return "No event can be read." }
    return "Events 1 to \(last) can be read: muster events ..\(last)\(words)."
  }

  private static func open(
    _ directory: DataDirectory, precheck: LogPrecheck
  ) async throws -> HistoryReader {
    try directory.requireReadable()
    guard directory.exists(directory.log + "/data.mdb") else {
      if directory.exists(directory.workerState) {
        throw Failure(
          "\(directory.path) belongs to a worker, which has no log; run this on a server, "
            + "or with a file that was exported there (--file)", .refused)
      }
      if directory.isLogMissing {
        throw Failure(
          "cannot read \(directory.path): \(directory.log)/data.mdb is missing, and with it the "
            + "history of this node. Restore the log from a backup, or see what else is possible: "
            + "muster repair\(directory.option)", .damaged)
      }
      throw NotRunning(directory: directory)
    }
    // The log can be read without an agent. Another process then examines it first.
    let position = try? await LocalClient(directory).call(API.log, timeout: .seconds(2))
    if precheck == .full || position == nil,
      let found = try openDamaged(directory.log, precheck, named: directory.path, directory)
    {
      return found
    }
    let log = try GuardedLogReader.open(directory.log)
    // After a change of identity, the log may not be the agent's.
    let isSame = position?.cluster == ClusterID(log.identity.cluster).description
    return HistoryReader(
      history: EventHistory(
        LogSource(log, applied: isSame ? position?.applied : nil, name: directory.path)),
      log: log, directory: directory, position: isSame ? position : nil)
  }

  /// Returns the current history, up to `applied` if given.
  package func refreshed(applied: UInt64?) -> EventHistory {
    guard let log else { return history }
    return EventHistory(LogSource(log, applied: applied, name: history.source.name))
  }

  package var now: Timestamp { .now }

  /// Creates a directory with a log that holds all events of an exported file.
  /// - Returns: the number of events.
  /// - Throws: `HistoryQueryError` if the file is damaged, `Failure` if the directory cannot be
  ///   created.
  package static func restore(file: String, to path: String) throws -> UInt64 {
    let source = try openExport(file)
    let isThere = FileStatus(path) != nil
    do {
      try EventHistory(source).restore(to: path)
    } catch {
      // Remove the incomplete directory.
      if !isThere { try? FileManager.default.removeItem(atPath: path) }
      guard let fault = error as? LogError else { throw error }
      throw Failure(fault)
    }
    return source.lastIndex - source.firstIndex + 1
  }

  // MARK: Status of the agent

  /// Returns the agent's status; nil if no agent runs or if it has no log.
  func status() async -> StatusAnswer? {
    guard let directory, position != nil else { return nil }
    // An agent that fails or is late gives no status either.
    return try? await LocalClient(directory).status(timeout: .seconds(3))
  }

  /// Returns what the running agent observes; nil if no agent with a log runs.
  /// - Throws: The agent's reason if it cannot judge the cluster.
  package func observation() async throws -> ObservationAnswer? {
    guard let directory, position != nil else { return nil }
    return try await LocalClient(directory).call(API.observation, timeout: .seconds(5))
  }

  /// Returns why a node itself would refuse to leave; nil if it would not, or if no agent runs.
  package func refusalToLeave(of node: String) async throws -> String? {
    guard let directory, position != nil else { return nil }
    let route = API.whatIf.with(.suppose, "leave").with(.node, node).with(.format, "json")
    return try await LocalClient(directory).call(route, timeout: .seconds(15)).localRefusal
  }

  /// Returns what a change would do to the pods of a node; nothing if no agent runs.
  /// - Parameter verb: `leave`, `remove`, `reboot` or `fail`.
  package func drainWarnings(_ verb: String, of node: String) async -> [String] {
    guard let directory, position != nil else { return [] }
    let route = API.drainPlan.with(.suppose, verb).with(.node, node)
    do { return try await LocalClient(directory).call(route, timeout: .seconds(5)) } catch {
      return ["the agent does not say what becomes of the pods on \(node): \(error)"]
    }
  }

  /// Returns reports of the running agent for a support bundle; empty if no agent runs.
  /// - Parameter redacted: leaves out addresses, and every report that contains them.
  package func agentReports(redacted: Bool) async -> [SupportBundle.AgentAnswer] {
    guard let directory, position != nil else { return [] }
    func report(_ name: String, _ words: String, _ text: String) -> SupportBundle.AgentAnswer {
      SupportBundle.AgentAnswer(name: "live-\(name).txt", words: "\(words) then", text: text)
    }
    if redacted {
      guard let status = await status() else { return [] }
      let nodes = status.nodes.map { "\($0.name)  \($0.status)\n" }.joined()
      return [
        report(
          "status", "what \(status.agentName) saw",
          "high-availability: \(status.highAvailability ? "yes" : "no")\n\(status.summary)\n"
            + nodes)
      ]
    }
    let client = LocalClient(directory)
    var reports: [SupportBundle.AgentAnswer] = []
    // A bundle is most needed when the agent fails, so it takes the reports that it can get.
    if let status = try? await client.statusText(format: "pretty", timeout: .seconds(3)) {
      reports.append(report("status", "muster status", status))
    }
    // Without an answer, the bundle has no report on health.
    if let health = try? await client.call(API.health, timeout: .seconds(15)) {
      reports.append(
        report("health", "muster health", health.assertions.map { $0.line + "\n" }.joined()))
    }
    return reports
  }

  // MARK: Views of a state

  /// Returns the first line of every answer about the past.
  package func header(_ state: Cluster) -> String {
    let redacted = history.source.redaction.map { "; \($0) were taken out" } ?? ""
    return "as of index \(state.lastIndex) (\(state.lastTime.rfc3339)), replayed from "
      + "\(history.source.name)\(redacted); contact, lag and whether workers are ready are unknown"
      + "\n"
  }

  package func nodes(_ state: Cluster, format: String, on screen: Screen = .pipe) throws -> String {
    let report = StatusReport(state, now: state.lastTime, observedHealth: nil, basis: .replayed)
    let text = try AnswerRenderer.nodes(report.nodes, format: format, on: screen)
    return format == "pretty" || format == "wide" ? screen.wrapped(header(state)) + text : text
  }

  package func tokens(_ state: Cluster, format: String) throws -> String {
    let text = try AnswerRenderer.tokens(TokenList(state, now: state.lastTime), format: format)
    return format == "pretty" ? header(state) + text : text
  }

  /// Returns provider.yaml for that state, with the header as a comment.
  package func provider(_ state: Cluster) throws -> String {
    do throws(ProviderFile.Empty) {
      return "# " + header(state)
        + (try ProviderFile.render(EndpointList(state).apiservers))
    } catch {
      throw HistoryQueryError("\(error), as of index \(state.lastIndex)", .failed)
    }
  }
}

extension Failure {
  /// Creates a failure from an error of the history tools, with its exit code; nil for other
  /// errors.
  package init?(history error: any Error) {
    switch error {
    case let fault as LogError: self.init(fault)
    case let fault as HistoryError: self.init("\(fault)", .damaged)
    case let unanswerable as HistoryQueryError:
      self.init("\(unanswerable)", unanswerable.exitCode)
    default: return nil
    }
  }
}
