// The archive reads the datastore some seconds behind, so no write waits for it. Any node can
// record changes, and copies first what a peer has recorded. The first node by name waits least, so
// as a rule it records and the others copy. Nothing has to be elected, or handed over.

import AgentAPI
import Datastore
import Logging
import Membership
import NIOPosix
import NodeCommands
import NodeFiles
import NodeRuntime
import ObjectArchive
import Platform
import Projections
import Volumes

/// Keeps this node's archive of the changes of objects.
struct ObjectArchiver: NodeService {
  private static let interval = Duration.seconds(2)
  /// By then the audit log has the request, which is written after its answer.
  private static let auditDelay = Duration.milliseconds(100)
  /// An archive whose last revision is compacted has a gap. API servers keep five minutes.
  private static let progressInterval: Int64 = 120_000
  /// How long a node goes without an archive after the objects did not fit.
  private static let pause = Duration.seconds(300)

  let node: NodeID
  let name: String
  let directory: DataDirectory
  /// The folder in `history` that belongs to this cluster.
  let folderName: String
  let desk: ArchiveDesk
  let log: any ClusterLog
  let host: any ArchiveHost
  let space: @Sendable () -> DiskSpace?
  let clock: any ServiceClock
  let logger: Logger

  /// What lasts from one round to the next.
  struct Memory {
    var writer: ArchiveWriter?
    var report = ArchiveReport()
    /// No object has changed between the archive's end and this revision.
    var quietThrough: Revision = 0
    var nextBackfill = Duration.zero
    /// Until when there is no use in another base, unless the limit grows beyond those bytes.
    var pause: (end: Duration, bytes: Int)?
  }

  func run() async {
    var memory = Memory()
    defer {
      desk.reader.replace(by: nil)
      desk.alert.replace(by: nil)
    }
    while !Task.isCancelled {
      let version = log.applied.version
      let request = desk.requests.version
      await serve(&memory, isUrgent: request > desk.served.version)
      desk.served.advance(to: request)
      if memory.report.isKept {
        await clock.wait(for: desk.requests, above: request, atMost: Self.interval)
        continue
      }
      await withTaskGroup { race in
        race.addTask { await desk.requests.wait(above: request) }
        race.addTask { await log.applied.wait(above: version) }
        _ = await race.next()
        race.cancelAll()
      }
    }
  }

  /// Takes one round, and publishes how it ended.
  func serve(_ memory: inout Memory, isUrgent: Bool) async {
    let earlier = memory.report.problem
    memory.report.problem = nil
    var alert: Alert?
    do {
      try await round(&memory, isUrgent: isUrgent)
    } catch {
      if let damage = error as? DamagedArchive {
        desk.suspects.withLock { _ = $0.insert(damage.name) }
      }
      memory.report.problem = "\(error)"
      if !error.exitStatus.mayPass, !Task.isCancelled {
        if earlier == "\(error)" {
          alert = self.alert(about: error)
        } else {
          logger.warning("the history of objects: \(error)")
        }
      }
    }
    desk.alert.replace(by: alert)
    desk.reader.replace(by: memory.writer?.reader)
    if isUrgent { desk.report.replace(by: memory.report) }
  }

  private func alert(about error: any Error) -> Alert {
    let lack = error as? LackOfRoom
    return Alert(
      kind: Alert.kubernetes,
      text:
        "\(name) keeps no new changes of objects: \(lack == nil ? "\(error)" : LackOfRoom.cause)",
      fix: lack?.remedy ?? "on \(name): muster doctor\(directory.option)")
  }

  private func round(_ memory: inout Memory, isUrgent: Bool) async throws {
    let isConfirmed = isUrgent ? await log.confirm(within: .seconds(2)) : false
    let cluster = await log.cluster()
    memory.report.hasForgotten = false
    guard let member = cluster.node(node) else { throw APIError.noLog }
    guard let setting = cluster.setup[\.history], !member.record.isArbiter else {
      // A node that is catching up passes earlier settings.
      if directory.exists(directory.objectHistory), await log.confirm(within: .seconds(2)),
        await log.cluster().lastIndex == cluster.lastIndex
      {
        try discard(&memory)
      }
      memory.report.isKept = directory.exists(directory.objectHistory)
      memory.report.hasForgotten = !memory.report.isKept
      memory.report.problem =
        member.record.isArbiter
        ? "an arbiter keeps no history of objects. Type this on another control-plane node"
        : "the cluster keeps no history of objects. To begin: muster set history=on"
          + directory.option
      return
    }
    memory.report.isKept = true
    let limit = try await tidy(&memory, within: setting, cluster.setup.archive)
    memory.report.hasForgotten = isConfirmed
    if let pause = memory.pause, clock.time < pause.end, limit.bytes <= pause.bytes {
      throw lackOfRoom(limit, setting)
    }
    guard !isUrgent || isConfirmed else {
      throw Failure("the cluster has no leader. See: muster status\(directory.option)", .timedOut)
    }
    guard let store = isUrgent ? try await host.confirmedSnapshot() : try await host.snapshot()
    else { return }
    let head = memory.writer?.catalog.runs.last
    guard let head, head.incarnation == cluster.incarnation,
      max(head.through, memory.quietThrough) >= store.compacted
    else {
      guard await log.confirm(within: .seconds(2)),
        await log.cluster().incarnation == cluster.incarnation
      else { return }
      let current = try await host.confirmedSnapshot()
      let position = ArchivePosition(cluster.incarnation, current.revision)
      memory.nextBackfill = .zero
      memory.quietThrough = 0
      return try await addBase(
        Extent(baseAt: position, time: clock.wall), of: current, &memory, limit, setting)
    }
    try await record(from: store, in: cluster, &memory, isUrgent: isUrgent)
    if let catalog = memory.writer?.catalog, let run = catalog.runs.last,
      store.compacted <= run.through, run.through <= store.revision,
      catalog.needsBase(within: limit, at: clock.wall)
    {
      let extent = Extent(baseAt: run.end, time: Timestamp(milliseconds: run.until))
      try await addBase(extent, of: store, &memory, limit, setting)
    }
    if clock.time >= memory.nextBackfill { await backfill(&memory, within: limit, in: cluster) }
  }

  /// Changes the archive on a thread that may wait for the disk.
  @discardableResult
  func edit<Value: Sendable>(
    _ memory: inout Memory, _ work: @escaping @Sendable (inout ArchiveWriter) throws -> Value
  ) async throws -> Value {
    let folder = "\(directory.objectHistory)/\(folderName)"
    let (writer, result) = try await NIOThreadPool.singleton.runIfActive {
      [known = memory.writer] in
      var writer = try known ?? ArchiveWriter(folder: folder)
      let result = Result { try work(&writer) }
      return (writer, result)
    }
    memory.writer = writer
    desk.reader.replace(by: writer.reader)
    return try result.get()
  }

  // MARK: What has to go

  private func discard(_ memory: inout Memory) throws {
    memory = Memory()
    desk.reader.replace(by: nil)
    try directory.removeTree(directory.objectHistory)
  }

  /// Removes damage, forgotten values and what exceeds the limit. Returns the limit on this disk.
  private func tidy(_ memory: inout Memory, within setting: ArchiveLimit, _ state: ArchiveState)
    async throws -> ArchiveLimit
  {
    if memory.writer.map({ !directory.exists($0.reader.folder) }) != false {
      memory.writer = nil
      memory.quietThrough = 0
      for name in FileSystem.names(in: directory.objectHistory) where name != folderName {
        try directory.removeTree("\(directory.objectHistory)/\(name)")
      }
    }
    let suspects = desk.suspects.replace(by: [])
    let damaged = try await edit(&memory) { writer in
      try writer.catalog.segments.filter {
        try suspects.contains($0.name) && writer.dropDamage(in: $0)
      }
    }
    for segment in damaged {
      logger.warning("the history of objects: \(segment.name) was damaged; peers may have a copy")
      memory.nextBackfill = .zero
      memory.quietThrough = 0
    }
    let catalog = memory.writer?.catalog ?? Catalog()
    let limit =
      space().map {
        setting.onDisk(
          size: $0.size, free: $0.free, used: catalog.size,
          freePercent: VolumeFolders.evictionPercent + 3)
      } ?? setting
    var kept = catalog.kept(within: limit, at: clock.wall)
    if kept.size > limit.bytes, kept.size > 2 * limit.bytes || limit != setting { kept = Catalog() }
    if kept != catalog { memory.report.isFull = catalog.size > limit.bytes }
    let forgotten = state.forgotten.mapValues(\.value)
    try await edit(&memory) { [kept] in
      try $0.keep(only: kept)
      try $0.forget(forgotten)
    }
    return limit
  }

  // MARK: What is added

  private struct LackOfRoom: Error, CustomStringConvertible {
    static let cause = "the archive needs three times the size of the compressed objects"
    let remedy: String

    var description: String { "\(Self.cause), and pauses. To go on: \(remedy)" }
  }

  private func lackOfRoom(_ limit: ArchiveLimit, _ setting: ArchiveLimit) -> LackOfRoom {
    guard limit == setting else {
      return LackOfRoom(remedy: "make room on \(name)'s disk with \(directory.path)")
    }
    let size = min(16, (setting.bytes >> 29) + 1)
    let age = setting.seconds % 86_400 == 0 ? "\(setting.seconds / 86_400)d" : "\(setting.seconds)s"
    return LackOfRoom(remedy: "muster set history=\(age),\(size)GiB\(directory.option)")
  }

  private func addBase(
    _ extent: Extent, of store: Store, _ memory: inout Memory, _ limit: ArchiveLimit,
    _ setting: ArchiveLimit
  ) async throws {
    if try await edit(&memory, { try $0.addBase(extent, of: store, limit: limit.largestBase) }) {
      return
    }
    memory.pause = (clock.time + Self.pause, limit.bytes + limit.bytes / 16)
    throw lackOfRoom(limit, setting)
  }

  /// Archives the changes that have had their time, or all if somebody waits.
  private func record(
    from store: Store, in cluster: Cluster, _ memory: inout Memory, isUrgent: Bool
  ) async throws {
    var last = store.revision
    if !isUrgent {
      let rank = Self.keepers(in: cluster).prefix { $0.id != node }.count
      let delay = Duration.seconds(1) + (Self.interval + .seconds(1)) * min(rank, 2)
      let time = clock.now - min(clock.now, delay.nanoseconds)
      last = min(last, try await host.appliedTimes().revision(at: time) ?? 0)
    }
    var hasAskedPeers = false
    while let head = memory.writer?.catalog.runs.last, head.through < last, !Task.isCancelled {
      let known = max(head.through, min(last, memory.quietThrough))
      let batch = try await NIOThreadPool.singleton.runIfActive { [last] in
        try ChangeBatch(of: store, after: known, upTo: last)
      }
      if batch.changes.isEmpty {
        memory.quietThrough = batch.through
        let isOld = abs(clock.wall.milliseconds - head.until) >= Self.progressInterval
        guard isUrgent || isOld || head.through < store.compacted else { return }
      } else if !hasAskedPeers {
        hasAskedPeers = true
        if isUrgent { await clock.sleep(Self.auditDelay) }
        if await follow(&memory, in: cluster) { continue }
      }
      let witnesses = await host.witnesses(of: batch.inquiries, in: cluster)
      let block = batch.block(after: head, by: witnesses, at: clock.wall)
      try await edit(&memory) { try $0.append(block) }
    }
  }

  /// The nodes that are expected to have an archive, by name.
  static func keepers(in cluster: Cluster) -> [Member] {
    cluster.controlPlane.filter { !$0.record.isArbiter && !$0.isSuspected }
      .sorted { $0.name < $1.name }
  }
}
