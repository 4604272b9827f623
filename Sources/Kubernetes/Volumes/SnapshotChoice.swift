package import Membership

extension ResticRepository.Snapshot {
  /// Chooses the newest backup of a volume up to a time. A round may have failed between the
  /// volumes of one pod, so it passes over those whose companions lack a backup of that moment.
  /// - Parameter all: the backups of the volumes that are restored together, the newest first.
  package static func choose(
    for volume: String, among all: [String: [Self]], upTo latest: Timestamp?
  )
    -> Self?
  {
    all[volume]?.first { snapshot in
      snapshot.time <= latest ?? snapshot.time
        && snapshot.companions.allSatisfy { other in
          all[other]?.contains { $0.time == snapshot.time } ?? true
        }
    }
  }
}
