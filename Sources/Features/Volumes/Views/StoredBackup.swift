package import Basics
package import Membership

/// One backup at the target: a snapshot of restic.
package struct StoredBackup: Equatable, Sendable {
  /// The place of a round in the log.
  package struct Order: Hashable, Comparable, Codable, Sendable {
    package var incarnation: UInt64
    package var round: UInt64

    package init(incarnation: UInt64, round: UInt64) {
      self.incarnation = incarnation
      self.round = round
    }

    package static func < (a: Self, b: Self) -> Bool {
      (a.incarnation, a.round) < (b.incarnation, b.round)
    }
  }

  /// What the backups of one pause have in common.
  package struct Moment: Hashable, Sendable {
    let cluster: String
    let order: Order?
    let time: Timestamp
  }

  package var id: String
  /// The volume's name, or `SavedData.cluster`.
  package var volume: String
  /// The id of the cluster that took it.
  package var cluster: String
  /// By a clock that may have been wrong.
  package var time: Timestamp
  /// Nil if release 0.4.0 took it.
  package var order: Order?
  package var kind: SavedData.Kind = .consistent
  package var claim: String = ""
  /// The bytes that its directory took on the disk; nil if that is not known.
  package var size: Int64?
  /// The number of its files and directories; nil if that is not known.
  package var inodes: Int64?
  /// The volumes that were to be saved in the same moment, since they share a pod with it.
  package var companions: [String] = []
  /// The other volumes of its pods, which had no part in that backup.
  package var bystanders: [String] = []
  /// Nil if a release before 0.6.0 took it.
  package var shape: ClaimShape?
  /// Whether restic wrote it under the cluster's name, before its local copy was judged.
  package var skippedDraft: Bool = false
  /// When it was found to lack data.
  package var damaged: Timestamp?
  /// If `time` cannot be right, the latest time at which it may have been taken.
  package var correctedTime: Timestamp?
  /// Whether a clone of the cluster took it, or the cluster before its disks were rolled back.
  package var isOfCopy: Bool = false

  package init(_ id: String, of volume: String, by cluster: String, at time: Timestamp) {
    self.id = id
    self.volume = volume
    self.cluster = cluster
    self.time = time
  }

  package var moment: Moment { Moment(cluster: cluster, order: order, time: time) }
  /// It has no write from after this time.
  package var latestTime: Timestamp { correctedTime ?? time }
  package var shortID: String { String(id.prefix(8)) }

  /// Returns whether it is of a later moment than another backup.
  func follows(_ other: Self) -> Bool {
    guard let order, let otherOrder = other.order else { return latestTime > other.latestTime }
    return (order, time) > (otherOrder, other.time)
  }

  /// Returns whether nothing proves that it is whole: it was no draft, and the log has no word of
  /// it. Its machine may have died before the verdict, or may have failed to delete it.
  /// - Parameter known: that of the volume's newest backup in the log, with round 0 if it has none.
  package func lacksVerdict(after known: Order) -> Bool {
    guard skippedDraft, let order, known.round > 0 else { return false }
    return order.incarnation == known.incarnation && order.round > known.round
  }

  /// Returns whether it has a cluster's id, although that cluster's log cannot have led to it: it
  /// follows the newest backup in the log, and belongs to no attempt whose end is unknown there.
  /// - Parameter owner: a state that was read after the target.
  package func contradictsLog(of owner: Cluster) -> Bool {
    guard cluster == owner.id.description, let order else { return false }
    // A recovery may have lost the events of the last backups.
    guard order.incarnation == owner.incarnation else {
      return order.incarnation > owner.incarnation
    }
    let state = owner.setup.volumes
    let known = (state.saved[volume] ?? state.deleted[volume])?.value
    if let known, order.round <= known.round {
      return order.round == known.round && time.seconds > known.time.seconds
    }
    let lastAttempt = state.openRound?.index ?? state.lastOutcome?.value.unfinished[volume]?.round
    return order.round > lastAttempt ?? 0
  }

  /// Returns whether a cluster took it, or one of its ancestors did before it was succeeded.
  package func belongs(to owner: Cluster) -> Bool {
    guard !isOfCopy else { return false }
    guard let ancestor = owner.setup.ancestors.last(where: { $0.id.description == cluster }) else {
      return cluster == owner.id.description
    }
    return order?.round ?? 0 <= ancestor.lastIndex || time <= ancestor.succeeded
  }
}

extension [StoredBackup] {
  /// How much good clocks may differ.
  private static let clockMargin = Duration.seconds(300)

  /// Returns the backups of one repository that count for a cluster, the newest first.
  package func counting(in cluster: Cluster, at now: Timestamp) -> Self {
    let own = filter { $0.belongs(to: cluster) }.newestFirst(at: now)
    guard let newest = own.first, newest.cluster == cluster.id.description else { return own }
    let round = cluster.setup.newestBackup(of: newest.volume)?.round ?? 0
    let known = StoredBackup.Order(incarnation: cluster.incarnation, round: round)
    return newest.lacksVerdict(after: known) ? Array(own.dropFirst()) : own
  }

  /// Sorts the backups of one repository and one line of clusters by the log, the newest first.
  /// Dates that contradict that order, or lie in the future, are corrected.
  package func newestFirst(at now: Timestamp) -> Self {
    let future = now + Self.clockMargin
    let pairs = compactMap { backup in backup.order.map { (key: ($0, backup.time), backup: backup) }
    }
    var sorted = pairs.sorted { $0.key > $1.key }.map(\.backup)
    let trusted = sorted.longestFallingRun(from: future)
    var limit = now
    for place in sorted.indices {
      if trusted.contains(place) {
        limit = sorted[place].time
      } else {
        sorted[place].correctedTime = limit
      }
    }
    // The backups of release 0.4.0 have only their dates.
    for var backup in filter({ $0.order == nil }).sorted(by: { $0.time > $1.time }) {
      if backup.time > future { backup.correctedTime = limit }
      let place = sorted.firstIndex { $0.latestTime < backup.latestTime }
      sorted.insert(backup, at: place ?? sorted.endIndex)
    }
    return sorted
  }

  /// Returns the places of the most backups whose dates fit their order.
  private func longestFallingRun(from limit: Timestamp) -> Set<Int> {
    // The last place of the best run of each length, and the place before each.
    var ends: [Int] = []
    var previous: [Int: Int] = [:]
    for place in indices where self[place].time <= limit {
      let length = ends.lastIndex { self[$0].time >= self[place].time }.map { $0 + 1 } ?? 0
      if length > 0 { previous[place] = ends[length - 1] }
      if length == ends.count { ends.append(place) } else { ends[length] = place }
    }
    return ends.last.map { Set(sequence(first: $0) { previous[$0] }) } ?? []
  }
}
