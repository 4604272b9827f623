package import Membership
package import Projections

/// What the controllers of volumes and backups need from a machine.
package enum VolumeErrand: Hashable, Sendable {
  case makeDirectory(volume: String, on: NodeID)
  case findDirectory(volume: String, on: NodeID)
  case trashDirectory(volume: String, on: NodeID)
  /// Asks whether some volumes have had no writes since their backups of a round.
  case compare(volumes: [String], round: UInt64, on: NodeID)
  /// Ends when the job has.
  case volumeJob(VolumeJob, on: NodeID)

  var isReadOnly: Bool { if case .findDirectory = self { true } else { false } }
}
