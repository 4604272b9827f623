// Where volumes are, and what the backups have of them. The log knows a volume from its first move
// or backup on.
//
// Nodes are named, since a restored cluster gives the same machines new ids.

import Basics

/// A volume's way to a node.
package struct VolumeTransfer: Hashable, Sendable {
  /// Where the data comes from.
  package enum Origin: Hashable, Sendable {
    case node(NodeID)
    case backup(snapshot: String)
    /// The node has the directory, as after the restore of a backup from before a move.
    case alreadyThere
  }

  package var volume: String
  /// The full name of its claim.
  package var claim: String
  /// The node that has it so far.
  package var from: String
  package var to: NodeID
  package var origin: Origin
  /// With these two, a new leader can finish replacing the volume's object.
  package var path: String = ""
  package var reclaimPolicy: String = ""
  package var group: TransferGroup = .missing
  /// The volume whose backup it gets; nil for its own.
  package var original: String?
  /// Whether it fails before its data fills the disk so far that pods are evicted.
  package var keepsReserve: Bool = false
  /// The index of the outage because of which muster restores by itself; nil for a command.
  package var outage: UInt64?

  package init(volume: String, claim: String, from: String, to: NodeID, origin: Origin) {
    self.volume = volume
    self.claim = claim
    self.from = from
    self.to = to
    self.origin = origin
  }

  package var isRestore: Bool { if case .backup = origin { true } else { false } }
}

/// Where a volume is after a transfer.
package struct VolumePlacement: Hashable, Sendable {
  /// What follows the operator's name in the problem of a cancelled transfer. It is frozen.
  package static let cancelled: String = " cancelled it"

  package var volume: String
  package var node: String
  /// The index of the transfer.
  package var after: UInt64
  /// The nodes that may still have an outdated directory.
  package var formerNodes: [String]
  /// Why the transfer has not happened; empty if it has.
  package var problem: String
  /// Whether the volume has other data than before, as after a restore.
  package var isReplaced: Bool = false

  package init(volume: String, node: String, after: UInt64, formerNodes: [String], problem: String)
  {
    self.volume = volume
    self.node = node
    self.after = after
    self.formerNodes = formerNodes
    self.problem = problem
  }
}

/// An event about volumes, or about a round of backups.
package enum VolumeEvent: Hashable, Sendable {
  case moving(VolumeTransfer)
  case advanced(TransferStep)
  case placed(VolumePlacement)
  case backupBegun(RoundStart)
  case backupEnded(RoundOutcome)

  var type: EventType {
    switch self {
    case .moving: .volumeMoving
    case .advanced: .volumeAdvanced
    case .placed: .volumePlaced
    case .backupBegun: .backupBegun
    case .backupEnded: .backupEnded
    }
  }

  var nodes: [NodeID] {
    guard case .moving(let transfer) = self else { return [] }
    if case .node(let source) = transfer.origin { return [transfer.to, source] }
    return [transfer.to]
  }

  var redacted: VolumeEvent {
    switch self {
    case .moving(var transfer):
      transfer.path = Envelope.redactedText
      return .moving(transfer)
    case .advanced(var step):
      if !step.problem.isEmpty { step.problem = Envelope.redactedText }
      return .advanced(step)
    case .placed(var placement):
      if !placement.problem.isEmpty { placement.problem = Envelope.redactedText }
      return .placed(placement)
    case .backupBegun: return self
    case .backupEnded(var outcome):
      outcome.problems = outcome.problems.mapValues { _ in Envelope.redactedText }
      for place in outcome.saved.indices where !outcome.saved[place].reason.isEmpty {
        outcome.saved[place].reason = Envelope.redactedText
      }
      for place in outcome.saved.indices where !outcome.saved[place].loss.isEmpty {
        outcome.saved[place].loss = Envelope.redactedText
      }
      for (name, backup) in outcome.unfinished where !backup.problem.isEmpty {
        outcome.unfinished[name]?.problem = Envelope.redactedText
      }
      return .backupEnded(outcome)
    }
  }

  /// Whether it only tells of successful backups of claims with an interval of their own, or that
  /// backups still run.
  package var isRoutine: Bool {
    switch self {
    case .backupBegun(let start): start.isFrequent
    case .backupEnded(let outcome):
      (!outcome.saved.isEmpty || !outcome.unfinished.isEmpty && outcome.problems.isEmpty)
        && outcome.saved.allSatisfy { $0.isClaimSaved && $0.kind == .consistent && $0.loss.isEmpty }
    case .moving, .advanced, .placed: false
    }
  }

  /// Returns a text as short and as plain as the log needs it.
  package static func recordable(_ problem: String) -> String {
    escapedForDisplay(problem, upTo: 400)
  }
}

/// What the log says about volumes and rounds of backups.
package struct VolumeState: Hashable, Sendable {
  /// The transfers that are under way, by their volumes.
  package private(set) var transfers: [String: KubernetesSetup.Indexed<VolumeTransfer>] = [:]
  /// The last step of each of their groups.
  package private(set) var steps: [UInt64: KubernetesSetup.Indexed<TransferStep>] = [:]
  package private(set) var placements: [String: KubernetesSetup.Indexed<VolumePlacement>] = [:]
  /// The newest backup of each volume, and that of the cluster.
  package private(set) var saved: [String: KubernetesSetup.Indexed<SavedData>] = [:]
  /// The last backup of each deleted volume, with the index at which it was gone.
  package private(set) var deleted: [String: KubernetesSetup.Indexed<SavedData>] = [:]
  package private(set) var lastStart: KubernetesSetup.Indexed<RoundStart>?
  package private(set) var lastOutcome: KubernetesSetup.Indexed<RoundOutcome>?

  package init() {}

  /// The index of the newest event about a round; 0 if there is none.
  package var roundIndex: UInt64 { max(lastStart?.index ?? 0, lastOutcome?.index ?? 0) }

  /// The round that is under way.
  package var openRound: KubernetesSetup.Indexed<RoundStart>? {
    lastStart?.index == roundIndex ? lastStart : nil
  }

  /// Returns the stage of a group of transfers; nil if it has ended.
  package func stage(of group: UInt64) -> TransferStage? {
    guard transfers.values.contains(where: { $0.value.group.id == group }) else { return nil }
    return lastStep(of: group)?.to ?? .copying
  }

  /// Returns the step that has brought a group to its stage; nil in the first stage.
  package func lastStep(of group: UInt64) -> TransferStep? {
    group == TransferGroup.missing.id ? .ofMissingGroup : steps[group]?.value
  }

  /// Returns the offer of a group's data to its pods, or the withdrawal that has followed it; nil
  /// before the offer, and once the group has arrived or failed.
  package func offer(of group: UInt64) -> TransferStep? {
    lastStep(of: group).flatMap { $0.concernsOffer ? $0 : nil }
  }

  func contradiction(_ event: VolumeEvent) -> String? {
    switch event {
    case .moving(let transfer):
      transfers[transfer.volume].map { _ in
        "\(transfer.claim) is being moved or restored. Wait for that, or end it: muster volume "
          + "move --cancel \(transfer.claim)"
      }
    case .advanced(let step):
      stage(of: step.group) == step.from ? nil : "that move has gone on meanwhile"
    case .placed(let placement):
      transfers[placement.volume]?.index == placement.after ? nil : "that move has ended already"
    case .backupBegun(let start):
      openRound == nil && start.after == roundIndex ? nil : "another backup has begun meanwhile"
    case .backupEnded(let outcome):
      openRound?.index == outcome.after ? nil : "that backup has ended already"
    }
  }

  package mutating func apply(_ event: VolumeEvent, at index: UInt64) {
    switch event {
    case .moving(let transfer): transfers[transfer.volume] = .init(transfer, at: index)
    case .advanced(let step): steps[step.group] = .init(step, at: index)
    case .placed(let placement):
      let group = transfers.removeValue(forKey: placement.volume)?.value.group
      if let group, stage(of: group.id) == nil { steps[group.id] = nil }
      placements[placement.volume] = .init(placement, at: index)
    case .backupBegun(let start): lastStart = .init(start, at: index)
    case .backupEnded(let outcome):
      lastOutcome = .init(outcome, at: index)
      for name in outcome.gone {
        if let last = saved.removeValue(forKey: name) {
          deleted[name] = .init(last.value, at: index)
        }
      }
      for var data in outcome.saved {
        // Release 0.4.0 names no round, and records each backup in its own.
        if data.round == 0 { data.round = index }
        saved[data.name] = .init(data, at: index)
        deleted[data.name] = nil
      }
    }
  }
}

extension KubernetesSetup {
  /// Returns whether muster began a restore by itself, and the volume's machine has been up since.
  /// That machine has the later writes, so only a pod that has started makes the restore final.
  package func isOvertaken(_ transfer: VolumeTransfer, in cluster: Cluster) -> Bool {
    // A removal ends the outage, too, and a later member may have the same name.
    guard let index = transfer.outage, let home = cluster.node(named: transfer.from),
      home.isActive, home.joinIndex < index
    else { return false }
    return !failover.outages.values.contains { $0.index == index }
  }

  /// Throws unless a new event may be appended.
  package func requirePossible(_ event: VolumeEvent, in cluster: Cluster) throws(Refusal) {
    if let why = event.nodes.lazy.compactMap(cluster.inactiveReason).first {
      throw .requestInvalid(why)
    }
    if case .advanced(let step) = event, let offer = volumes.offer(of: step.group) {
      // A pod may be starting, so a withdrawal has to come before a failure.
      let givesUp =
        offer.problem.isEmpty ? step.concernsOffer && !step.problem.isEmpty : step.to == .failed
      guard givesUp || step.to == .arrived else {
        throw .requestInvalid("that restore has gone on meanwhile. See: muster status")
      }
      return
    }
    let transfers: [VolumeTransfer] =
      switch event {
      case .moving(let transfer): [transfer]
      case .advanced(let step) where step.to != .failed:
        volumes.transfers.values.map(\.value).filter { $0.group.id == step.group }
      case .advanced, .placed, .backupBegun, .backupEnded: []
      }
    if let overtaken = transfers.first(where: { isOvertaken($0, in: cluster) }) {
      throw .setupRefused("\(overtaken.from) has come back meanwhile")
    }
  }
}
