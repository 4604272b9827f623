// The text of `muster volume list`.

import Basics
import Membership

extension VolumeList {
  /// Returns a size like `12 MiB`.
  package static func text(ofSize bytes: Int64?) -> String {
    guard let bytes else { return "-" }
    let units: [(String, Int64)] = [("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20)]
    let (unit, size) = units.first { bytes >= 10 * $0.1 } ?? ("KiB", 1 << 10)
    return "\(bytes / size + (bytes % size > 0 ? 1 : 0)) \(unit)"
  }

  package var pretty: String {
    let none = notSaved.isEmpty ? "There are no volumes.\n" : "muster has made no volumes.\n"
    var tables = [volumeTable ?? none]
    tables += volumes.compactMap { Self.table(ofBackups: $0, title: "BACKUP") }
    let others = [
      annotationTable,
      Self.table(["SERVER", "FENCE HOOK"], (fenceHooks ?? []).map { [$0.node, $0.words] }),
      Self.table(["CLAIM", "PROBLEM"], notSaved.map { [$0.claim, "not saved: \($0.reason)"] }),
      Self.table(
        ["UNUSED DIRECTORY", "NODE", "CLAIM"], strays.map { [$0.path, $0.node, $0.claim ?? "-"] }),
      Self.table(
        ["DELETED CLAIM", "BACKUP", "VOLUME"],
        deleted.map { [$0.claim.isEmpty ? "-" : $0.claim, $0.backup?.age ?? "none", $0.volume] }),
    ]
    tables += others.compactMap(\.self)
    tables += deleted.compactMap { Self.table(ofBackups: $0, title: "BACKUP OF \($0.volume)") }
    tables += [copyTable, trashTable].compactMap(\.self)
    if let clusterStake { tables.append("warning: \(clusterStake)\n") }
    return tables.joined(separator: "\n")
  }

  private var volumeTable: String? {
    let rows = volumes.map { row -> [String] in
      let backup = row.backup?.age ?? (row.isOptedOut ? "off" : "none")
      return [
        row.claim, row.node, row.state.rawValue, Self.text(ofSize: row.sizeBytes),
        backup + (row.sharesDisk == true ? " (on the same disk)" : ""),
        row.checkedAgeSeconds.map(Self.ago) ?? "never", row.volume,
      ]
    }
    return Self.table(["CLAIM", "NODE", "STATE", "SIZE", "BACKUP", "CHECKED", "VOLUME"], rows)
  }

  private var annotationTable: String? {
    let rows = volumes.filter { $0.interval != nil || $0.restore != nil }.map { row -> [String] in
      let restore = row.restore.map { restore in
        restore.obstacle.map { "no: \($0)" }
          ?? "after \(Age(.seconds(restore.afterSeconds))) and a fence, without the last "
          + (row.backup?.span ?? "writes")
      }
      return [
        row.claim, row.interval.map { "\(Age(.seconds($0.seconds)))" } ?? "-", restore ?? "no",
      ]
    }
    return Self.table(["CLAIM", "BACKUP EVERY", "RESTORED BY ITSELF"], rows)
  }

  private var copyTable: String? {
    let rows = (copies ?? []).map {
      [$0.path, $0.node, Self.text(ofSize: $0.sizeBytes), $0.claim ?? "-"]
    }
    return Self.table(["COPY FOR BACKUPS", "NODE", "SIZE", "CLAIM"], rows)
  }

  private var trashTable: String? {
    let rows = trash.map { entry -> [String] in
      let why = "\(entry.reason) \(Self.ago(entry.ageSeconds))"
      return [entry.path, entry.node, Self.text(ofSize: entry.sizeBytes), why, entry.claim ?? "-"]
    }
    return Self.table(["TRASH", "NODE", "SIZE", "WHY", "CLAIM"], rows)
  }

  private static func table(ofBackups row: Row, title: String) -> String? {
    let rows = (row.backups ?? []).map { backup -> [String] in
      let id = String(backup.snapshot?.prefix(8) ?? "")
      return [backup.time, backup.age, text(ofSize: backup.sizeBytes), id]
    }
    return table([title, "AGE", "SIZE", "SNAPSHOT"], rows)
  }

  private static func ago(_ seconds: Int64) -> String {
    "\(Age(.seconds(seconds))) ago"
  }

  private static func table(_ header: [String], _ rows: [[String]]) -> String? {
    guard !rows.isEmpty else { return nil }
    return TextTable(header: header, rows: rows.map { $0.map { escapedForDisplay($0) } }).render()
  }
}
