package import Basics
package import Membership

/// Says which backups a restore takes.
package enum BackupChoice {
  /// Chooses the newest whole backup of each claim up to a time. It passes over a backup only if
  /// another claim was to be saved in the same moment, and has nothing but older backups. A claim
  /// without any whole backup holds no other back.
  /// - Parameters:
  ///   - all: the backups of the claims that are restored together, the newest first.
  ///   - optedOut: the volumes that get no backups. Release 0.5.0 names them as companions too.
  /// - Returns: nothing for a claim that has no such backup.
  package static func together(
    among all: [String: [StoredBackup]], upTo latest: Timestamp?, optedOut: Set<String> = []
  ) -> [String: StoredBackup] {
    var owners: [String: Set<String>] = [:]
    for (claim, backups) in all where backups.contains(where: { $0.damaged == nil }) {
      for volume in Set(backups.map(\.volume)).subtracting(optedOut) {
        owners[volume, default: []].insert(claim)
      }
    }
    var left = all.mapValues { backups in
      backups.filter { $0.damaged == nil && $0.latestTime <= latest ?? $0.latestTime }[...]
    }
    func isAhead(_ claim: String) -> Bool {
      guard let own = left[claim]?.first else { return false }
      let others = own.companions.flatMap { owners[$0] ?? [] }.filter { $0 != claim }
      return others.contains { other in left[other]?.first.map(own.follows) ?? true }
    }
    while case let ahead = left.keys.filter(isAhead), !ahead.isEmpty {
      for claim in ahead { left[claim]?.removeFirst() }
    }
    return left.compactMapValues(\.first)
  }

  /// Returns the newest whole backup of the same volume that was taken in a pause, or has a dump,
  /// if a chosen one has neither. Only the owner knows which of the two is worth more.
  /// - Parameter all: the backups of one claim, the newest first.
  package static func rival(of chosen: StoredBackup, among all: [StoredBackup]) -> StoredBackup? {
    guard chosen.kind == .live else { return nil }
    return all.drop { $0 != chosen }.first {
      $0.volume == chosen.volume && $0.damaged == nil && $0.kind != .live
    }
  }

  /// Chooses the cluster's own backup, on a machine that has no log.
  /// - Returns: the newest one up to a time. If its cluster began while an older one went on, as in
  ///   a rehearsal, the newest of that one follows.
  package static func ofCluster(
    among all: [StoredBackup], upTo latest: Timestamp?, at now: Timestamp
  ) -> [StoredBackup] {
    let clusters = Dictionary(grouping: all.filter { $0.damaged == nil }, by: \.cluster)
    let lives = clusters.values.compactMap {
      backups -> (newest: StoredBackup, first: Timestamp, last: Timestamp)? in
      let sorted = backups.newestFirst(at: now).filter { $0.latestTime <= latest ?? $0.latestTime }
      guard let newest = sorted.first else { return nil }
      let times = sorted.filter { $0.correctedTime == nil }.map(\.time)
      return (newest, times.last ?? newest.time, times.first ?? newest.time)
    }.sorted { ($0.last, $0.newest.id) > ($1.last, $1.newest.id) }
    guard let youngest = lives.first else { return [] }
    let rivals = lives.dropFirst().filter { $0.first < youngest.first && youngest.first < $0.last }
    return [youngest.newest] + rivals.map(\.newest)
  }
}

extension BackupRetention {
  /// A damaged backup stays for this long, in which the target may get its files back.
  private static let repairPeriod = Duration.seconds(7 * 86_400)

  /// Returns the backups that the rule does not keep. The newest one stays in any case, and so do
  /// the newest consistent one and the newest with a dump. That also holds for those which fit
  /// their companions'.
  /// - Parameters:
  ///   - all: one cluster's backups of the volumes that are saved together.
  ///   - interval: the time between two rounds for all. A count of shorter periods also keeps the
  ///     last backup of that many intervals, so that more frequent backups push out no older ones.
  package func surplus(
    among all: [String: [StoredBackup]], every interval: Duration = .zero, at now: Timestamp
  ) -> [String: [StoredBackup]] {
    let whole = all.mapValues { $0.newestFirst(at: now).filter { $0.damaged == nil } }
    let moments = whole.mapValues { Set($0.map(\.moment)) }
    var keptMoments: Set<StoredBackup.Moment> = []
    for backups in whole.values {
      let fitting = backups.filter { backup in
        backup.companions.allSatisfy { moments[$0]?.contains(backup.moment) != false }
      }
      for list in [backups, fitting] {
        keptMoments.formUnion(kept(of: list, every: interval).map(\.moment))
      }
    }
    return all.mapValues { backups in
      backups.filter { backup in
        guard let damaged = backup.damaged else { return !keptMoments.contains(backup.moment) }
        return damaged + Self.repairPeriod < now
      }
    }
  }

  /// Only periods with a backup count, so neither an outage nor a wrong clock empties a target.
  private func kept(of backups: [StoredBackup], every interval: Duration) -> [StoredBackup] {
    var kept = Array(backups.prefix(1))
    kept += [.consistent, .dumped].compactMap { kind in backups.first { $0.kind == kind } }
    for (hours, count) in counts {
      let seconds = Int64(hours) * 3600
      for length in Set([seconds, max(seconds, interval.wholeSeconds)]) {
        var periods: Set<Int64> = []
        let lasts = backups.filter { backup in
          // Weeks begin on Mondays, and 1970 began on a Thursday.
          length == 0 || periods.insert((backup.time.seconds + 3 * 86_400) / length).inserted
        }
        kept += lasts.prefix(count)
      }
    }
    return kept
  }
}
