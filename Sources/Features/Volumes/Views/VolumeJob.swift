// What the leader has nodes do with the data of volumes.

import Basics
package import Membership

/// Work that may take hours. A node does each job once, however often it is asked.
package enum VolumeJob: Codable, Hashable, Sendable {
  case saveVolumes(round: UInt64, [VolumeToSave])
  case saveCluster(round: UInt64)
  /// Does this node's part of a stage, for a group of transfers.
  /// - Parameter step: the index at which the stage began.
  case transfer(volumes: [String], group: UInt64, stage: TransferStage, step: UInt64)
  /// Moves an outdated directory to the trash, after the placement with that index.
  case retire(volume: String, placement: UInt64)
}

/// A volume in a round of backups.
package struct VolumeToSave: Codable, Hashable, Sendable {
  /// A pod's command that writes a dump into the volume.
  package struct Dump: Codable, Hashable, Sendable {
    /// The pod's full name.
    package var pod: String
    package var container: String
    package var command: String

    package init(pod: String, container: String, command: String) {
      self.pod = pod
      self.container = container
      self.command = command
    }
  }

  /// The reason for a live backup that was asked for.
  package static let liveByClaim: String = "its claim says so"

  package var name: String
  package var claim: String
  package var mayPause: Bool = true
  /// It runs if the pods are not paused.
  package var dump: Dump?

  package init(name: String, claim: String) {
    self.name = name
    self.claim = claim
  }
}

/// How a job has ended.
package struct VolumeJobResult: Equatable, Sendable {
  package var saved: [SavedData]
  /// Why it has not done all; nil if it has.
  package var problem: String?
  /// For how long it has paused pods.
  package var pause: Duration = .zero

  package init(saved: [SavedData] = [], problem: String? = nil) {
    self.saved = saved
    self.problem = problem
  }
}

extension VolumeJobResult: Codable {
  private struct Wire: Codable {
    struct Row: Codable {
      var name: String
      var milliseconds: Int64
      var kind: SavedData.Kind
      var reason: String
      var checked: Int64?
      var loss: String?
      var sharesDisk: Bool?
    }

    var saved: [Row]
    var problem: String?
    var pauseMilliseconds: Int64?
  }

  package init(from decoder: any Decoder) throws {
    let wire = try Wire(from: decoder)
    problem = wire.problem
    pause = .milliseconds(min(max(0, wire.pauseMilliseconds ?? 0), 60_000))
    saved = wire.saved.map { row in
      var data = SavedData(
        row.name, at: Timestamp(milliseconds: row.milliseconds), row.kind, reason: row.reason)
      data.checked = row.checked.map { Timestamp(milliseconds: $0) }
      data.loss = row.loss ?? ""
      data.sharesDisk = row.sharesDisk == true
      return data
    }
  }

  package func encode(to encoder: any Encoder) throws {
    let rows = saved.map {
      Wire.Row(
        name: $0.name, milliseconds: $0.time.milliseconds, kind: $0.kind, reason: $0.reason,
        checked: $0.checked?.milliseconds, loss: $0.loss, sharesDisk: $0.sharesDisk)
    }
    try Wire(saved: rows, problem: problem, pauseMilliseconds: pause.wholeMilliseconds)
      .encode(to: encoder)
  }
}
