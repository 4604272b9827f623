import Basics
import Membership
import Projections
package import UndoFeature

/// What `muster history` prints. The keys of its JSON are stable.
package struct ChangeList: Encodable, Sendable {
  /// One change.
  package struct Row: Encodable, Sendable {
    var time: String
    /// False if the change happened at that time or later.
    var timeIsExact: Bool
    var revision: UInt64
    var resource: String
    var namespace: String
    var name: String
    var change: ObjectChange.Action
    var by: String
    /// With `--diff`, for an object that existed before and after.
    package var fields: [FieldChange]?
    /// Why `fields` are missing.
    package var note: String?
  }

  private struct Gap: Encodable {
    var from: String
    var until: String
  }

  private var schemaVersion = 1
  /// The oldest first.
  package var changes: [Row]
  private var gaps: [Gap]
  /// Whether older changes are left out.
  private var limited: Bool
  /// Nil for an empty archive.
  private var archiveBegins: String?

  package init(_ found: ChangeQuery.Matches) {
    changes = found.changes.map(\.change).map { change in
      let parts = change.key.parts
      return Row(
        time: change.time.rfc3339Milliseconds, timeIsExact: change.isTimeExact,
        revision: change.revision, resource: parts.resource, namespace: parts.namespace,
        name: parts.name, change: change.action, by: change.author ?? "unknown")
    }
    gaps = found.gaps.map {
      Gap(from: $0.from.rfc3339Milliseconds, until: $0.until.rfc3339Milliseconds)
    }
    limited = found.isCut
    archiveBegins = found.beginning?.rfc3339Milliseconds
  }

  private static func short(_ time: String) -> String { time.prefix { $0 != "." } + "Z" }

  /// A table, with the differences and the gaps between its rows.
  package var pretty: String {
    let cells = changes.map { row in
      [
        Self.short(row.time) + (row.timeIsExact ? "" : "+"), "\(row.revision)", row.namespace,
        "\(row.resource)/\(row.name)", row.change.rawValue, row.by,
      ].map { escapedForDisplay($0) }
    }
    let header = ["TIME", "REVISION", "NAMESPACE", "OBJECT", "CHANGE", "BY"]
    let table = TextTable(header: header, rows: cells).render().split(separator: "\n")
    var lines = changes.isEmpty ? [] : [String(table[0])]
    var gaps = gaps[...]
    func addGaps(until time: String) {
      while let gap = gaps.first, gap.from < time {
        lines.append(
          "--- changes from \(Self.short(gap.from)) to \(Self.short(gap.until)) are missing ---")
        gaps.removeFirst()
      }
    }
    for (row, line) in zip(changes, table.dropFirst()) {
      addGaps(until: row.time)
      lines.append(String(line))
      let details = (row.fields ?? []).flatMap(\.lines) + (row.note.map { ["(\($0))"] } ?? [])
      lines += details.map { "    " + $0 }
    }
    addGaps(until: "9")
    return lines.map { $0 + "\n" }.joined()
  }
}

extension ChangeList {
  /// Adds what each edit has changed.
  package mutating func addDifferences(
    of found: ChangeQuery.Matches, in archive: ArchiveReader,
    with decoder: () throws -> ObjectDecoder
  ) async throws {
    let places = found.changes.indices.filter {
      [.changed, .status].contains(found.changes[$0].change.action)
    }
    guard !places.isEmpty else { return }
    let edits = places.map { found.changes[$0] }
    let earlier = try archive.predecessors(of: edits)
    let known = zip(places, earlier).filter { $1 != nil }.map(\.0)
    let versions = try (earlier.compactMap(\.self) + known.map { found.changes[$0] }).loaded()
    let decoder = try decoder()
    let decoded = try await decoder.decode(versions)
    for place in places { changes[place].note = "the archive lacks the value before it" }
    for (number, place) in known.enumerated() {
      if let old = decoded[number], let new = decoded[known.count + number] {
        changes[place].fields = FieldChange.between(old, new)
        changes[place].note = nil
      } else {
        let failed = decoded[number] == nil ? number : known.count + number
        changes[place].note = decoder.whyUnreadable(versions[failed])
      }
    }
  }
}
