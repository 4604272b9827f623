import AgentAPI
package import Membership
import NodeFiles
package import NodeOptions
import Platform
import Synchronization

/// `backups.json`: this node's own backups. The log lacks those that were taken without a quorum,
/// or while a node could not read their event.
package struct BackupLedger: Codable, Sendable {
  package var cluster = ""
  /// When the newest backup was finished, in milliseconds since 1970.
  package var newest: Int64?
  /// When the newest scheduled backup began, and its folder.
  package var scheduled: Int64?
  package var folder: String?
  /// Why the last scheduled attempt failed.
  package var failure: String?
  /// When the newest backup that may lack changes was finished, and why it may.
  package var incomplete: Int64?
  package var doubt: String?
  /// When a rotation last retired a Kubernetes CA on this node.
  package var caRetired: Int64?

  /// Without a schedule, a backup is overdue after a week.
  private static let defaultLimit: Int64 = 7 * 86_400

  /// Returns the time until a backup is due; nil if one is, as also after a clock was set back.
  package func timeUntilDue(_ schedule: BackupSchedule, at now: Timestamp) -> Duration? {
    guard let scheduled, folder == schedule.folder, now.milliseconds >= scheduled else {
      return nil
    }
    let left = scheduled + schedule.seconds * 1000 - now.milliseconds
    return left > 0 ? .milliseconds(left) : nil
  }

  /// Returns the state of the backups.
  /// - Parameters:
  ///   - recorded: the time of the last `backup.taken` in the log.
  ///   - formed: when the cluster began.
  func status(
    recorded: Timestamp?, formed: Timestamp, _ schedule: BackupSchedule?, at now: Timestamp
  ) -> BackupStatus {
    // Earlier backups are those of a cluster whose history this one continues.
    let known = [recorded.flatMap { $0 > formed ? $0.milliseconds : nil }, newest]
    let last = known.compactMap { $0 }.max()
    let since = last ?? formed.milliseconds
    var status = BackupStatus(
      exists: last != nil, ageSeconds: max(0, now.milliseconds / 1000 - since / 1000),
      limitSeconds: schedule.map { max(600, 2 * $0.seconds) } ?? Self.defaultLimit,
      failure: schedule == nil ? nil : failure)
    if let incomplete, incomplete > last ?? .min { status.doubt = doubt }
    if let caRetired, caRetired > last ?? .max { status.hasRetiredCA = true }
    return status
  }
}

/// The ledger of backups, in memory and in its file.
package final class BackupRecords: Sendable {
  private let directory: DataDirectory
  private let stored: Mutex<BackupLedger>
  private let changed: VersionSignal

  init(_ directory: DataDirectory, raising changed: VersionSignal) {
    self.directory = directory
    self.changed = changed
    // An unreadable ledger must not prevent the start. With an empty one, a backup is due at once.
    let bytes = try? directory.read(directory.backupLedger)
    stored = Mutex(bytes.flatMap { try? JSON.decode(BackupLedger.self, $0) } ?? BackupLedger())
  }

  package func ledger(of cluster: String) -> BackupLedger {
    stored.withLock { $0.cluster == cluster ? $0 : BackupLedger(cluster: cluster) }
  }

  package func update(of cluster: String, _ change: (inout BackupLedger) -> Void) async {
    let ledger = stored.withLock { ledger in
      if ledger.cluster != cluster { ledger = BackupLedger(cluster: cluster) }
      change(&ledger)
      return ledger
    }
    changed.raise()
    // Without the file, the next start only takes its backup early.
    try? await LocalMachine.change(directory.backupLedger, within: .seconds(5)) { [directory] in
      try directory.write(try JSON.encode(ledger), to: $0)
    }
  }
}
