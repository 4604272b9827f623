import ArgumentParser
import Basics
import Membership
import NodeKit
import Platform
import Replay
import UndoFeature

/// This node's archive of objects. Commands read its files themselves, so they need no agent.
struct NodeArchive {
  let reader: ArchiveReader
  let report: ArchiveReport
  /// The time up to which it has all changes; nil if that is only known of its own end.
  let wholeUntil: Timestamp?

  /// Has the agent bring the archive up to date, and runs `body`, which must print nothing. If that
  /// meets a damaged file, the agent replaces or drops the file, and `body` runs again.
  static func read<Value>(
    _ directory: DataDirectory, _ body: (NodeArchive) async throws -> Value
  ) async throws -> Value {
    try directory.requireReadable()
    try directory.requireNode()
    var damaged: [DamagedArchive] = []
    while true {
      let archive = try await NodeArchive(directory, damaged: damaged.last)
      do {
        if let problem = archive.report.problem, damaged.isEmpty {
          Terminal.note("warning: the newest changes may be missing: \(escapedForDisplay(problem))")
        }
        return try await body(archive)
      } catch let damage as DamagedArchive {
        guard damaged.count < 100, damaged.count(where: { $0.path == damage.path }) < 2 else {
          throw Failure(
            "\(damage). A running agent replaces such a file; without one, delete it", .damaged)
        }
        damaged.append(damage)
      }
    }
  }

  private init(_ directory: DataDirectory, damaged: DamagedArchive?) async throws {
    let start = Timestamp.now
    var report = ArchiveReport()
    do {
      var route = API.updateArchive
      if let damaged { route = route.with(.damagedFile, damaged.name) }
      report = try await LocalClient(directory).call(route)
    } catch is NotRunning {
      report.problem = "the agent does not run"
    }
    guard report.isKept else { throw Failure(report.problem ?? "", .refused) }
    guard let reader = try ArchiveReader.of(directory, files: report.segments),
      !reader.catalog.segments.isEmpty
    else {
      throw Failure(
        "this node has no history of objects: \(report.problem ?? "it has only just begun")",
        .refused)
    }
    self.reader = reader
    self.report = report
    wholeUntil = report.problem == nil ? start : nil
  }

  /// Returns the position of a moment, and says if that is uncertain.
  func position(at moment: ObjectMoment) throws -> ArchivePosition {
    let (position, isExact) = try reader.position(at: moment, isWholeUntil: wholeUntil)
    if !isExact {
      Terminal.note("warning: no node noted the exact times of the last changes before that moment")
    }
    return position
  }
}

extension Timestamp {
  static let forms = "a time like 3h, 02:30Z or 2026-10-24T03:12Z"

  /// Parses a moment of the past, as the commands about the log do.
  /// - Parameter forms: what a wrong one is told.
  init(typed text: String, forms: String = Self.forms) throws {
    // The errors of a selector name forms that only the log has.
    guard let selector = try? Selector(typed: text), let time = selector.moment(now: .now),
      time >= .epoch
    else { throw ValidationError("that is not \(forms)") }
    if let note = selector.interpretationNote(now: .now) { Terminal.note(note) }
    self = time
  }
}

extension ObjectMoment {
  static let forms = "\(Timestamp.forms), or a revision like revision:1042"

  init(typed text: String) throws {
    if text.hasPrefix("revision:"), let revision = UInt64(text.trimmingPrefix("revision:")) {
      self = .revision(revision)
    } else {
      self = .time(try Timestamp(typed: text, forms: Self.forms))
    }
  }
}

/// Names a namespace as kubectl does.
struct NamespaceOption: ParsableArguments {
  @Option(name: [.short, .long], help: ArgumentHelp("The namespace.", valueName: "name"))
  var namespace: String?
}
