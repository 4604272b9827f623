// What `muster volume list` shows, and what `status` and `what-if` say is at stake.

package import Basics
package import Membership

/// The volumes of the class hostpath, and what the trash has.
package struct VolumeList: Codable, Sendable {
  package enum State: String, Codable, Sendable { case ready, moving, lost, released, deleted }

  /// One backup of a volume.
  package struct Backup: Codable, Sendable {
    /// RFC 3339.
    package var time: String
    package var ageSeconds: Int64
    package var kind: SavedData.Kind
    /// restic's id; only in the list of one volume's backups.
    package var snapshot: String?
    package var sizeBytes: Int64?
    /// Why it is not to be relied on, like `damaged`.
    package var caveat: String?
    /// The time since the volume was found to have no later writes; nil if it was not.
    package var unchangedAgeSeconds: Int64?

    package init(at time: Timestamp, _ kind: SavedData.Kind, now: Timestamp) {
      self.time = time.rfc3339
      self.kind = kind
      ageSeconds = max(0, (now - time).wholeSeconds)
    }

    /// Describes a backup at the target.
    package init(_ stored: StoredBackup, for cluster: Cluster, now: Timestamp) {
      self.init(at: stored.latestTime, stored.kind, now: now)
      time = stored.time.rfc3339
      snapshot = stored.id
      sizeBytes = stored.size
      if stored.correctedTime != nil { caveat = "dated by a wrong clock" }
      if !stored.belongs(to: cluster) { caveat = "of another cluster, \(stored.cluster)" }
      if stored.damaged != nil { caveat = "damaged" }
    }

    var age: String {
      let unchanged = unchangedAgeSeconds.map { " (unchanged \(Age(.seconds($0))) ago)" } ?? ""
      return "\(Age(.seconds(ageSeconds))) ago\(kind.mark)\(unchanged)"
        + (caveat.map { " (\($0))" } ?? "")
    }

    /// The seconds of writes that it may lack.
    package var lossSeconds: Int64 { unchangedAgeSeconds ?? ageSeconds }

    /// The time of the writes that it lacks, like `40 minutes`.
    package var span: String {
      let units: [(String, Int64)] = [("day", 86_400), ("hour", 3600), ("minute", 60)]
      let (unit, size) = units.first { lossSeconds >= 2 * $0.1 } ?? ("second", 1)
      return counted(Int(lossSeconds / size), unit)
    }
  }

  /// The interval of a claim that has its own.
  package struct Interval: Codable, Sendable {
    package var askedSeconds: Int64
    /// The same, for the scripts that read it.
    package var seconds: Int64

    package init(_ asked: Duration) {
      askedSeconds = asked.wholeSeconds
      seconds = askedSeconds
    }
  }

  /// What muster would do by itself if a volume's machine died now.
  package struct Restore: Codable, Sendable {
    /// For how long the machine has to be down.
    package var afterSeconds: Int64
    /// Why it would do nothing; nil if it would restore the volume.
    package var obstacle: String?

    package init(after delay: Duration, obstacle: String?) {
      afterSeconds = delay.wholeSeconds
      self.obstacle = obstacle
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
    /// The time since its backups were found whole.
    package var checkedAgeSeconds: Int64?
    /// Whether its backups are on the same disk as itself.
    package var sharesDisk: Bool?
    /// All, the newest first; only if its claim was named.
    package var backups: [Backup]?
    /// Nil unless the claim has the annotation for it.
    package var interval: Interval?
    package var restore: Restore?

    package init(claim: String, volume: String, node: String, state: State) {
      self.claim = claim
      self.volume = volume
      self.node = node
      self.state = state
    }
  }

  /// A claim that gets no backups, or whose last one has not succeeded.
  package struct Unsaved: Codable, Sendable {
    package var claim: String
    package var reason: String
    /// Whether muster has not made its volume.
    package var isForeign: Bool = false
    /// The one node that has such a volume; nil if there is none.
    package var node: String?

    package init(_ claim: String, because reason: String) {
      self.claim = claim
      self.reason = reason
    }
  }

  /// A directory of a volume that no pod gets, since the cluster has the volume elsewhere or not at
  /// all.
  package struct Stray: Codable, Sendable {
    package var node: String
    package var path: String
    package var claim: String?

    package init(node: String, path: String, claim: String?) {
      self.node = node
      self.path = path
      self.claim = claim
    }
  }

  /// A directory in the trash of a node.
  package struct Trashed: Codable, Sendable {
    package var node: String = ""
    package var path: String
    package var claim: String?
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

  /// The local copy from which a volume is saved.
  package struct Copy: Codable, Sendable {
    package var node: String = ""
    package var path: String
    package var claim: String?
    /// Nil if its node has not measured it in time.
    package var sizeBytes: Int64?

    package init(path: String, sizeBytes: Int64?) {
      self.path = path
      self.sizeBytes = sizeBytes
    }
  }

  private static let namedLimit = 3
  private static let deletedLimit = 20

  package var schemaVersion: Int = 1
  package var volumes: [Row]
  package var trash: [Trashed] = []
  package var notSaved: [Unsaved] = []
  /// Deleted volumes of which the target has backups, the last one first.
  package var deleted: [Row] = []
  package var strays: [Stray] = []
  /// Nil in the list of one claim.
  package var copies: [Copy]?
  /// One for each server; nil unless a claim asks for a restore, and in the list of one claim.
  package var fenceHooks: [FenceHookState]?
  /// What a total loss costs beyond the ages of the rows; nil if it costs nothing more.
  package var clusterStake: String?

  package init(_ volumes: [Row]) { self.volumes = volumes.sorted { $0.claim < $1.claim } }

  /// Adds the volumes that were deleted last. A restored cluster does not know which of its
  /// ancestor's backups its target has.
  package mutating func addDeleted(in setup: KubernetesSetup, at now: Timestamp) {
    for entry in setup.volumes.deleted.values.sorted(by: { $0.index > $1.index }) {
      let data = entry.value
      let isAtTarget = data.round > setup.backupTargetIndex
      guard isAtTarget || setup.hasInheritedTarget else { continue }
      guard deleted.count < Self.deletedLimit else { return }
      var row = Row(claim: data.claim, volume: data.name, node: "", state: .deleted)
      row.backup = Backup(at: data.time, data.kind, now: now)
      if !isAtTarget { row.backup?.caveat = "not looked for at this target" }
      deleted.append(row)
    }
  }

  // MARK: What is at stake

  /// Says what the loss of a node costs, the worst first; nil if it has no volumes.
  package func stake(on node: String) -> String? {
    func age(_ row: Row) -> Int64 {
      guard let backup = row.backup, backup.caveat == nil, row.sharesDisk != true else {
        return .max
      }
      return backup.lossSeconds
    }
    let rows = volumes.filter { $0.node == node && $0.state != .lost }.sorted { age($0) > age($1) }
    let all =
      notSaved.filter { $0.node == node }.map { "all of \($0.claim) (not saved)" }
      + rows.map(Self.loss)
    guard !all.isEmpty else { return nil }
    var losses = Array(all.prefix(Self.namedLimit))
    if all.count > losses.count {
      losses.append("writes to \(counted(all.count - losses.count, "more volume"))")
    }
    let loss = "losing \(node) loses \(joinedList(losses, "and"))"
    return escapedForDisplay(([loss] + Self.restores(of: rows)).joined(separator: "; "))
  }

  /// Says which of some volumes come back by themselves, and why the others that ask for it do not.
  private static func restores(of rows: [Row]) -> [String] {
    let byWords = Dictionary(grouping: rows.filter { $0.restore != nil }) { row in
      row.restore?.obstacle.map { "by itself, since \($0)" }
        ?? "by itself after \(Age(.seconds(row.restore?.afterSeconds ?? 0))) and a fence"
    }
    var promises: [String] = []
    var refusals: [String] = []
    for (words, rows) in byWords.sorted(by: { $0.key < $1.key }) {
      let claims = shortList(rows.map(\.claim).sorted())
      if rows[0].restore?.obstacle == nil {
        let oldest = rows.compactMap(\.backup).max { $0.lossSeconds < $1.lossSeconds }
        let loss = oldest.map { ", without the last \($0.span)" } ?? ""
        promises.append("muster restores \(claims) \(words)\(loss)")
      } else {
        refusals.append("muster does not restore \(claims) \(words)")
      }
    }
    let named = Array(refusals.prefix(namedLimit) + promises.prefix(namedLimit))
    return named.count < byWords.count ? named + ["muster volume list has the others"] : named
  }

  private static func loss(of row: Row) -> String {
    let name = row.claim + (row.state == .released ? " (released)" : "")
    if row.sharesDisk == true { return "all of \(name) (its backups are on the same disk)" }
    if let caveat = row.backup?.caveat { return "perhaps all of \(name) (\(caveat))" }
    return "\(row.backup?.span ?? "all") of \(name)\(row.backup?.kind.mark ?? "")"
  }

  /// The number of volumes on the nodes' disks that no other machine has a backup of.
  package var countWithoutCopy: Int {
    let own = volumes.filter { $0.state != .lost && ($0.backup == nil || $0.sharesDisk == true) }
    return Set(own.map(\.claim) + notSaved.filter { $0.node != nil }.map(\.claim)).count
  }

  /// What the loss of each node would cost, for the first nodes that have volumes.
  package var stakes: [String] {
    let nodes = Set(volumes.filter { $0.state != .lost }.map(\.node) + notSaved.compactMap(\.node))
    var sentences = nodes.sorted().prefix(Self.namedLimit).compactMap(stake)
    let rest = nodes.count - sentences.count
    if rest > 0 { sentences.append("\(counted(rest, "more node")) in: muster volume list") }
    return sentences + [clusterStake].compactMap(\.self)
  }

  /// Names the claims whose data may be on any machine; nil if there are none.
  package var unknownStake: String? {
    let claims = notSaved.filter { $0.isForeign && $0.node == nil }.map(\.claim)
    guard !claims.isEmpty else { return nil }
    return
      "not saved: \(shortList(claims)), since muster did not make those volumes, "
      + "nor knows where they are"
  }

}
