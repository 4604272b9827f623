import Basics
import Membership
import NodeKit
import Platform
import Projections
import Rules

/// Chooses the backups for a restore, and says what they mean for each claim.
struct RestoreChoice {
  private let change: VolumeChange
  /// By claims, the newest first.
  private var candidates: [String: [StoredBackup]] = [:]
  /// The cluster's own backups, also those that `--snapshot` rules out.
  private var history: [String: [StoredBackup]] = [:]
  private var foreign: [String: [StoredBackup]] = [:]
  private var chosen: [String: StoredBackup] = [:]

  /// - Parameters:
  ///   - volumes: all volumes that Kubernetes has.
  ///   - optedOut: those of them that get no backups.
  init(
    for change: VolumeChange, among volumes: [PersistentVolume], optedOut: Set<String>,
    _ search: BackupSearch
  ) async throws {
    self.change = change
    for (claim, original) in zip(change.claims, change.originals ?? change.claims) {
      guard original.contains("/") else {
        candidates[claim] = try await search.backups(of: original)
        continue
      }
      let own = volumes.filter { $0.claim == original && !$0.isReleased }.map(\.fullName)
      var all: [StoredBackup] = []
      for name in own { all += try await search.backups(of: name) }
      all += try await search.earlierBackups(of: original, besides: own).joined()
      guard !own.isEmpty || !all.isEmpty else {
        throw Failure(
          "no PVC \(quoted(original)) has a volume of muster's, or a backup. "
            + "See: muster volume list",
          .refused)
      }
      candidates[claim] = all
    }
    history = candidates.mapValues { $0.filter { $0.belongs(to: search.cluster) } }
    if let id = change.snapshot {
      let named = Set(candidates.values.joined().filter { $0.id.hasPrefix(id) }.map(\.moment))
      guard named.count == 1 else {
        throw Failure(
          "\(quoted(id)) is not the id of one backup. See: muster volume list \(change.claims[0])",
          .refused)
      }
      candidates = candidates.mapValues { $0.filter { named.contains($0.moment) } }
    } else {
      foreign = candidates.mapValues { $0.filter { !$0.belongs(to: search.cluster) } }
      candidates = history
    }
    chosen = BackupChoice.together(among: candidates, upTo: latest, optedOut: optedOut)
  }

  private var latest: Timestamp? { change.latest.map { Timestamp(milliseconds: $0) } }

  func backup(for claim: String) throws -> StoredBackup {
    if let backup = chosen[claim] { return backup }
    let original = zip(change.claims, change.originals ?? []).first { $0.0 == claim }?.1 ?? claim
    let limit = latest.map { " up to \($0.rfc3339)" } ?? ""
    if let other = BackupChoice.together(among: foreign, upTo: latest)[claim] {
      throw Failure(
        "only another cluster has a backup of \(original)\(limit): a rehearsal, a clone, or this "
          + "one before its only node was renamed. For that of \(other.time.rfc3339), give: "
          + "--snapshot \(other.shortID)", .refused)
    }
    let hasOthers = candidates[claim]?.contains { $0.latestTime <= latest ?? $0.latestTime } == true
    throw Failure(
      "the target has no backup of \(original)\(limit)"
        + (hasOthers ? " that is whole, and of one moment with the others" : "")
        + ". See: muster volume list" + (original.contains("/") ? " \(original)" : ""), .refused)
  }

  /// Throws if a copy of the cluster has a later backup than the chosen one. After a rollback that
  /// has the newest data, and after a clone the wrong data. Only the owner knows which it is.
  func requireOneHistory(among claims: [PersistentVolumeClaim]) throws {
    for (claim, own) in chosen.sorted(by: { $0.key < $1.key }) {
      let later = foreign[claim]?.first {
        $0.isOfCopy && $0.damaged == nil && $0.time >= own.time && $0.time <= latest ?? $0.time
      }
      guard let later else { continue }
      let command = command(toRestore: own, claims)
      throw Failure(
        "the log has no word of the backup of \(claim) at \(later.time.rfc3339). A clone of this "
          + "cluster took it, or this cluster before it was rolled back. For the last backup "
          + "in the log, of \(own.time.rfc3339): \(command). For the other: "
          + command.replacing(own.shortID, with: later.shortID), .refused)
    }
  }

  /// Throws if a claim would get a live backup in place of a sounder one, and nobody has asked for
  /// that.
  /// - Parameter claims: all that Kubernetes has. For a deleted one, its backup says what it asked.
  func requireSound(among claims: [PersistentVolumeClaim]) throws {
    guard change.snapshot == nil else { return }
    for (claim, live) in chosen.sorted(by: { $0.key < $1.key }) {
      guard let sound = BackupChoice.rival(of: live, among: candidates[claim] ?? []) else {
        continue
      }
      var described = PersistentVolumeClaim()
      live.shape?.apply(to: &described, isOriginal: true)
      let saved = claims.first { $0.spec.volumeName == live.volume } ?? described
      guard saved.mayPause else { continue }
      throw Failure(
        "a database may not start from the backup of \(claim) at \(live.time.rfc3339)"
          + "\(live.kind.mark). For that of \(sound.time.rfc3339)\(sound.kind.mark): "
          + "\(command(toRestore: sound, claims)). For the live one: "
          + command(toRestore: live, claims), .refused)
    }
  }

  /// Returns the command for all named claims that have a backup of the same moment as one.
  private func command(toRestore backup: StoredBackup, _ claims: [PersistentVolumeClaim]) -> String
  {
    let pairs = change.claims.compactMap { claim in
      candidates[claim]?.first { $0.moment == backup.moment }.map { (claim: claim, backup: $0) }
    }
    var words = ["muster volume restore"] + pairs.map(\.claim)
    let areOwn = pairs.allSatisfy { name, backup in
      claims.contains { $0.fullName == name && $0.spec.volumeName == backup.volume }
    }
    if change.originals != nil, !areOwn { words += pairs.map { "--from \($0.backup.volume)" } }
    if let node = change.node { words.append("--node \(node)") }
    return (words + ["--snapshot \(backup.shortID)"]).joined(separator: " ")
  }

  /// Returns the backups of a claim that are newer than the chosen one, and lack data.
  func damaged(for claim: String) -> [StoredBackup] {
    (candidates[claim] ?? []).prefix { $0 != chosen[claim] }.filter { $0.damaged != nil }
  }

  /// Returns the newest shape that the backups of a claim have, up to the chosen one.
  func shape(for claim: String) -> ClaimShape? {
    let older = candidates[claim]?.drop { $0 != chosen[claim] }
    return older?.lazy.compactMap(\.shape).first
  }

  /// Names the whole backups that are newer than the chosen one.
  private func passedOver(by backup: StoredBackup, of claim: String) -> [String] {
    let all = history[claim] ?? []
    let newer = all[..<(all.firstIndex(of: backup) ?? 0)].filter { $0.damaged == nil }
    guard let newest = newer.first else { return [] }
    let count = counted(newer.count, "newer backup")
    guard change.snapshot == nil,
      let allowed = newer.first(where: { $0.latestTime <= latest ?? $0.latestTime })
    else { return ["note: it passes over \(count), up to \(newest.time.rfc3339)"] }
    let from = allowed.claim == claim ? "" : " --from \(allowed.volume)"
    return [
      "warning: it passes over \(count), since the other PVCs lack those moments. For that of "
        + "\(allowed.time.rfc3339) alone: muster volume restore \(claim)\(from) --snapshot "
        + allowed.shortID
    ]
  }

  /// Returns what the operator should know about the backup for a claim.
  func remarks(for claim: String) -> [String] {
    guard let backup = chosen[claim], let all = candidates[claim] else { return [] }
    var lines: [String] = []
    let others = Set(backup.companions + backup.bystanders)
    if !others.isSubset(of: chosen.values.map(\.volume)) {
      lines.append("warning: its pod has other volumes, which do not go back with it")
    }
    let apart = chosen.filter { others.contains($1.volume) && $1.moment != backup.moment }
    if !apart.isEmpty {
      lines.append(
        "warning: its pod also has \(shortList(apart.keys.sorted())), from another moment")
    }
    lines += passedOver(by: backup, of: claim)
    if let wrong = all.first(where: { $0.correctedTime != nil }) {
      lines.append(
        "warning: a wrong clock has dated a backup \(wrong.time.rfc3339); the log's order counts")
    }
    let newer = all.prefix { $0 != backup }
    if newer.contains(where: { $0.damaged != nil && $0.latestTime <= latest ?? $0.latestTime }) {
      lines.append("warning: a newer backup is damaged")
    }
    let older = all.dropFirst(newer.count).filter { $0.damaged == nil }
    if backup.kind == .live, let sound = older.first(where: { $0.kind == .consistent }) {
      lines.append(
        "warning: a database may not start from it. For the consistent backup of "
          + "\(sound.time.rfc3339), add: --snapshot \(sound.shortID)")
    }
    if backup.kind == .live, let dumped = older.first(where: { $0.kind == .dumped }) {
      lines.append(
        "warning: it has no whole dump. For the backup with a dump of \(dumped.time.rfc3339), add: "
          + "--snapshot \(dumped.shortID)")
    }
    if let earlier = older.first(where: { $0.volume != backup.volume }) {
      lines.append(
        "note: an earlier PVC of that name had \(earlier.volume). For its backup of "
          + "\(earlier.time.rfc3339), add: --snapshot \(earlier.shortID)")
    }
    return lines
  }
}
