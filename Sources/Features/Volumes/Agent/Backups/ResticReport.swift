import Basics
import Membership
import Platform

/// What `restic backup --json` has printed.
struct ResticReport {
  private struct Summary: Decodable {
    var id: String
    var files: Int?
    var bytes: Int64?

    enum CodingKeys: String, CodingKey {
      case id = "snapshot_id"
      case files = "total_files_processed"
      case bytes = "total_bytes_processed"
    }
  }

  /// The id of the snapshot that it has written.
  let snapshot: String
  let total: DirectoryCopy.Total
  /// What it has missed of the backup before, and therefore read again.
  let loss: String?
  /// Why it has left out files, one text for each.
  private let reasons: [String]

  /// Returns nil if the output has no summary in a known form.
  init?(_ output: ProgramOutput) {
    guard let summary = output.lines.last(where: { $0.firstRange(of: "snapshot_id") != nil }),
      let fields = try? JSON.decode(Summary.self, Array(summary.utf8))
    else { return nil }
    snapshot = fields.id
    total = DirectoryCopy.Total(files: fields.files ?? 0, bytes: fields.bytes ?? 0)
    func isLoss(_ text: String) -> Bool {
      text.hasSuffix("storing the file again")
        || text.firstRange(of: "; the repository could be damaged") != nil
    }
    let errors = output.resticErrors
    loss = errors.first(where: isLoss)
    reasons = errors.filter { !isLoss($0) }
  }

  /// Returns why a snapshot that lacks files is no backup; nil if it is one.
  /// - Parameter isLive: whether programs may have deleted files meanwhile.
  func defect(isLive: Bool) -> String? {
    guard !reasons.isEmpty || loss != nil else { return "restic gives no reason" }
    let reason = reasons.first { !isLive || !$0.hasSuffix(": no such file or directory") }
    return reason.map { escapedForDisplay(String($0.suffix(200))) }
  }
}

private struct ResticMessage: Decodable {
  struct Cause: Decodable { var message: String }

  var message: String?
  var error: Cause?
}

extension ProgramOutput {
  /// The errors that restic has met on its way.
  var resticErrors: [String] { resticMessages("error") }
  /// Its last words, which often only count those.
  var resticVerdict: String? { resticMessages("exit_error").last }

  private func resticMessages(_ type: String) -> [String] {
    errorLines.filter { $0.hasPrefix(#"{"message_type":"\#(type)""#) }.map { line in
      // A line of another form is a message as it stands.
      let fields = try? JSON.decode(ResticMessage.self, Array(line.utf8))
      return fields?.error?.message ?? fields?.message ?? String(line)
    }
  }
}
