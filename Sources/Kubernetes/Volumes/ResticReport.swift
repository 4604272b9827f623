import Membership
import Platform

/// What `restic backup --json` has printed.
struct ResticReport {
  private struct Summary: Decodable {
    var id: String
    enum CodingKeys: String, CodingKey { case id = "snapshot_id" }
  }

  private struct ReadError: Decodable {
    struct Cause: Decodable { var message: String }
    var error: Cause
  }

  /// The id of the snapshot that it has written.
  let snapshot: String
  /// Why it has left out files, one text for each.
  private let reasons: [String]

  init(_ output: ProgramOutput) throws {
    guard let summary = output.lines.last(where: { $0.firstRange(of: "snapshot_id") != nil }) else {
      throw Failure("restic names no snapshot: \(output.summary)")
    }
    snapshot = try JSON.decode(Summary.self, Array(summary.utf8)).id
    reasons = output.errorLines.filter { $0.hasPrefix(#"{"message_type":"error""#) }.map { line in
      // A line of another form is a reason as it stands.
      (try? JSON.decode(ReadError.self, Array(line.utf8)))?.error.message ?? String(line)
    }
  }

  /// Returns why a snapshot that lacks files is no backup; nil if it is one.
  /// - Parameter isLive: whether programs may have deleted files meanwhile.
  func defect(isLive: Bool) -> String? {
    guard !reasons.isEmpty else { return "restic gives no reason" }
    let reason = reasons.first { !isLive || !$0.hasSuffix(": no such file or directory") }
    return reason.map { escapedForDisplay(String($0.suffix(200))) }
  }
}
