// The archive reads the datastore some seconds behind, so no write waits for it. Any node can
// record changes, and copies first what a peer has recorded. The first node by name waits least, so
// as a rule it records and the others copy. Nothing has to be elected, or handed over.

import Basics
import Datastore
import FeatureKit
import Logging
import Membership
import NodeKit
import Platform
import Projections

/// Keeps this node's archive of the changes of objects.
struct ArchiveKeeper: Keeper {
  private static let interval = Duration.seconds(2)
  /// By then the audit log has the request, which is written after its answer.
  private static let auditDelay = Duration.milliseconds(100)
  /// An archive whose last revision is compacted has a gap. API servers keep five minutes.
  private static let progressInterval = Duration.seconds(120)

  let condition: ConditionID = "history"
  let duty = "keep the changes of objects"
  let node: NodeID
  /// The directory in `history` that belongs to this cluster.
  let directoryName: String
  let log: any ControlPlaneAccess
  let host: ArchiveService
  var lasting = State()

  var signals: [VersionSignal] { [shared.requests] + (lasting.report.isKept ? [] : [log.applied]) }
  /// Without an archive, each event would otherwise cause a pass.
  var spacing: Duration { lasting.report.isKept ? .zero : .milliseconds(250) }
  var clock: any ServiceClock { host.agent.clock }
  var logger: Logger { host.logger }
  var name: String { host.settings.name }
  var directory: DataDirectory { host.directory }
  private var shared: ArchiveExchange { host.shared }

  /// What lasts from one round to the next.
  struct State {
    var writer: ArchiveWriter?
    var report = ArchiveReport()
    /// No object has changed between the archive's end and this revision.
    var quietThrough: Revision = 0
    var nextBackfill = Instant.zero
    var retention = RetentionClock()
    /// Until when there is no use in another base, unless the limit grows beyond those bytes.
    var pause: (end: Instant, bytes: Int)?
    /// The namespaces that are too large for the newest base. With any, a pause stops no recording.
    var leftOut: (base: Segment?, names: [String], remedy: String) = (nil, [], "")
  }

  /// Takes one round, and publishes how it ended.
  mutating func pass(_ pass: inout KeeperPass) async throws {
    let request = shared.requests.version
    let isUrgent = request > shared.served.version
    var memory = lasting
    defer {
      if lasting.report.isKept || memory.report.isKept { pass.again(after: Self.interval) }
      if !memory.report.isKept { pass.skip() }
      lasting = memory
      shared.reader.replace(by: memory.writer?.reader)
      if isUrgent { shared.report.replace(by: memory.report) }
      shared.served.advance(to: request)
    }
    memory.report.problem = nil
    do { try await round(&memory, isUrgent: isUrgent) } catch {
      memory.report.problem = "\(error)"
      if let damage = error as? DamagedArchive {
        shared.suspects.withLock { _ = $0.insert(damage.name) }
      }
      guard let shortage = error as? InsufficientSpace else { throw error }
      var alert = alert(about: InsufficientSpace.cause, on: pass.node)
      alert.fix = shortage.remedy
      return pass.report(alert)
    }
    guard !memory.leftOut.names.isEmpty else { return }
    let text = "\(pass.node) cannot bring back the objects in \(shortList(memory.leftOut.names))"
    pass.report(
      Alert(
        condition, of: pass.node, text: "\(text): \(InsufficientSpace.cause)",
        fix: memory.leftOut.remedy))
  }

  func stop() async { shared.reader.replace(by: nil) }

  func alert(about reason: String, on node: String) -> Alert {
    Alert(
      condition, of: node, text: "\(node) keeps no new changes of objects: \(reason)",
      fix: "on \(node): muster doctor\(directory.option)")
  }

  private func round(_ memory: inout State, isUrgent: Bool) async throws {
    let isConfirmed = isUrgent ? await log.confirm(within: .seconds(2)) : false
    let cluster = await log.cluster()
    memory.report.hasForgotten = false
    guard let member = cluster.node(node) else {
      memory.report.problem = "\(APIError.noLog)"
      return
    }
    guard let setting = cluster.setup[\.history], !member.record.isArbiter else {
      // A node that is catching up passes earlier settings.
      if directory.exists(directory.objectHistory), await log.confirm(within: .seconds(2)),
        await log.cluster().lastIndex == cluster.lastIndex
      {
        try discard(&memory)
      }
      memory.report.isKept = try PathReader.exists(directory.objectHistory)
      memory.report.hasForgotten = !memory.report.isKept
      memory.report.problem =
        member.record.isArbiter
        ? "an arbiter keeps no history of objects. Type this on another server"
        : "the cluster keeps no history of objects. To begin: muster set history=on"
          + directory.option
      return
    }
    memory.report.isKept = true
    let limit = try await tidy(&memory, within: setting, cluster.setup.archive)
    memory.report.hasForgotten = isConfirmed
    if isPaused(memory, limit), memory.leftOut.names.isEmpty { throw spaceProblem(limit, setting) }
    guard !isUrgent || isConfirmed else {
      throw Failure("the cluster has no leader. See: muster status\(directory.option)", .timedOut)
    }
    guard
      let store = isUrgent
        ? try await log.objects.confirmedSnapshot() : try await log.objects.snapshot()
    else { return }
    let head = memory.writer?.catalog.runs.last
    guard let head, head.incarnation == cluster.incarnation,
      max(head.through, memory.quietThrough) >= store.compacted
    else {
      guard await log.confirm(within: .seconds(2)),
        await log.cluster().incarnation == cluster.incarnation
      else { return }
      let current = try await log.objects.confirmedSnapshot()
      let position = ArchivePosition(cluster.incarnation, current.revision)
      memory.nextBackfill = .zero
      memory.quietThrough = 0
      return try await addBase(
        Extent(baseAt: position, time: clock.wall), of: current, &memory, limit, setting)
    }
    try await record(from: store, in: cluster, &memory, isUrgent: isUrgent)
    if let catalog = memory.writer?.catalog, let run = catalog.runs.last,
      store.compacted <= run.through, run.through <= store.revision
    {
      let extent = Extent(baseAt: run.end, time: Timestamp(milliseconds: run.until))
      let isDue = catalog.needsBase(within: limit, at: clock.wall)
      if isDue || !isPaused(memory, limit) && !memory.leftOut.names.isEmpty {
        try await addBase(extent, of: store, &memory, limit, setting, isDue: isDue)
      }
    }
    try await noteLeftOut(&memory, limit, setting)
    if shared.wantsBackfill.replace(by: false) || clock.now >= memory.nextBackfill {
      await backfill(&memory, within: limit, in: cluster)
    }
  }

  /// Changes the archive on a thread that may wait for the disk. The keeper always waits for its
  /// end, so that the files never have two writers.
  @discardableResult
  func edit<Value: Sendable>(
    _ memory: inout State, _ work: @escaping @Sendable (inout ArchiveWriter) throws -> Value
  ) async throws -> Value {
    let path = "\(directory.objectHistory)/\(directoryName)"
    let (writer, result) = try await uncancelled { [known = memory.writer] in
      try await LocalMachine.change(path, within: ProgramOptions.longest) { path in
        var writer = try known ?? ArchiveWriter(directory: path)
        let result = Result { try work(&writer) }
        return (writer, result)
      }
    }
    memory.writer = writer
    shared.reader.replace(by: writer.reader)
    return try result.get()
  }

  // MARK: What has to go

  private func discard(_ memory: inout State) throws {
    memory = State()
    shared.reader.replace(by: nil)
    try directory.removeTree(directory.objectHistory)
  }

  /// Removes damage, forgotten values and what exceeds the limit. Returns the limit on this disk.
  private func tidy(_ memory: inout State, within setting: ArchiveLimit, _ state: ArchiveState)
    async throws -> ArchiveLimit
  {
    if memory.writer.map({ !directory.exists($0.reader.directory) }) != false {
      memory.writer = nil
      memory.quietThrough = 0
      for name in try await LocalMachine.names(in: directory.objectHistory)
      where name != directoryName {
        try directory.removeTree("\(directory.objectHistory)/\(name)")
      }
    }
    let suspects = shared.suspects.replace(by: [])
    let isIntact = suspects.isEmpty && memory.writer != nil
    let damaged =
      isIntact
      ? []
      : try await edit(&memory) { writer in
        try writer.catalog.segments.filter {
          try suspects.contains($0.name) && writer.dropDamage(in: $0)
        }
      }
    for segment in damaged {
      logger.warning("the history of objects: \(segment.name) was damaged; peers may have a copy")
      memory.nextBackfill = .zero
      memory.quietThrough = 0
    }
    var catalog = memory.writer?.catalog ?? Catalog()
    let disk = try LocalMachine.space(at: directory.path)
    let limit = setting.onDisk(
      size: disk.size, free: disk.free, used: catalog.size,
      reserve: try directory.diskReserve())
    if catalog.size > limit.bytes, limit.bytes > 0 {
      await trimShares(&memory, toFit: limit.bytes)
      catalog = memory.writer?.catalog ?? catalog
    }
    // The clock may have jumped while the agent did not run.
    let latest = catalog.runs.last.map { Timestamp(milliseconds: $0.until) + .seconds(3600) }
    let now = memory.retention.now(on: clock, retention: limit.age, latest: latest)
    var kept = catalog.kept(within: limit, at: now)
    if kept.size > limit.bytes, kept.size > 2 * limit.bytes || limit != setting { kept = Catalog() }
    if kept != catalog {
      memory.report.isFull = catalog.size > limit.bytes
      memory.report.trimmed = nil
    }
    let forgotten = state.forgotten.mapValues(\.value)
    guard kept != catalog || !forgotten.isEmpty else { return limit }
    try await edit(&memory) { [kept] in
      try $0.keep(only: kept)
      try $0.forget(forgotten)
    }
    return limit
  }

  /// This needs some room. If it fails, the oldest files have to go all the more.
  private func trimShares(_ memory: inout State, toFit limit: Int) async {
    do {
      for share in try await edit(&memory, { try $0.trimShares(toFit: limit) }) {
        logger.info("the history of objects is full, so \(share) loses its oldest values")
        memory.report.isFull = true
        memory.report.trimmed = share.description
      }
    } catch {
      logger.warning("the history of objects is full, and loses its oldest changes: \(error)")
    }
  }

  // MARK: What is added

  /// Archives the changes that have had their time, or all if somebody waits.
  private func record(
    from store: Store, in cluster: Cluster, _ memory: inout State, isUrgent: Bool
  ) async throws {
    var last = store.revision
    if !isUrgent {
      let rank = Self.keepers(in: cluster).prefix { $0.id != node }.count
      let delay = Duration.seconds(1) + (Self.interval + .seconds(1)) * min(rank, 2)
      let time = clock.now - delay
      last = min(last, try await log.objects.appliedTimes().revision(at: time) ?? 0)
    }
    var hasAskedPeers = false
    while let head = memory.writer?.catalog.runs.last, head.through < last, !Task.isCancelled {
      let known = max(head.through, min(last, memory.quietThrough))
      let batch = try await LocalMachine.read(directory.datastore, within: longestPass) {
        [last] _ in
        try ChangeBatch(of: store, after: known, upTo: last)
      }
      if batch.changes.isEmpty {
        memory.quietThrough = batch.through
        let age = clock.wall - head.endTime
        let isOld = age.magnitude >= Self.progressInterval
        guard isUrgent || isOld || head.through < store.compacted else { return }
      } else if !hasAskedPeers {
        hasAskedPeers = true
        if isUrgent { await clock.sleep(Self.auditDelay) }
        if await follow(&memory, in: cluster) { continue }
      }
      let evidence = await host.evidence(of: batch.inquiries, in: cluster)
      let block = batch.block(after: head, by: evidence, at: clock.wall)
      try await edit(&memory) { try $0.append(block) }
    }
  }

  /// The nodes that are expected to have an archive, by name.
  static func keepers(in cluster: Cluster) -> [Member] {
    cluster.controlPlane.filter { !$0.record.isArbiter && !$0.isSuspected }
      .sorted { $0.name < $1.name }
  }
}
