import Basics
import FoundationEssentials
import Membership
import Platform
import Projections

/// A snapshot as restic lists it. Its host is the cluster, and its tags have the rest.
struct ResticSnapshot: Decodable {
  /// What restic has counted. Versions before 0.17 store none.
  struct Summary: Decodable {
    var files: Int64?
    var bytes: Int64?
    var newDirectories: Int64?
    var changedDirectories: Int64?
    var otherDirectories: Int64?

    enum CodingKeys: String, CodingKey {
      case files = "total_files_processed"
      case bytes = "total_bytes_processed"
      case newDirectories = "dirs_new"
      case changedDirectories = "dirs_changed"
      case otherDirectories = "dirs_unmodified"
    }

    var inodes: Int64 {
      [files, newDirectories, changedDirectories, otherDirectories].compactMap(\.self).reduce(0, &+)
    }
  }

  /// Comes before the cluster's id in the host name of a draft.
  static let draftPrefix = "incomplete-"

  var id: String
  var time: String
  var hostname: String?
  var tags: [String]?
  var summary: Summary?

  static func tags(of backup: StoredBackup) throws -> [String] {
    var tags = [backup.kind.rawValue] + backup.companions.map { "with=\($0)" }
    tags += backup.bystanders.map { "beside=\($0)" }
    // restic splits a tag at its commas.
    if let shape = backup.shape {
      tags.append("shape=" + Data(try JSON.encode(shape)).base64EncodedString())
    }
    if !backup.claim.isEmpty { tags.append("claim=\(backup.claim)") }
    if let size = backup.size { tags.append("bytes=\(size)") }
    if let order = backup.order { tags.append("round=\(order.incarnation).\(order.round)") }
    return tags
  }

  static func tag(ofDamageAt time: Timestamp) -> String { "damaged=\(time.rfc3339)" }

  /// Returns the tag with which a snapshot counts only if restic has read exactly that much.
  static func tag(expecting total: DirectoryCopy.Total) -> String {
    "expected=\(total.files).\(total.bytes)"
  }

  /// Whether restic has read other files than its tag expects.
  var isIncomplete: Bool {
    values(of: "expected").contains { $0 != "\(summary?.files ?? 0).\(summary?.bytes ?? 0)" }
  }

  private func values(of key: String) -> [String] {
    (tags ?? []).filter { $0.hasPrefix(key + "=") }.map { String($0.dropFirst(key.count + 1)) }
  }

  /// Returns nil for a draft, for an incomplete snapshot, and for what `restic repair snapshots`
  /// has left of a backup.
  func backup(of volume: String) -> StoredBackup? {
    guard let time = Timestamp(rfc3339: time), hostname?.hasPrefix(Self.draftPrefix) != true,
      tags?.contains("repaired") != true, !isIncomplete
    else {
      return nil
    }
    var backup = StoredBackup(id, of: volume, by: hostname ?? "", at: time)
    backup.kind = tags?.lazy.compactMap(SavedData.Kind.init).first ?? .live
    backup.claim = values(of: "claim").first ?? ""
    backup.size = values(of: "bytes").first.flatMap { Int64($0) }
    backup.inodes = summary?.inodes
    backup.skippedDraft = !values(of: "expected").isEmpty
    backup.companions = values(of: "with")
    backup.bystanders = values(of: "beside")
    // With an unreadable shape, a restore says that the backup has none.
    backup.shape = values(of: "shape").first.flatMap { Data(base64Encoded: $0) }.flatMap {
      try? JSON.decode(ClaimShape.self, Array($0))
    }
    backup.damaged = values(of: "damaged").first.flatMap { Timestamp(rfc3339: $0) }
    let numbers = values(of: "round").first?.split(separator: ".").compactMap { UInt64($0) } ?? []
    if numbers.count == 2 { backup.order = .init(incarnation: numbers[0], round: numbers[1]) }
    return backup
  }
}
