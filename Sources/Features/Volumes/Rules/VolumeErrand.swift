package import Membership
package import Projections

/// What the controllers of volumes and backups need from a machine.
package enum VolumeErrand: Errand {
  case makeDirectory(volume: String, on: NodeID)
  case findDirectory(volume: String, on: NodeID)
  case trashDirectory(volume: String, on: NodeID)
  /// Asks whether some volumes have had no writes since their backups of a round.
  case compare(volumes: [String], round: UInt64, on: NodeID)
  /// Ends when the job has.
  case volumeJob(VolumeJob, on: NodeID)

  /// What the machine has done or found.
  package enum Answer: Equatable, Sendable {
    case directory(path: String)
    case noDirectory
    case isUnchanged(Bool)
    case jobEnded(VolumeJobResult)
  }

  package var isReadOnly: Bool { if case .findDirectory = self { true } else { false } }
  package var isJob: Bool { if case .volumeJob = self { true } else { false } }
}
