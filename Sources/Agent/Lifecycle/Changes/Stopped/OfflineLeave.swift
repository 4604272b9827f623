// Prepares `muster leave --local` on a node whose agent does not run: on a worker, and on a
// control-plane node that has lost its log. The next start carries it out first, so that no damaged
// file prevents it.

package import NodeKit
package import Platform
import Projections

package enum OfflineLeave {
  /// Makes the node leave its cluster when its agent starts next.
  /// - Parameter dryRun: only returns the message.
  /// - Returns: the message for the operator; nil if an agent runs, or if this is a control-plane
  ///   node with a log that can be used or repaired.
  /// - Throws: `Failure` if the data directory cannot be read or written.
  package static func prepare(_ directory: DataDirectory, dryRun: Bool) throws(Failure) -> String? {
    try directory.requireReadable()
    // A running agent holds the lock.
    guard let file = try NodeFile.load(directory), let lock = try? AgentLock(directory) else {
      return nil
    }
    defer { lock.release() }
    let isControlPlane = file.role == .controlPlane
    guard !isControlPlane || hasLostLog(file, directory) else { return nil }
    let kept =
      isControlPlane ? "\nThe Kubernetes CA and what is left of the log then go to archive/." : ""
    if dryRun {
      return "\(file.name) would leave its cluster when its agent starts next\(kept)"
    }
    try LeaveIntent(
      cluster: file.cluster, departed: true,
      actor: LocalClient.user, keepsCA: isControlPlane
    ).save(directory)
    return """
      \(file.name) leaves its cluster when its agent starts next: muster agent\(directory.option)
      The others must then run: muster remove-node \(file.name)\(kept)
      """
  }

  private static func hasLostLog(_ file: NodeFile, _ directory: DataDirectory) -> Bool {
    guard !RecoveryFacts.isChanging(directory) else { return false }
    var facts = RecoveryFacts(named: file.name, in: directory)
    facts.examineLog(of: file, in: directory)
    return switch facts.log {
    case .unusable: true
    case .damaged(_, let last): last == 0 && facts.peers.isEmpty
    case .intact, .changing, .unknown: false
    }
  }
}
