// Options shared by the commands that read history: which history, and how to print the result.

import ArgumentParser
import Basics
import Membership
import NodeKit
import Platform
import Replay

/// Which history to read.
struct HistoryOrigin: ParsableArguments {
  @OptionGroup var agent: LocalAgent
  @Option(file: "Read a file that muster export wrote, or a directory that holds a log, instead.")
  var file: String?

  /// The option with which another command reads the same history, after a space.
  var optionText: String { optionText(for: file) }

  func optionText(for file: String?) -> String {
    file.map { " --file \(shellQuoted($0))" } ?? agent.directory.option
  }

  func open(first look: HistoryReader.LogPrecheck = .none) async throws -> HistoryReader {
    try await HistoryReader.open(agent.directory, file: file, precheck: look)
  }

  /// Runs `body` on the history. If it meets damage before anything is printed, it runs again on
  /// the part that another process has found to be intact.
  /// - Returns: the reader that was used.
  /// - Throws: the error of `body`, which also says what can still be read.
  func withReader(_ body: (HistoryReader) async throws -> Void) async throws -> HistoryReader {
    if !GuardedLogReader.examinesFirst {
      GuardedLogReader.restartOnDamage()
      do {
        let reader = try await open()
        do {
          try await body(reader)
          return reader
        } catch  where !GuardedLogReader.hasPrinted && HistoryReader.isDamage(error) {
          throw error
        } catch {
          throw reader.explained(error)
        }
      } catch  where !GuardedLogReader.hasPrinted && HistoryReader.isDamage(error) {
        // Read again below.
      }
    }
    let reader = try await open(first: .quick)
    do {
      try await body(reader)
      return reader
    } catch {
      throw reader.explained(error)
    }
  }
}

/// How to print a result.
struct OutputOptions: ParsableArguments {
  enum Format: String, ExpressibleByArgument, CaseIterable {
    case pretty, json, yaml
  }
  @Option(name: formatNames(), help: "How to print it.")
  var format = Format.pretty

  func print(_ text: @autoclosure () -> String, _ document: @autoclosure () -> JSONValue) {
    switch format {
    case .pretty: Terminal.out(Terminal.screen.fitted(text()))
    case .json: Terminal.out(document().json)
    case .yaml:
      do { Terminal.out(try document().rendered(yaml: true)) } catch {
        Terminal.exit(with: error, warns: false)
      }
    }
  }
}

/// The formats of a command that prints no YAML.
enum TextOrJSON: String, ExpressibleByArgument, CaseIterable {
  case pretty, json
}

/// The option `--at`.
struct AtOption: ParsableArguments {
  @Option(
    parsing: .unconditional,
    help: ArgumentHelp(
      "As of that moment, replayed from the log: \(Selector.forms).", valueName: "moment"),
    transform: { try Selector(typed: $0) })
  var at: Selector?

  /// Returns the state at that moment, or at HEAD.
  func state(_ reader: HistoryReader) throws -> Cluster {
    try reader.history.state(at: index(reader))
  }

  /// Returns the index of that moment, or HEAD.
  func index(_ reader: HistoryReader) throws -> UInt64 {
    try at.map { try reader.index($0) } ?? reader.history.head
  }
}

extension Selector {
  /// Parses an argument; a time without a zone is local.
  init(typed text: String) throws { try self.init(Muster.unescapedTime(text), zone: Terminal.zone) }
}

extension SelectorRange {
  init(typed text: String) throws { try self.init(Muster.unescapedTime(text), zone: Terminal.zone) }
}

extension HistoryReader {
  /// Returns the index selected. Says on standard error how a time was understood.
  func index(_ selector: Selector) throws -> UInt64 {
    noteInterpretation(selector)
    return try selector.index(in: history, now: now)
  }

  /// Returns the first and last index selected; all without a range.
  func indexes(_ range: SelectorRange?) throws -> (lower: UInt64, upper: UInt64) {
    guard let range else { return (history.first, history.head) }
    noteInterpretation(range.from)
    if !range.isSingle { noteInterpretation(range.to) }
    return try range.indexes(in: history, now: now)
  }

  /// Does the same for a command that needs at least one event.
  func occupiedIndexes(_ range: SelectorRange?) throws -> ClosedRange<UInt64> {
    let (low, high) = try indexes(range)
    guard low <= high else { throw HistoryQueryError("no event lies in that range") }
    return low...high
  }

  private func noteInterpretation(_ selector: Selector?) {
    if let interpretation = selector?.interpretationNote(now: now) { Terminal.note(interpretation) }
  }
}
