import Basics
import FeatureKit
import Logging
import Membership
import NodeKit
import Platform
import Projections
import VolumesFeature

/// Takes the scheduled backups whenever this is a control-plane node.
struct BackupScheduleKeeper: Keeper {
  /// A machine that has just started or joined has more urgent work than a local backup.
  private static let settlingTime = Duration.seconds(180)
  private static let checkInterval = Duration.seconds(10)

  let condition: ConditionID = "scheduled-backup"
  let duty = "take the scheduled backup"
  let spacing = Duration.seconds(1)
  let longestPass = BackupProgram.limit
  let schedule: BackupSchedule
  let records: BackupRecords
  /// Grows when the records or the node's role change.
  let changed: VersionSignal
  /// Returns nil unless this is a control-plane node.
  let log: @Sendable () -> (any ClusterLog)?
  let takeBackup: @Sendable () async throws -> Void
  /// Nil if the schedule is the operator's.
  var local: LocalBackups?
  /// Since when this node has been a server of a cluster with Kubernetes.
  var serverSince: Instant?
  /// A backup reads the whole datastore, so the pause after a failure grows quickly.
  var retry: (reason: String, pause: Duration, due: Instant)?

  var signals: [VersionSignal] { [changed] }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    guard let log = log() else {
      serverSince = nil
      return pass.skip()
    }
    guard log.memberDirectory.isFormed else { return pass.again(after: spacing) }
    guard await !log.cluster().setup.isRehearsal else { return pass.skip() }
    let ledger = records.ledger(of: log.memberDirectory.cluster.description)
    if let left = ledger.timeUntilDue(schedule, at: pass.clock.wall),
      try await local?.hasBackup() != false
    {
      // The wall clock may be set meanwhile.
      pass.again(after: min(left, Self.checkInterval))
      try await local?.reclaimSpace()
      return
    }
    if let local, try await !isReady(for: local, log, &pass) {
      return pass.again(after: Self.checkInterval)
    }
    if pass.clock.now >= retry?.due ?? .zero {
      await attempt(with: log, of: ledger.cluster, pass.clock)
    }
    if let retry { pass.report(alert(about: retry.reason, on: pass.node)) }
    pass.again(after: (retry?.due ?? .zero) - pass.clock.now)
  }

  /// Returns whether a local backup can be taken now. Other conditions tell of a lost quorum.
  private mutating func isReady(
    for local: LocalBackups, _ log: any ClusterLog, _ pass: inout KeeperPass
  ) async throws -> Bool {
    let now = pass.clock.now
    serverSince = await log.cluster().datastore == nil ? nil : serverSince ?? now
    guard now - (serverSince ?? now) >= Self.settlingTime, await log.confirm(within: .seconds(5))
    else { return false }
    if try await local.makeRoom() { return true }
    pass.report(
      Alert(
        condition, of: pass.node,
        text: "\(pass.node) takes no backup of the cluster, since its disk is nearly full",
        fix: "on \(pass.node), free space on the disk of \(schedule.directory)"))
    return false
  }

  private mutating func attempt(
    with log: any ClusterLog, of cluster: String, _ clock: any ServiceClock
  ) async {
    let start = clock.wall
    // A node that has just started first catches up, if there is a leader.
    _ = await log.confirm(within: .seconds(10))
    do {
      try await takeBackup()
      retry = nil
    } catch {
      let pause = min((retry?.pause ?? .seconds(1)) * 4, schedule.interval, .seconds(600))
      retry = ("\(error)", pause, clock.now + pause)
    }
    guard !Task.isCancelled else { return }
    await records.update(of: cluster) {
      $0.failure = retry?.reason
      if retry == nil {
        $0.scheduled = start.milliseconds
        $0.directory = schedule.directory
      }
    }
  }
}

extension BackupSchedule {
  /// Takes one backup, and logs what that prints.
  func take(in dataDirectory: DataDirectory, as local: LocalBackups?, logger: Logger) async throws {
    let further = try await local?.prepare() ?? []
    var options = ProgramOptions(limit: BackupProgram.limit, inheritsEnvironment: true)
    options.grace = .seconds(5)
    let lines = try await BackupProgram.run(
      [directory, "--keep", "\(kept)"] + further, of: dataDirectory, options)
    for line in lines { logger.info("backup: \(line)") }
  }
}
