// A backup that is not needed appends no event. What the leader has found out instead goes into a
// Lease, from which every server and each later leader reads it. The history of objects leaves
// Leases out.

import Basics
import Membership
import Projections

/// What the log lacks about the volumes with an interval of their own.
struct BackupNotes: Equatable {
  /// A volume had no writes between its backup of a round and a time.
  struct Unchanged: Equatable {
    var round: UInt64
    var until: Timestamp
  }

  static let query = Lease.named(name, in: namespace)

  private static let name = "muster-backups"
  private static let namespace = "kube-system"
  private static let unchangedPrefix = "unchanged.muster/"

  /// By volumes.
  var unchanged: [String: Unchanged] = [:]

  /// A note that cannot be read counts as none, and then a backup follows.
  init(in leases: ObjectList<Lease>?) {
    let lease = leases?["\(Self.namespace)/\(Self.name)"]
    for (key, value) in lease?.metadata.annotations ?? [:] {
      let numbers = value.split(separator: " ").compactMap { UInt64($0) }.filter { $0 < 1 << 48 }
      if key.hasPrefix(Self.unchangedPrefix), numbers.count == 2 {
        unchanged[String(key.trimmingPrefix(Self.unchangedPrefix))] = Unchanged(
          round: numbers[0], until: Timestamp(milliseconds: Int64(numbers[1])))
      }
    }
  }

  /// Returns the time up to which a volume's newest backup is known to lack no write, if that is
  /// later than the backup.
  func unchangedTime(of volume: String, in setup: KubernetesSetup) -> Timestamp? {
    guard let note = unchanged[volume], note.round == setup.savedRound(of: volume),
      note.round > setup.lastForeignRound, !setup.isReplacedSinceBackup(volume)
    else { return nil }
    return note.until
  }

  func store(_ pass: inout ControllerPass) {
    var annotations: [String: String] = [:]
    for (volume, note) in unchanged {
      annotations[Self.unchangedPrefix + volume] = "\(note.round) \(note.until.milliseconds)"
    }
    pass.keep(Lease.self, named: Self.name, in: Self.namespace, if: !annotations.isEmpty) {
      $0.metadata.annotations = annotations
    }
  }
}
