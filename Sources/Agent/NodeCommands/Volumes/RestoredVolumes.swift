import AgentAPI
import Controllers
import KubernetesClient
import KubernetesObjects
import Logging
import Membership
import NodeFiles
import NodeOptions
package import NodeRuntime
import Platform
import Projections

/// Finishes a `muster restore` from a target: each volume comes back from its backup once a machine
/// with the name of its node has joined, and lacks it. That happens once, and replaces nothing.
package struct RestoredVolumes: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Whether this node has such a restore to finish.
  package var areAwaited: Bool { directory.exists(directory.restoredVolumes) }

  /// Restores the volumes whose machines are there.
  /// - Returns: whether others are still awaited.
  package func bringBack() async throws -> Bool {
    let cluster = await (try agent.controlPlane("restore volumes")).cluster()
    var done = Set(
      FileSystem.text(of: directory.restoredVolumes).split(separator: "\n").map(String.init))
    let all =
      cluster.setup.hasHadAddOns ? try await agent.kubernetes.list(PersistentVolume.allManaged) : []
    let open = all.filter { !$0.isReleased && !done.contains($0.fullName) }
    let resting = open.filter {
      $0.isLookedFor(in: cluster) && cluster.setup.volumes.transfers[$0.fullName] == nil
    }
    for (_, volumes) in Dictionary(grouping: resting, by: { $0.node(in: cluster) }) {
      // The volumes of one pod have to come back together, and are found one after another.
      let node = volumes[0].node(in: cluster)
      guard volumes.count == open.count(where: { $0.node(in: cluster) == node }),
        try await restore(volumes.filter(\.isLost).map(\.claim))
      else { continue }
      done.formUnion(volumes.map(\.fullName))
      let lines = done.sorted().joined(separator: "\n")
      try directory.write(Array(lines.utf8), to: directory.restoredVolumes)
    }
    if open.contains(where: { !done.contains($0.fullName) }) { return true }
    try directory.remove(directory.restoredVolumes)
    return false
  }

  /// Restores those of some claims that have a backup.
  /// - Returns: false if it is worth another try.
  private func restore(_ claims: [String]) async throws -> Bool {
    var change = VolumeChange(.restore, claims: [])
    change.reason = "the cluster was restored"
    do {
      for claim in claims {
        let backups = try await VolumeQueries(agent).list(claim).volumes.flatMap {
          $0.backups ?? []
        }
        if !backups.isEmpty { change.claims.append(claim) }
      }
      guard !change.claims.isEmpty else { return true }
      try await VolumeMoving(agent).run(change, actor: settings.name) { line in
        if let text = line.progress ?? line.output { logger.notice("\(text)") }
      }
      return true
    } catch {
      try Task.checkCancellation()
      // The volumes are lost, and status says how to restore them by hand.
      logger.warning("the data of \(shortList(claims)) is not restored: \(error)")
      return [.refused, .usage, .identity].contains(error.exitStatus)
    }
  }
}
