// Encodes the events about volumes and rounds of backups.

import Basics
import Membership
import SwiftProtobuf

extension WireEnvelope.OneOf_Event {
  init(_ event: VolumeEvent) {
    switch event {
    case .moving(let transfer): self = .volumeMoving(WireVolumeMoving(transfer))
    case .advanced(let step):
      self = .volumeAdvanced(
        .with {
          $0.group = step.group
          $0.from = step.from.rawValue
          $0.to = step.to.rawValue
          $0.problem = step.problem
        })
    case .placed(let placement):
      self = .volumePlaced(
        .with {
          $0.volume = placement.volume
          $0.node = placement.node
          $0.after = placement.after
          $0.formerNodes = placement.formerNodes
          $0.problem = placement.problem
          $0.replaced = placement.isReplaced
        })
    case .backupBegun(let start):
      self = .backupBegun(
        .with {
          $0.after = start.after
          $0.regular = start.regular.milliseconds
          $0.retry = start.retried != nil
          $0.retried = start.retried ?? []
          $0.frequent = start.isFrequent
        })
    case .backupEnded(let outcome):
      self = .backupEnded(
        .with {
          $0.after = outcome.after
          $0.time = outcome.time.milliseconds
          $0.saved = outcome.saved.map(WireSavedData.init)
          $0.problems = Setting.list(outcome.problems).map(WireSetting.init)
          $0.gone = outcome.gone
          $0.unfinished = outcome.unfinished.sorted { $0.key < $1.key }.map {
            WireUnfinishedBackup($1, of: $0)
          }
        })
    }
  }
}

extension WireVolumeMoving {
  fileprivate init(_ transfer: VolumeTransfer) {
    self.init()
    volume = transfer.volume
    claim = transfer.claim
    from = transfer.from
    to = transfer.to.rawValue
    path = transfer.path
    reclaimPolicy = transfer.reclaimPolicy
    group = transfer.group.id
    groupSize = UInt32(clamping: transfer.group.size)
    original = transfer.original ?? ""
    keepsReserve = transfer.keepsReserve
    outage = transfer.outage ?? 0
    switch transfer.origin {
    case .node(let id): source = id.rawValue
    case .backup(let id): snapshot = id
    case .alreadyThere: break
    }
  }
}

extension WireSavedData {
  fileprivate init(_ data: SavedData) {
    self.init()
    name = data.name
    time = data.time.milliseconds
    kind = data.kind.rawValue
    reason = data.reason
    claim = data.claim
    round = data.round
    checked = data.checked?.milliseconds ?? 0
    loss = data.loss
    lossTime = data.lossTime?.milliseconds ?? 0
    sharesDisk = data.sharesDisk
    claimSaved = data.isClaimSaved
  }
}

extension WireUnfinishedBackup {
  fileprivate init(_ backup: UnfinishedBackup, of name: String) {
    self.init()
    self.name = name
    round = backup.round
    since = backup.since.milliseconds
    running = backup.isRunning
    problem = backup.problem
    failures = backup.failures
  }
}

extension VolumeEvent {
  init(_ wire: WireVolumeMoving) throws(MalformedData) {
    var origin = VolumeTransfer.Origin.alreadyThere
    if !wire.snapshot.isEmpty { origin = .backup(snapshot: wire.snapshot) }
    if wire.source != 0 { origin = .node(NodeID(wire.source)) }
    var transfer = VolumeTransfer(
      volume: wire.volume, claim: wire.claim, from: wire.from,
      to: try nodeID(wire.to, "VolumeMoving.to"), origin: origin)
    transfer.path = wire.path
    transfer.reclaimPolicy = wire.reclaimPolicy
    if wire.groupSize > 0 {
      transfer.group = TransferGroup(id: wire.group, size: Int(wire.groupSize))
    }
    if !wire.original.isEmpty { transfer.original = wire.original }
    transfer.keepsReserve = wire.keepsReserve
    if wire.outage != 0 { transfer.outage = wire.outage }
    self = .moving(transfer)
  }

  init(_ wire: WireVolumeAdvanced) throws(MalformedData) {
    self = .advanced(
      TransferStep(
        group: wire.group, from: try named(wire.from, "VolumeAdvanced.from"),
        to: try named(wire.to, "VolumeAdvanced.to"), problem: wire.problem))
  }

  init(_ wire: WireVolumePlaced) {
    var placement = VolumePlacement(
      volume: wire.volume, node: wire.node, after: wire.after, formerNodes: wire.formerNodes,
      problem: wire.problem)
    placement.isReplaced = wire.replaced
    self = .placed(placement)
  }

  init(_ wire: WireBackupBegun) throws(MalformedData) {
    var start = RoundStart(
      after: wire.after, regular: try Self.time(wire.regular, "BackupBegun.regular"),
      retried: wire.retry ? wire.retried : nil)
    start.isFrequent = wire.frequent
    self = .backupBegun(start)
  }

  init(_ wire: WireBackupEnded) throws(MalformedData) {
    var outcome = RoundOutcome(
      after: wire.after, time: try Self.time(wire.time, "BackupEnded.time"))
    outcome.saved = try wire.saved.map(Self.saved)
    for row in wire.unfinished {
      var backup = UnfinishedBackup(
        round: row.round, since: try Self.time(row.since, "UnfinishedBackup.since"))
      backup.isRunning = row.running
      backup.problem = row.problem
      backup.failures = row.failures
      outcome.unfinished[row.name] = backup
    }
    for problem in wire.problems { outcome.problems[problem.key] = problem.value }
    outcome.gone = wire.gone
    self = .backupEnded(outcome)
  }

  private static func saved(_ wire: WireSavedData) throws(MalformedData) -> SavedData {
    var data = SavedData(
      wire.name, at: try time(wire.time, "SavedData.time"), try named(wire.kind, "SavedData.kind"),
      reason: wire.reason)
    data.claim = wire.claim
    data.round = wire.round
    if wire.checked != 0 { data.checked = try time(wire.checked, "SavedData.checked") }
    data.loss = wire.loss
    if wire.lossTime != 0 { data.lossTime = try time(wire.lossTime, "SavedData.loss_time") }
    data.sharesDisk = wire.sharesDisk
    data.isClaimSaved = wire.claimSaved
    return data
  }

  private static func time(_ milliseconds: Int64, _ field: String) throws(MalformedData)
    -> Timestamp
  {
    _ = try bounded(UInt64(bitPattern: milliseconds), field)
    return Timestamp(milliseconds: milliseconds)
  }

  /// A round names every volume, so it has more room than other events.
  func checkLimits() throws(MalformedData) {
    let texts: [String] =
      switch self {
      case .moving(let transfer):
        [transfer.volume, transfer.claim, transfer.from, transfer.path, transfer.reclaimPolicy]
          + [WireVolumeMoving(transfer).snapshot, transfer.original ?? ""]
      case .advanced(let step): [step.problem]
      case .placed(let placement):
        [placement.volume, placement.node, placement.problem] + placement.formerNodes
      case .backupBegun(let start): start.retried ?? []
      case .backupEnded(let outcome):
        outcome.texts
      }
    try checkText(texts.joined(separator: " "), upTo: 256 << 10, "Command.set_up")
  }
}

extension RoundOutcome {
  fileprivate var texts: [String] {
    var texts = gone
    texts += saved.flatMap { [$0.name, $0.reason, $0.claim, $0.loss] }
    texts += problems.flatMap { [$0, $1] }
    texts += unfinished.flatMap { [$0, $1.problem] }
    return texts
  }
}

extension VolumeState {
  /// Events that lead to this state, each with its index.
  var events: [(index: UInt64, event: VolumeEvent)] {
    var events: [(index: UInt64, event: VolumeEvent)] = []
    events += placements.sorted { $0.key < $1.key }.map { ($1.index, .placed($1.value)) }
    events += transfers.sorted { $0.key < $1.key }.map { ($1.index, .moving($1.value)) }
    events += steps.sorted { $0.key < $1.key }.map { ($1.index, .advanced($1.value)) }
    for (name, data) in (Array(saved) + deleted).sorted(by: { $0.key < $1.key }) {
      var outcome = RoundOutcome(after: 0, time: data.value.time)
      outcome.saved = [data.value]
      events.append((data.index, .backupEnded(outcome)))
      guard deleted[name] != nil else { continue }
      outcome.saved = []
      outcome.gone = [name]
      events.append((data.index, .backupEnded(outcome)))
    }
    if let lastOutcome { events.append((lastOutcome.index, .backupEnded(lastOutcome.value))) }
    if let lastStart { events.append((lastStart.index, .backupBegun(lastStart.value))) }
    return events
  }
}
