package import Basics
import Membership
package import NodeKit
import Platform
import Synchronization

/// `backups.json`: this node's own backups. The log lacks those that were taken without a quorum,
/// or while a node could not read their event.
package struct BackupLedger: Codable, Sendable {
  package var cluster = ""
  /// When the newest backup was finished, in milliseconds since 1970.
  package var newest: Int64?
  /// When the newest scheduled backup began, and its directory.
  package var scheduled: Int64?
  package var directory: String?
  /// Why the last scheduled attempt failed.
  package var failure: String?
  /// When the newest backup that may lack changes was finished, and why it may.
  package var incomplete: Int64?
  package var doubt: String?
  /// When a rotation last retired a Kubernetes CA on this node.
  package var caRetired: Int64?

  private enum CodingKeys: String, CodingKey {
    case cluster, newest, scheduled, failure, incomplete, doubt, caRetired
    case directory = "folder"
  }

  /// Without a schedule, a backup is overdue after a week.
  private static let defaultLimit = Duration.seconds(7 * 86_400)

  /// Returns the content of the file; an empty ledger if there is none.
  static func load(_ directory: DataDirectory) throws(Failure) -> BackupLedger {
    let loss = "muster forgets its warnings about earlier backups"
    return try directory.record(Self.self, in: directory.backupLedger, loss: loss) ?? BackupLedger()
  }

  /// Returns this ledger with the facts that only an older one has.
  func continuing(_ older: BackupLedger) -> BackupLedger {
    guard cluster == older.cluster else { return self }
    var next = self
    next.newest = newest ?? older.newest
    next.caRetired = caRetired ?? older.caRetired
    if incomplete == nil {
      next.incomplete = older.incomplete
      next.doubt = older.doubt
    }
    return next
  }

  /// Returns the time until a backup is due; nil if one is, as also after a clock was set back.
  package func timeUntilDue(_ schedule: BackupSchedule, at now: Timestamp) -> Duration? {
    guard let scheduled, directory == schedule.directory, now.milliseconds >= scheduled else {
      return nil
    }
    let left = Timestamp(milliseconds: scheduled) + schedule.interval - now
    return left > .zero ? left : nil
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
    let limit = schedule.map { max(.seconds(600), $0.interval * 2) } ?? Self.defaultLimit
    var status = BackupStatus(
      exists: last != nil, ageSeconds: max(0, now.seconds - since / 1000),
      limitSeconds: limit.wholeSeconds,
      failure: schedule == nil ? nil : failure)
    if let incomplete, incomplete > last ?? .min { status.doubt = doubt }
    if let caRetired, caRetired > last ?? .max { status.hasRetiredCA = true }
    return status
  }
}

/// The ledger of backups, in memory and in its file. Backups must go on while the file cannot be
/// read, so the ledger then begins in memory, and is merged with the file later.
package final class BackupRecords: Sendable {
  private struct State {
    var ledger = BackupLedger()
    /// Whether the file has been read. Until then, it is not replaced.
    var hasReadFile = false
    /// The number of changes, and how many of them the file has.
    var version = 0
    var savedVersion = 0
  }

  private let directory: DataDirectory
  private let state: Mutex<State>
  private let changed: VersionSignal

  init(_ directory: DataDirectory, raising changed: VersionSignal) {
    self.directory = directory
    self.changed = changed
    // `requireReadable` reads the file again, and reports the error.
    let stored = try? BackupLedger.load(directory)
    state = Mutex(State(ledger: stored ?? BackupLedger(), hasReadFile: stored != nil))
  }

  package func ledger(of cluster: String) -> BackupLedger {
    state.withLock { $0.ledger.cluster == cluster ? $0.ledger : BackupLedger(cluster: cluster) }
  }

  /// Reads the file if that has failed so far.
  /// - Throws: if it is still unreadable or damaged.
  package func requireReadable() async throws {
    guard state.withLock({ !$0.hasReadFile }) else { return }
    let stored = try await LocalMachine.read(directory.backupLedger) { [directory] _ in
      try BackupLedger.load(directory)
    }
    state.withLock { state in
      let hasNews = !state.ledger.cluster.isEmpty
      state.ledger = hasNews ? state.ledger.continuing(stored) : stored
      state.hasReadFile = true
    }
    changed.raise()
  }

  /// Writes the file if it lacks a change.
  package func requireSaved() async throws {
    let current = state.withLock { $0 }
    guard current.hasReadFile, current.savedVersion < current.version else { return }
    try await LocalMachine.change(directory.backupLedger, within: .seconds(5)) { [directory] in
      try directory.write(try JSON.encode(current.ledger), to: $0)
    }
    state.withLock { $0.savedVersion = current.version }
  }

  package func update(of cluster: String, _ change: (inout BackupLedger) -> Void) async {
    state.withLock { state in
      if state.ledger.cluster != cluster { state.ledger = BackupLedger(cluster: cluster) }
      change(&state.ledger)
      state.version += 1
    }
    changed.raise()
    // `LedgerKeeper` repeats a write that fails, and reports it.
    try? await requireSaved()
  }
}
