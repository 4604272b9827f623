// JSON types about volumes and their backups.

import Basics
package import Membership
package import NodeKit
package import Projections

/// Asks whether some volumes still have what their backups of a round have.
package struct VolumeComparison: Codable, Sendable {
  package var volumes: [String]
  package var round: UInt64

  package init(of volumes: [String], with round: UInt64) {
    self.volumes = volumes
    self.round = round
  }
}

/// What `muster volume move` and `restore` ask for.
package struct VolumeChange: Codable, Sendable {
  package enum Action: String, Codable, Sendable { case move, restore, cancel }

  package var action: Action
  /// Their full names.
  package var claims: [String]
  /// Nil if muster chooses it.
  package var node: String?
  /// The backup is the newest one up to this time, in milliseconds since 1970.
  package var latest: Int64?
  /// For each claim, the claim or the volume whose backup it gets; nil for its own.
  package var originals: [String]?
  /// The beginning of the id of the backup, which may be another cluster's.
  package var snapshot: String?
  /// Whether a move takes the directory that the node has, in place of the data in use.
  package var usesFolder: Bool?
  package var isDryRun: Bool = false
  package var isForced: Bool = false
  package var reason: String = ""

  package init(_ action: Action, claims: [String]) {
    self.action = action
    self.claims = claims
  }
}

/// Asks for a round of backups.
package struct RoundRequest: Codable, Sendable {
  /// Whether it has to begin after this request. Otherwise the first one to the target will do.
  package var isFresh: Bool
  /// Whether all data at the target is read first.
  package var checksAll: Bool?

  package init(isFresh: Bool) { self.isFresh = isFresh }
}

/// A job, with the secrets for it.
package struct JobRequest: Codable, Sendable {
  /// The largest request, in bytes.
  package static let sizeLimit: Int = 4 << 20

  package var job: VolumeJob
  /// Nil if the job does not need the target.
  package var access: TargetAccess?
  /// Nil unless it is a backup.
  package var terms: BackupJobContext?

  package init(_ job: VolumeJob, access: TargetAccess?) {
    self.job = job
    self.access = access
  }
}

/// Where the log has a volume, and where it is going.
package struct VolumeLocation: Codable, Sendable {
  /// A transfer that is under way.
  package struct ActiveTransfer: Codable, Sendable {
    package var index: UInt64
    /// The key of the node that gets the volume.
    package var receiver: String
    /// The node that sends it, or else the backup that has it.
    package var source: Source?
    package var snapshot: String?
    /// The volume of that backup, if it is another one.
    package var original: String?
    package var group: UInt64
    package var stage: TransferStage?
    /// Whether it fails before its data causes evictions.
    package var keepsReserve: Bool
  }

  /// The node that sends a volume.
  package struct Source: Codable, Sendable {
    var name: String
    var address: String
    var key: String

    package var node: NodeAddress? {
      guard let address = Address(address), let key = Digest(key) else { return nil }
      return NodeAddress(name, at: address, key: key)
    }
  }

  /// Nil if it has never moved.
  package var node: String?
  /// Whether it got other data there, so that an old directory may have later writes.
  package var isReplaced: Bool?
  package var way: ActiveTransfer?
  /// Whether its claim turns its backups off; nil if that is not known.
  package var isOptedOut: Bool?

  package init(of volume: String, in cluster: Cluster) {
    let state = cluster.setup.volumes
    node = state.placements[volume]?.value.node
    isReplaced = state.placements[volume]?.value.isReplaced
    guard let transfer = state.transfers[volume] else { return }
    let receiver = cluster.node(transfer.value.to).flatMap { $0.isActive ? $0.record.key : nil }
    let group = transfer.value.group.id
    var way = ActiveTransfer(
      index: transfer.index, receiver: receiver?.description ?? "",
      original: transfer.value.original, group: group, stage: state.stage(of: group),
      keepsReserve: transfer.value.keepsReserve)
    switch transfer.value.origin {
    case .node(let id):
      way.source = cluster.node(id).map(NodeAddress.init).map {
        Source(name: $0.name, address: "\($0.address)", key: "\($0.key)")
      }
    case .backup(let snapshot): way.snapshot = snapshot
    case .alreadyThere: break
    }
    self.way = way
  }
}
