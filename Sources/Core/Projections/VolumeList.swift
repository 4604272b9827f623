// What `muster volume list` shows, and what `status` and `what-if` say is at stake.

package import Membership

/// The volumes of the class hostpath, and what the trash has.
package struct VolumeList: Codable, Sendable {
  package enum State: String, Codable, Sendable { case ready, moving, lost, released }

  /// One backup of a volume.
  package struct Backup: Codable, Sendable {
    /// RFC 3339.
    package var time: String
    package var ageSeconds: Int64
    package var kind: SavedData.Kind
    /// restic's id; only in the list of one volume's backups.
    package var snapshot: String?

    package init(at time: Timestamp, _ kind: SavedData.Kind, now: Timestamp) {
      self.time = time.rfc3339
      self.kind = kind
      ageSeconds = max(0, now.milliseconds - time.milliseconds) / 1000
    }

    var age: String { "\(Age(milliseconds: ageSeconds * 1000)) ago\(kind.mark)" }

    /// The time of the writes that it lacks, like `40 minutes`.
    package var span: String {
      let units: [(String, Int64)] = [("day", 86_400), ("hour", 3600), ("minute", 60)]
      let (unit, size) = units.first { ageSeconds >= 2 * $0.1 } ?? ("second", 1)
      return counted(Int(ageSeconds / size), unit)
    }
  }

  /// One volume.
  package struct Row: Codable, Sendable {
    package var claim: String
    package var volume: String
    package var node: String
    package var state: State
    /// Nil if its node has not said it in time.
    package var sizeBytes: Int64?
    package var isOptedOut: Bool = false
    /// The newest one.
    package var backup: Backup?
    /// All, the newest first; only if its claim was named.
    package var backups: [Backup]?

    package init(claim: String, volume: String, node: String, state: State) {
      self.claim = claim
      self.volume = volume
      self.node = node
      self.state = state
    }
  }

  /// A folder in the trash of a node.
  package struct Trashed: Codable, Sendable {
    package var node: String = ""
    package var path: String
    /// `deleted`, `moved` or `replaced`.
    package var reason: String
    package var ageSeconds: Int64
    package var sizeBytes: Int64?

    package init(path: String, reason: String, ageSeconds: Int64) {
      self.path = path
      self.reason = reason
      self.ageSeconds = ageSeconds
    }
  }

  private static let namedLimit = 3

  package var schemaVersion: Int = 1
  package var volumes: [Row]
  package var trash: [Trashed] = []
  /// The bound claims whose volumes muster has not made, and so does not save; nil for none.
  package var otherClaims: [String]?

  package init(_ volumes: [Row]) { self.volumes = volumes.sorted { $0.claim < $1.claim } }

  // MARK: What is at stake

  /// Returns the volumes whose data is on a node.
  package func rows(on node: String) -> [Row] {
    volumes.filter { $0.node == node && [.ready, .moving].contains($0.state) }
  }

  /// Says what the loss of a node costs, the worst first; nil if it has no volumes.
  package func stake(on node: String) -> String? {
    let rows = rows(on: node).sorted {
      $0.backup?.ageSeconds ?? .max > $1.backup?.ageSeconds ?? .max
    }
    guard !rows.isEmpty else { return nil }
    var losses = rows.prefix(Self.namedLimit).map { row in
      "\(row.backup?.span ?? "all") of \(row.claim)\(row.backup?.kind.mark ?? "")"
    }
    if rows.count > losses.count {
      losses.append("writes to \(counted(rows.count - losses.count, "more volume"))")
    }
    return escapedForDisplay("losing \(node) loses \(joinedList(losses, "and"))")
  }

  /// The same for the first nodes that have volumes.
  package var stakes: [String] {
    let nodes = Set(volumes.filter { [.ready, .moving].contains($0.state) }.map(\.node)).sorted()
    let sentences = nodes.prefix(Self.namedLimit).compactMap(stake)
    let rest = nodes.count - sentences.count
    return sentences + (rest > 0 ? ["\(counted(rest, "more node")) in: muster volume list"] : [])
  }

  // MARK: Tables

  /// Returns a size like `12 MiB`.
  package static func text(ofSize bytes: Int64?) -> String {
    guard let bytes else { return "-" }
    let units: [(String, Int64)] = [("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20)]
    let (unit, size) = units.first { bytes >= 10 * $0.1 } ?? ("KiB", 1 << 10)
    return "\(bytes / size + (bytes % size > 0 ? 1 : 0)) \(unit)"
  }

  package var pretty: String {
    let rows = volumes.map { row in
      [
        row.claim, row.node, row.state.rawValue, Self.text(ofSize: row.sizeBytes),
        row.backup?.age ?? (row.isOptedOut ? "off" : "none"), row.volume,
      ]
    }
    var tables = [
      rows.isEmpty
        ? (otherClaims == nil ? "There are no volumes.\n" : "muster has made no volumes.\n")
        : Self.table(["CLAIM", "NODE", "STATE", "SIZE", "BACKUP", "VOLUME"], rows)
    ]
    if case let backups = volumes.flatMap({ $0.backups ?? [] }), !backups.isEmpty {
      let rows = backups.map { [$0.time, $0.age, String($0.snapshot?.prefix(8) ?? "")] }
      tables.append(Self.table(["BACKUP", "AGE", "SNAPSHOT"], rows))
    }
    if let otherClaims {
      tables.append(
        Self.table(
          ["NOT SAVED", "WHY"], otherClaims.map { [$0, "muster did not make its volume"] }))
    }
    if !trash.isEmpty {
      let rows = trash.map { entry in
        let age = "\(entry.reason) \(Age(milliseconds: entry.ageSeconds &* 1000)) ago"
        return [entry.path, entry.node, Self.text(ofSize: entry.sizeBytes), age]
      }
      tables.append(Self.table(["TRASH", "NODE", "SIZE", "WHY"], rows))
    }
    return tables.joined(separator: "\n")
  }

  private static func table(_ header: [String], _ rows: [[String]]) -> String {
    TextTable(header: header, rows: rows.map { $0.map { escapedForDisplay($0) } }).render()
  }
}
