import AgentAPI
import Hooks
import Logging
import Membership
import NIOPosix
import NodeFiles
import NodeOptions
import NodeRuntime
import Platform

/// Takes the scheduled backups whenever this is a control-plane node.
struct BackupScheduler: NodeService {
  let schedule: BackupSchedule
  let records: BackupRecords
  /// Grows when the records or the node's role change.
  let changed: VersionSignal
  /// Returns nil unless this is a control-plane node.
  let log: @Sendable () -> (any ClusterLog)?
  /// Returns why the backup failed; nil if it was taken.
  let takeBackup: @Sendable () async -> String?
  let clock: any ServiceClock
  let logger: Logger

  func run() async {
    var pause: Int64 = 1
    while await clock.sleep(.seconds(pause)) {
      let version = changed.version
      guard let log = log() else {
        await changed.wait(above: version)
        continue
      }
      guard log.memberDirectory.isFormed else { continue }
      let (start, ledger) = (
        clock.wall, records.ledger(of: log.memberDirectory.cluster.description)
      )
      if let left = ledger.timeUntilDue(schedule, at: start) {
        // The wall clock may be set meanwhile.
        await clock.wait(
          for: changed, above: version, atMost: min(left - .seconds(1), .seconds(10)))
        continue
      }
      // A node that has just started first catches up, if there is a leader.
      _ = await log.confirm(within: .seconds(10))
      let failure = Task.isCancelled ? nil : await takeBackup()
      guard !Task.isCancelled else { return }
      if let failure, failure != ledger.failure || pause == 1 {
        logger.warning("the scheduled backup failed, and is tried again: \(failure)")
      }
      await records.update(of: ledger.cluster) {
        $0.failure = failure
        if failure == nil { ($0.scheduled, $0.folder) = (start.milliseconds, schedule.folder) }
      }
      pause = failure == nil ? 1 : min(pause * 4, schedule.seconds, 600)
    }
  }
}

extension BackupSchedule {
  /// Runs `muster backup` in a child process. So its memory, a damaged page and a file server that
  /// hangs do not affect the agent.
  func take(in directory: DataDirectory, logger: Logger, mustStop: @escaping @Sendable () -> Bool)
    async -> String?
  {
    let thread = NIOThreadPool(numberOfThreads: 1)
    thread.start()
    defer { thread.shutdownGracefully { _ in } }
    let limit = Duration.seconds(3600).nanoseconds
    let process = HookProcess(
      program: "/proc/self/exe",
      arguments: [
        "backup", folder, "--keep", "\(kept)",
        "--data-dir", DataDirectory.absolute(directory.path),
      ], environment: ChildProcess.environment(), input: [],
      limit: limit)
    let result = await process.run(on: thread, onStart: { _ in }, mustStop: mustStop)
    let output = String(decoding: result.output, as: UTF8.self)
    if result.end == .timedOut { return "it was not done after an hour" }
    guard let problem = result.end.problem(limit: limit) else {
      for line in output.split(separator: "\n") { logger.info("backup: \(line)") }
      return nil
    }
    guard let error = output.firstRange(of: "error: ") else { return problem }
    return String(output[error.upperBound...].prefix { $0 != "\n" })
  }
}
