// The checks of `muster doctor` and their results. Each check has a stable id; a result that needs
// action names a command to run.

import Membership
import NodeKit
package import Projections

/// The result of `muster doctor`.
package struct Diagnosis: Sendable {
  package enum Level: String, Codable, Sendable, CaseIterable {
    case pass, warn, fail
    /// The check could not run, or does not apply to this node.
    case skip

    fileprivate var mark: ScreenMark {
      switch self {
      case .pass: .good
      case .warn: .warning
      case .fail: .failed
      case .skip: .neutral
      }
    }
  }

  var findings: [DoctorCheck.Verdict]
  /// Whether no check fails. Warnings do not count.
  package var isGood: Bool { !findings.contains { $0.level == .fail } }

  private func count(_ level: Level) -> Int { findings.count { $0.level == level } }

  /// Returns the findings as text: problems first, the worst at the top, then a summary line.
  /// With `showsAll`, passed and skipped checks have a line each, too.
  package func text(showsAll: Bool, on screen: Screen = .pipe) -> String {
    let order = showsAll ? [Level.fail, .warn, .pass, .skip] : [.fail, .warn]
    let shown = order.flatMap { level in findings.filter { $0.level == level } }
    let width = findings.map(\.id.count).max() ?? 0
    var text = ""
    for finding in shown {
      let gap = String(repeating: " ", count: width - finding.id.count)
      let result = "\(finding.title): \(finding.finding)"
      let level = screen.marked(finding.level.rawValue, finding.level.mark)
      text += screen.wrapped("\(level)  \(finding.id)\(gap)  \(result)\n", indent: 8)
      // A command stays one line, so that it can be copied.
      guard let fix = finding.fix else { continue }
      let margin = String(repeating: " ", count: screen.isTerminal ? 8 : 6)
      text += margin + screen.painted(finding.isFix ? "fix:" : "next:", .cyan) + " \(fix)\n"
    }
    if findings.count == 1 { return text }
    let summary = "\(count(.pass)) checks pass, \(count(.skip)) were skipped"
    let isGood = count(.fail) + count(.warn) == 0
    return text + (text.isEmpty ? "" : "\n")
      + (isGood ? screen.marked("nothing is wrong: ", .good) : "") + summary
      + (showsAll ? "\n" : " (--all shows them)\n")
  }

  private struct Report: Encodable {
    var schemaVersion = 1
    var good: Bool
    var findings: [DoctorCheck.Verdict]
  }

  /// Returns the diagnosis as JSON or YAML.
  /// - Throws: `Failure` if it cannot be encoded.
  package func rendered(yaml: Bool) throws -> String {
    try Report(good: isGood, findings: findings).rendered(yaml: yaml)
  }
}

/// A check of the doctor: a pure function of the gathered facts.
struct DoctorCheck: Sendable {
  /// The result of a check.
  struct Verdict: Encodable, Equatable {
    /// The check's id and title, which `Diagnosis` fills in.
    var id = ""
    var title = ""
    var level: Diagnosis.Level
    var finding: String
    /// A command to paste; nil if nothing needs to be done.
    var fix: String?
    /// Whether the command in `fix` solves the problem; if not, it is only the next step.
    var isFix = true

    private enum CodingKeys: CodingKey { case id, level, title, finding, fix }

    static func pass(_ finding: String) -> Verdict { Verdict(level: .pass, finding: finding) }
    static func skip(_ reason: String) -> Verdict { Verdict(level: .skip, finding: reason) }
    static func warn(_ finding: String, fix: String) -> Verdict {
      Verdict(level: .warn, finding: finding, fix: fix)
    }
    static func fail(_ finding: String, fix: String) -> Verdict {
      Verdict(level: .fail, finding: finding, fix: fix)
    }
    // Where no command solves the problem, `next` shows more about it or is a first step.
    static func warn(_ finding: String, next: String) -> Verdict {
      Verdict(level: .warn, finding: finding, fix: next, isFix: false)
    }
    static func fail(_ finding: String, next: String) -> Verdict {
      Verdict(level: .fail, finding: finding, fix: next, isFix: false)
    }
    static func problem(_ finding: String, fails: Bool, next: String) -> Verdict {
      fails ? .fail(finding, next: next) : .warn(finding, next: next)
    }
  }

  /// The stable id, which is never reused for another check.
  let id: String
  /// The subject of the check, in a few words.
  let title: String
  let evaluate: @Sendable (DoctorFacts) -> Verdict

  init(_ id: String, _ title: String, _ evaluate: @escaping @Sendable (DoctorFacts) -> Verdict) {
    self.id = "MU-" + id
    self.title = title
    self.evaluate = evaluate
  }

  /// Creates a check that needs the files of the data dir.
  static func onFiles(
    _ id: String, _ title: String, _ evaluate: @escaping @Sendable (DoctorFacts) -> Verdict
  ) -> DoctorCheck {
    DoctorCheck(id, title) { $0.noAccessVerdict ?? evaluate($0) }
  }

  /// Creates a check of a worker's files.
  static func onWorker(
    _ id: String, _ title: String, _ evaluate: @escaping @Sendable (DoctorFacts) -> Verdict
  ) -> DoctorCheck {
    onFiles(id, title) { $0.isWorker ? evaluate($0) : .skip("not a worker") }
  }

  /// Creates a check that needs the cluster's state.
  static func onState(
    _ id: String, _ title: String, _ evaluate: @escaping @Sendable (DoctorFacts, Cluster) -> Verdict
  ) -> DoctorCheck {
    DoctorCheck(id, title) { facts in facts.withState { evaluate(facts, $0) } }
  }

  /// All checks, in the order in which they are listed. The datastore matters most.
  static let all =
    datastore + system + directory + log + identity + alerts + network + openPorts + bootFirewall
    + clock + disk + availability + maintenance + tokens + proxy + kubernetes + components + probes
    + hooks + backups
}

extension Diagnosis {
  /// Runs the checks on the facts.
  /// - Parameter id: the id of the only check to run, as `MU-NET-03` or `NET-03` in any case; nil
  ///   for all checks.
  init(_ facts: DoctorFacts, only id: String? = nil) {
    findings = Self.checks(id).map { check in
      var verdict = check.evaluate(facts)
      verdict.id = check.id
      verdict.title = check.title
      return verdict
    }
  }

  private static func checks(_ id: String?) -> [DoctorCheck] {
    guard let id = id?.uppercased() else { return DoctorCheck.all }
    return DoctorCheck.all.filter { $0.id == id || $0.id == "MU-" + id }
  }

  /// Returns whether there is a check with that id.
  package static func hasCheck(_ id: String) -> Bool { !checks(id).isEmpty }

  /// The ids of all checks.
  package static var ids: [String] { DoctorCheck.all.map(\.id) }

  /// The ids and titles of all checks, one per line.
  package static var list: String {
    let width = DoctorCheck.all.map(\.id.count).max() ?? 0
    return DoctorCheck.all.map { check in
      check.id + String(repeating: " ", count: width - check.id.count + 2) + check.title + "\n"
    }.joined()
  }
}
