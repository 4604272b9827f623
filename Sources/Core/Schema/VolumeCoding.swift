// Encodes the events about volumes and rounds of backups.

import Membership
import SwiftProtobuf

extension WireEnvelope.OneOf_Event {
  init(_ event: VolumeEvent) {
    switch event {
    case .moving(let transfer): self = .volumeMoving(WireVolumeMoving(transfer))
    case .placed(let placement):
      self = .volumePlaced(
        .with {
          $0.volume = placement.volume
          $0.node = placement.node
          $0.after = placement.after
          $0.formerNodes = placement.formerNodes
          $0.problem = placement.problem
        })
    case .backupBegun(let start):
      self = .backupBegun(
        .with {
          $0.after = start.after
          $0.regular = start.regular.milliseconds
          $0.retry = start.retried != nil
          $0.retried = start.retried ?? []
        })
    case .backupEnded(let outcome):
      self = .backupEnded(
        .with {
          $0.after = outcome.after
          $0.time = outcome.time.milliseconds
          $0.saved = outcome.saved.map(WireSavedData.init)
          $0.problems = Setting.list(outcome.problems).map(WireSetting.init)
          $0.gone = outcome.gone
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
    self = .moving(transfer)
  }

  init(_ wire: WireVolumePlaced) {
    self = .placed(
      VolumePlacement(
        volume: wire.volume, node: wire.node, after: wire.after, formerNodes: wire.formerNodes,
        problem: wire.problem))
  }

  init(_ wire: WireBackupBegun) throws(MalformedData) {
    self = .backupBegun(
      RoundStart(
        after: wire.after, regular: try Self.time(wire.regular, "BackupBegun.regular"),
        retried: wire.retry ? wire.retried : nil))
  }

  init(_ wire: WireBackupEnded) throws(MalformedData) {
    var outcome = RoundOutcome(
      after: wire.after, time: try Self.time(wire.time, "BackupEnded.time"))
    for data in wire.saved {
      let time = try Self.time(data.time, "SavedData.time")
      let kind: SavedData.Kind = try named(data.kind, "SavedData.kind")
      outcome.saved.append(SavedData(data.name, at: time, kind, reason: data.reason))
    }
    for problem in wire.problems { outcome.problems[problem.key] = problem.value }
    outcome.gone = wire.gone
    self = .backupEnded(outcome)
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
          + [WireVolumeMoving(transfer).snapshot]
      case .placed(let placement):
        [placement.volume, placement.node, placement.problem] + placement.formerNodes
      case .backupBegun(let start): start.retried ?? []
      case .backupEnded(let outcome):
        outcome.saved.flatMap { [$0.name, $0.reason] } + outcome.problems.flatMap { [$0, $1] }
          + outcome.gone
      }
    try checkText(texts.joined(separator: " "), upTo: 256 << 10, "Command.set_up")
  }
}

extension VolumeState {
  /// Events that lead to this state, each with its index.
  var events: [(index: UInt64, event: VolumeEvent)] {
    var events: [(index: UInt64, event: VolumeEvent)] = []
    events += placements.sorted { $0.key < $1.key }.map { ($1.index, .placed($1.value)) }
    events += transfers.sorted { $0.key < $1.key }.map { ($1.index, .moving($1.value)) }
    for (_, data) in saved.sorted(by: { $0.key < $1.key }) {
      var outcome = RoundOutcome(after: 0, time: data.value.time)
      outcome.saved = [data.value]
      events.append((data.index, .backupEnded(outcome)))
    }
    if let lastOutcome { events.append((lastOutcome.index, .backupEnded(lastOutcome.value))) }
    if let lastStart { events.append((lastStart.index, .backupBegun(lastStart.value))) }
    return events
  }
}
