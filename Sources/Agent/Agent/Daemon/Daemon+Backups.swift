// Takes the scheduled backups, and knows how old the newest backup is.
//
// A backup is `muster backup` in a child process. So its memory, a damaged page and a file server
// that hangs do not affect the agent.

import AgentAPI
import FoundationEssentials
import Hooks
import Logging
import Membership
import NIOPosix
import NodeFiles
import NodeOptions
import Platform
import Replication
import Synchronization

/// `backups.json`: this node's own backups. The log lacks those that were taken without a quorum,
/// or while a node could not read their event.
struct BackupLedger: Codable, Sendable {
  var cluster = ""
  /// When the newest backup was finished, in milliseconds since 1970.
  var newest: Int64?
  /// When the newest scheduled backup began, and its folder.
  var scheduled: Int64?
  var folder: String?
  /// Why the last scheduled attempt failed.
  var failure: String?
  /// When the newest backup that may lack changes was finished, and why it may.
  var incomplete: Int64?
  var doubt: String?
  /// When a rotation last retired a Kubernetes CA on this node.
  var caRetired: Int64?

  /// Without a schedule, a backup is overdue after a week.
  private static let defaultLimit: Int64 = 7 * 86_400

  /// Returns whether a backup is due. It is also after a clock was set back.
  func isDue(_ schedule: BackupSchedule, at now: Timestamp) -> Bool {
    guard let last = scheduled.map(Timestamp.init(milliseconds:)), folder == schedule.folder
    else { return true }
    return now < last || now >= last.adding(seconds: schedule.seconds)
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

extension Daemon {
  /// Nanoseconds after which a scheduled backup is ended.
  private static let backupTimeout: UInt64 = 3_600_000_000_000

  /// The ledger of the current cluster.
  private var backupLedger: BackupLedger {
    let (cluster, ledger) = (file.cluster, backups.withLock { $0 })
    return ledger.cluster == cluster ? ledger : BackupLedger(cluster: cluster)
  }

  func loadBackupLedger() {
    guard let bytes = try? directory.read(directory.backupLedger),
      let ledger = try? JSON.decode(BackupLedger.self, bytes)
    else { return }
    backups.withLock { $0 = ledger }
  }

  private func updateBackupLedger(of cluster: String, _ change: (inout BackupLedger) -> Void) async
  {
    let ledger = backups.withLock { ledger in
      if ledger.cluster != cluster { ledger = BackupLedger(cluster: cluster) }
      change(&ledger)
      return ledger
    }
    // Without the file, the next start only takes its backup early.
    _ = await TimeLimit.runBlocking(.seconds(5)) { [directory] in
      try? directory.write(try JSON.encode(ledger), to: directory.backupLedger)
    }
  }

  /// Returns nil until the node has its cluster's log.
  func backupStatus(_ node: ControlPlane) async -> BackupStatus? {
    let (cluster, ledger) = (await node.driver.withReplica { $0.cluster }, backupLedger)
    guard cluster.isFormed else { return nil }
    var status = ledger.status(
      recorded: cluster.lastBackup, formed: cluster.formed, settings.backup, at: .now)
    status.optionsFile = settings.options.config.map(DataDirectory.absolute)
    return status
  }

  /// Notes a backup that may lack changes.
  func recordIncompleteBackup(_ backup: IncompleteBackup) async {
    await updateBackupLedger(of: file.cluster) {
      ($0.incomplete, $0.doubt) = (Timestamp.now.milliseconds, escapedForDisplay(backup.reason))
    }
  }

  /// Notes that earlier backups have a CA that no node trusts, and makes the next one due.
  func outdateBackups() async {
    await updateBackupLedger(of: file.cluster) {
      ($0.caRetired, $0.scheduled) = (Timestamp.now.milliseconds, nil)
    }
  }

  /// Notes a backup on this node, and then in the log.
  func recordBackup(_ notice: BackupNotice, actor: String) async throws -> Appended {
    let node = try controlPlane("record a backup")
    guard notice.cluster == file.cluster, let ownID = file.nodeID, let hash = Digest(notice.hash)
    else { throw Failure("it is no backup of this node's cluster", .damaged) }
    await updateBackupLedger(of: notice.cluster) {
      ($0.newest, $0.incomplete, $0.caRetired) = (Timestamp.now.milliseconds, nil, nil)
    }
    let taken = BackupTaken(
      node: ownID, index: notice.index, hash: hash,
      destination: escapedForDisplay(notice.destination), size: notice.size)
    let request = Request(id: .generate(), command: .recordBackup(taken), actor: actor)
    // A leader of an older version would never answer the request.
    if let refusal = await expectedRefusal(of: request, on: node) { throw refusal }
    return try await append(request.command, id: request.id, actor: actor, timeout: .seconds(5))
  }

  /// Takes backups whenever this is a control-plane node, until the task is cancelled.
  func takeScheduledBackups() async {
    guard let schedule = settings.backup else { return }
    let thread = NIOThreadPool(numberOfThreads: 1)
    thread.start()
    defer { thread.shutdownGracefully { _ in } }
    var pause: Int64 = 1
    while (try? await Task.sleep(for: .seconds(pause))) != nil {
      let (start, ledger) = (Timestamp.now, backupLedger)
      guard case .controlPlane(let node) = mode, node.appliedState.directory.isFormed,
        ledger.isDue(schedule, at: start)
      else { continue }
      // A node that has just started first catches up, if there is a leader.
      _ = await node.driver.confirm(timeout: .seconds(10))
      let failure = await takeBackup(schedule, on: thread)
      guard !isStopping else { return }
      if let failure, failure != ledger.failure || pause == 1 {
        logger.warning("the scheduled backup failed, and is tried again: \(failure)")
      }
      await updateBackupLedger(of: ledger.cluster) {
        $0.failure = failure
        if failure == nil { ($0.scheduled, $0.folder) = (start.milliseconds, schedule.folder) }
      }
      pause = failure == nil ? 1 : min(pause * 4, schedule.seconds, 600)
    }
  }

  /// Returns why the backup failed; nil if it was taken.
  private func takeBackup(_ schedule: BackupSchedule, on thread: NIOThreadPool) async -> String? {
    let process = HookProcess(
      program: "/proc/self/exe",
      arguments: [
        "backup", schedule.folder, "--keep", "\(schedule.kept)",
        "--data-dir", DataDirectory.absolute(directory.path),
      ], environment: ProcessInfo.processInfo.environment.map { "\($0)=\($1)" }, input: [],
      limit: Self.backupTimeout)
    let result = await process.run(on: thread, onStart: { _ in }, mustStop: { self.isStopping })
    let output = String(decoding: result.output, as: UTF8.self)
    if result.end == .timedOut { return "it was not done after an hour" }
    guard let problem = result.end.problem(limit: Self.backupTimeout) else {
      for line in output.split(separator: "\n") { logger.info("backup: \(line)") }
      return nil
    }
    guard let error = output.firstRange(of: "error: ") else { return problem }
    return String(output[error.upperBound...].prefix { $0 != "\n" })
  }
}
