package import Basics
package import Membership

/// What a node needs to know of the log for one job of backups.
package struct BackupJobContext: Codable, Sendable {
  /// A repository's data has this many shares, and each day has one of them.
  package static let shareCount: Int = 28

  /// With this many backups too many, they are deleted before the day is over. Each one slows the
  /// check of the next.
  package static let surplusLimit: Int = 30

  /// Frequent backups rely on a check of the target for this long.
  private static let checkPeriod = Duration.seconds(3600)

  package var order: StoredBackup.Order
  private var milliseconds: Int64
  package var retention: BackupRetention?
  /// `backup.every`; nil if the leader does not say it.
  private var intervalSeconds: Int64?
  package var isThinningDue: Bool = false
  /// Whether the backups rely on the last check of the target; nil if the leader does not say it.
  package var skipsCheck: Bool?
  /// By the names of the volumes.
  package var shapes: [String: ClaimShape]?
  /// The repositories in which a machine that is off may have left locks.
  package var abandoned: [String] = []
  /// For each repository, the round of the newest backup that it must have.
  private var rounds: [String: UInt64] = [:]
  /// For each repository, the day of its last check, since 1970.
  private var checkedDays: [String: Int64] = [:]

  private enum CodingKeys: String, CodingKey {
    case order
    case milliseconds = "time"
    case retention, intervalSeconds, isThinningDue, skipsCheck, shapes, abandoned, rounds,
      checkedDays
  }

  /// The leader's time. No other clock dates a backup.
  package var time: Timestamp { Timestamp(milliseconds: milliseconds) }

  package init(for names: [String], round: UInt64, in cluster: Cluster, at now: Timestamp) {
    let setup = cluster.setup
    milliseconds = now.milliseconds
    order = .init(incarnation: cluster.incarnation, round: round)
    retention = setup[\.backupRetention]
    intervalSeconds = setup[\.backupInterval].wholeSeconds
    for data in names.compactMap(setup.newestBackup) {
      // Only a node that checks its backups also notes their rounds at the target.
      rounds[data.name] = data.checked == nil ? 0 : data.round
      checkedDays[data.name] = data.checked.map { Self.day(of: $0) }
    }
    let fenced = setup.failover.outages.filter { $0.value.fence != nil }.keys.map(cluster.name(of:))
    abandoned = names.filter { name in
      let former = setup.volumes.placements[name]?.value.formerNodes ?? []
      return setup.isReplacedSinceBackup(name) && former.contains(where: fenced.contains)
    }
    // A restore may have met damage in a share that is not due for weeks, so all are read.
    for name in setup.failedReads.keys where names.contains(name) {
      checkedDays[name] = Self.day(of: time) - Int64(Self.shareCount)
    }
    let ruleIndex = setup.settings[SettingTable.rows.backupRetention.name]?.index ?? 0
    isThinningDue = names.contains { name in
      checkedDays[name] != Self.day(of: time) || setup.savedRound(of: name) < ruleIndex
        || setup.lastRound?.unfinished[name]?.problem.isEmpty == false
    }
    skipsCheck =
      !isThinningDue && !names.isEmpty
      && names.allSatisfy { Self.hasRecentCheck($0, in: setup, at: now) }
  }

  /// Each round for all checks the target, and so does the first backup after a restore.
  private static func hasRecentCheck(_ name: String, in setup: KubernetesSetup, at now: Timestamp)
    -> Bool
  {
    guard name != SavedData.cluster, let saved = setup.newestBackup(of: name),
      saved.kind == .consistent, saved.round > setup.lastForeignRound,
      !setup.isReplacedSinceBackup(name), let checked = saved.checked,
      let start = setup.volumes.lastStart?.value, start.retried != nil
    else { return false }
    return start.regular <= checked && checked <= now && now - checked < checkPeriod
  }

  private static func day(of time: Timestamp) -> Int64 { max(0, time.milliseconds) / 86_400_000 }

  /// Returns the shares of the days since a repository's last check, numbered from 1.
  package func dueShares(of name: String) -> [Int] {
    let today = Self.day(of: time)
    // A failed read gives such a day under a clock that shows January 1970.
    if let last = checkedDays[name], last < 0 { return Array(1...Self.shareCount) }
    let last = checkedDays[name].flatMap { (0...today).contains($0) ? $0 : nil } ?? today - 1
    let days = (last + 1..<today + 1).suffix(Self.shareCount)
    return days.map { Int($0) % Self.shareCount + 1 }
  }

  /// Returns the backups to delete. The newest that the log knows stays, since `status` names it
  /// until the log has a later one.
  /// - Parameter all: one cluster's backups of the volumes that are saved together.
  package func surplus(among all: [String: [StoredBackup]]) -> [String: [StoredBackup]] {
    let surplus =
      retention?.surplus(among: all, every: .seconds(intervalSeconds ?? 0), at: time) ?? [:]
    return surplus.mapValues { backups in
      backups.filter { backup in
        guard backup.damaged == nil, let round = backup.order?.round else { return true }
        return round != rounds[backup.volume]
      }
    }
  }

  /// Returns the newest of one cluster's backups in a repository if it lacks a verdict.
  package func unjudged(among backups: [StoredBackup]) -> StoredBackup? {
    guard let newest = backups.newestFirst(at: time).first else { return nil }
    let known = StoredBackup.Order(
      incarnation: order.incarnation, round: rounds[newest.volume] ?? 0)
    return newest.lacksVerdict(after: known) ? newest : nil
  }

  /// Says what a repository lacks of what the log knows; nil if it lacks nothing.
  package func loss(in name: String, having backups: [StoredBackup]) -> String? {
    guard let round = rounds[name] else { return nil }
    if backups.isEmpty { return "all earlier backups have vanished" }
    let hasNewest = backups.contains { $0.order?.round ?? 0 >= round }
    return hasNewest ? nil : "the previous backup has vanished"
  }
}
