// A restore that fails in restic may have met damage at the target. The log has that failure as the
// problem of a placement, like `n1 did not get it (restic: in the backups of pvc-1: REASON)`.

package import Membership

extension VolumeTransfer {
  fileprivate static let resticMark = "restic: "
  fileprivate static let repositoryMark = "restic: in the backups of "

  /// Returns an error with the name of the repository, if it is restic's and names none yet.
  package static func naming(_ repository: String, in problem: String) -> String {
    guard !problem.contains(repositoryMark) else { return problem }
    return problem.replacing(
      resticMark, with: "\(repositoryMark)\(repository): ", maxReplacements: 1)
  }
}

extension KubernetesSetup {
  /// The last restore that could not read each repository, unless a backup has checked that
  /// repository since.
  package var failedReads: [String: Indexed<String>] {
    var reads: [String: Indexed<String>] = [:]
    for (volume, placement) in volumes.placements where !placement.value.problem.isEmpty {
      let problem = placement.value.problem
      guard problem.contains("(" + VolumeTransfer.resticMark) else { continue }
      // Release 0.5.0 names no repository.
      let mark = problem.firstRange(of: VolumeTransfer.repositoryMark)
      let name = mark.map { String(problem[$0.upperBound...].prefix { $0 != ":" }) } ?? volume
      if placement.index > max(backupTargetIndex, savedRound(of: name), reads[name]?.index ?? 0) {
        reads[name] = Indexed(problem, at: placement.index)
      }
    }
    return reads
  }

  /// The repositories whose failure is later than the cluster's newest backup. The cluster's next
  /// backup checks the ones that get no backup of their own.
  package var newFailedReads: [String] {
    failedReads.filter { $0.value.index > savedRound(of: SavedData.cluster) }.keys.sorted()
  }
}

extension SavedData {
  private static let checkMark = "after a failed restore, muster checked the backups of "

  /// Adds to the cluster's backup what the check of other repositories has found.
  /// - Parameter findings: each begins with the title of a volume.
  package mutating func addCheck(findings: [String]) {
    guard !findings.isEmpty else { return }
    let sentence = Self.checkMark + findings.joined(separator: "; ")
    loss = loss.isEmpty ? sentence : "\(loss); \(sentence)"
  }

  /// Whether its `loss` is only such a sentence about other repositories.
  package var isLossOfOthers: Bool { loss.hasPrefix(Self.checkMark) }
}
