import AgentAPI
import ControllerLoop
import Controllers
import KubernetesClient
import KubernetesObjects
import Logging
import Membership
import NodeFiles
import NodeKit
import NodeOptions
import Platform
import Projections

/// Finishes a `muster restore` from a target: each volume comes back from its backup once a machine
/// with the name of its node has joined, and lacks it. That happens once, and replaces nothing.
struct VolumeRestorer: Keeper, FeatureOperation {
  let condition: ConditionID = "restored-volumes"
  let duty = "bring the volumes of the restored cluster back"
  let spacing = Duration.seconds(5)
  let longestPass = ProgramOptions.longest
  let agent: any NodeAccess

  init(_ agent: any NodeAccess) { self.agent = agent }

  /// Restores the volumes whose machines are there.
  func pass(_ pass: inout KeeperPass) async throws {
    guard let noted = try await LocalMachine.text(of: directory.restoredVolumes) else {
      return pass.skip()
    }
    var done = Set(noted.split(separator: "\n").map(String.init))
    let cluster = try await agent.confirmed(to: "restore volumes").cluster
    let all = try await volumes(in: cluster)
    let open = all.filter { !$0.isReleased && !done.contains($0.fullName) }
    let resting = open.filter {
      $0.isLookedFor(in: cluster) && cluster.setup.volumes.transfers[$0.fullName] == nil
    }
    var failure: (any Error)?
    for (_, volumes) in Dictionary(grouping: resting, by: { $0.node(in: cluster) }) {
      // The volumes of one pod have to come back together, and are found one after another.
      let node = volumes[0].node(in: cluster)
      guard volumes.count == open.count(where: { $0.node(in: cluster) == node }) else { continue }
      do { try await restore(volumes.filter(\.isLost).map(\.claim)) } catch {
        failure = failure ?? error
        continue
      }
      done.formUnion(volumes.map(\.fullName))
      let lines = done.sorted().joined(separator: "\n")
      try directory.write(Array(lines.utf8), to: directory.restoredVolumes)
    }
    if let failure { throw failure }
    if open.contains(where: { !done.contains($0.fullName) }) { return pass.again(after: spacing) }
    try directory.remove(directory.restoredVolumes)
  }

  private func volumes(in cluster: Cluster) async throws -> [PersistentVolume] {
    guard cluster.setup.hasHadAddOns else { return [] }
    do { return try await agent.kubernetes.list(PersistentVolume.allManaged) } catch {
      throw Failure("\(ChangeFailure(error))", .unreachable)
    }
  }

  /// Restores those of some claims that have a backup.
  /// - Throws: if it is worth another try.
  private func restore(_ claims: [String]) async throws {
    var change = VolumeChange(.restore, claims: [])
    change.reason = "the cluster was restored"
    do {
      for claim in claims {
        let backups = try await VolumeQueries(agent).list(claim).volumes.flatMap {
          $0.backups ?? []
        }
        if !backups.isEmpty { change.claims.append(claim) }
      }
      guard !change.claims.isEmpty else { return }
      try await VolumeMoving(agent).run(change, actor: settings.name) { line in
        if let text = line.progress ?? line.output { logger.notice("\(text)") }
      }
    } catch  where [.refused, .usage, .identity].contains(error.exitStatus) {
      // The volumes are lost, and status says how to restore them by hand.
      logger.warning("the data of \(shortList(claims)) is not restored: \(error)")
    }
  }
}
