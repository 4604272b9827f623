package import Membership
package import Projections

/// What the controllers of volumes and backups need from a machine.
package enum VolumeErrand: Hashable, Sendable {
  case makeFolder(volume: String, on: NodeID)
  case findFolder(volume: String, on: NodeID)
  case trashFolder(volume: String, on: NodeID)
  /// Ends when the job has.
  case volumeJob(VolumeJob, on: NodeID)

  var isQuestion: Bool { if case .findFolder = self { true } else { false } }
}
