// What is wrong with the backups.

import Basics
import Membership
import Projections

extension DueBackups {
  /// For this long, a loss at the target is an alert.
  static let lossAlertPeriod = Duration.seconds(86_400)

  var alerts: [Alert] { failures + delays + unreadable + losses + liveBackups }

  /// Returns one alert for all names with the same text. A target that is away gives all the same.
  private func alerts(
    by text: (String) -> String?,
    _ alert: (_ names: [String], _ titles: String, _ text: String) -> Alert
  ) -> [Alert] {
    let groups = Dictionary(grouping: names) { text($0) ?? "" }.filter { !$0.key.isEmpty }
    return groups.sorted { $0.key < $1.key }.map { text, names in
      alert(names, shortList(names.map(title).sorted()), text)
    }
  }

  private var failures: [Alert] {
    alerts {
      unfinished[$0]?.problem
    } _: { names, titles, problem in
      Alert(
        "backup", text: "the backup of \(titles) failed: \(problem)",
        fix: names.contains(where: hasLastingFault)
          ? "remove that cause, and wait half an hour or run: muster backup"
          : "remove that cause; muster tries again by itself")
    }
  }

  private var delays: [Alert] {
    alerts { name in
      let interval = schedule.interval(of: name)
      let least = schedule.asked[name] == nil ? Duration.seconds(600) : interval + .seconds(120)
      let limit = max(least, interval * 2)
      let backup = unfinished[name]
      guard backup?.problem.isEmpty != false,
        [schedule.savedTime(of: name), backup?.since].contains(where: {
          age(of: $0 ?? now) > limit
        })
      else { return nil }
      return "is overdue" + (backup.map { ": it has run since \($0.since.rfc3339)" } ?? "")
    } _: { names, titles, text in
      let isFrequent = schedule.asked[names[0]] != nil
      let interval = isFrequent ? "muster/backup-every" : "backup.every"
      let byPauses = "if this recurs, the pods' pauses are too long, so raise \(interval). Now: "
      return Alert(
        "backup-age", text: "the backup of \(titles) \(text)",
        fix: unfinished[names[0]] == nil
          ? (isFrequent ? byPauses : "") + "muster backup"
          : "look for a dump command that hangs, or a huge sparse file; if the target is too slow, "
            + "raise \(interval)")
    }
  }

  /// Each lasts until the check, which is part of the volume's next backup, or else the cluster's.
  private var unreadable: [Alert] {
    let unchecked = setup.newFailedReads
    return failedReads.sorted { $0.key < $1.key }.compactMap { name, failure in
      let isSaved = volumes[name] != nil
      guard isSaved || unchecked.contains(name) else { return nil }
      let isChecked = !canCheck(name) && !unchecked.contains(name)
      return Alert(
        "backup-loss", of: name,
        text: "a restore could not read the backups of \(isSaved ? title(of: name) : name): "
          + failure.value,
        fix: isChecked
          ? "try again: muster volume restore \(title(of: name))"
          : "wait while muster reads all of them, and repairs what it can")
    }
  }

  private var losses: [Alert] {
    alerts {
      recentLoss(of: $0)?.loss
    } _: { names, titles, loss in
      if recentLoss(of: names[0])?.isLossOfOthers == true {
        return Alert(
          "backup-loss", text: loss,
          fix: "check the target's disk or lifecycle rule. A restore passes over the backups that "
            + "are marked as damaged, and this alert ends after a day")
      }
      return Alert(
        "backup-loss", text: "the target has lost backups of \(titles): \(loss)",
        fix:
          "check the target's disk or lifecycle rule. The newest backup is whole, and this alert "
          + "ends after a day")
    }
  }

  /// Returns the newest backup if it tells of a loss that is still an alert.
  func recentLoss(of name: String) -> SavedData? {
    guard let saved = setup.newestBackup(of: name), let found = saved.lossTime else { return nil }
    return age(of: found) < Self.lossAlertPeriod ? saved : nil
  }

  private var liveBackups: [Alert] {
    alerts { name in
      guard let saved = setup.newestBackup(of: name), saved.kind == .live,
        saved.reason != VolumeToSave.liveByClaim, volumes[name]?.claim.mayPause == true
      else { return nil }
      return saved.reason
    } _: { names, titles, reason in
      let claim = volumes[names[0]]?.claim.metadata ?? ObjectMetadata()
      return Alert(
        "backup-live",
        text:
          "the backup of \(titles) was taken live, so a database may not start from it: \(reason)",
        fix: "remove that cause, put the volumes on XFS or Btrfs, or give the pod a dump command "
          + "(see the manual's Backups.md). If live backups will do: muster kubectl annotate "
          + "--overwrite -n \(claim.namespace) pvc/\(claim.name) muster/backup=live")
    }
  }
}
