import AgentAPI
import Controllers
import KubernetesClient
import KubernetesObjects
import Logging
package import Membership
package import NodeKit
import Platform
package import Projections
import Volumes

/// Answers `muster volume list`, and what `status` and `what-if` say about volumes.
package struct VolumeQueries: FeatureOperation {
  package let agent: any NodeAccess

  package init(_ agent: any NodeAccess) { self.agent = agent }

  /// - Parameter claim: the only one to show, with all of its backups; nil for all.
  func list(_ claim: String?) async throws -> VolumeList {
    let cluster = await (try agent.controlPlane("list volumes")).cluster()
    guard cluster.setup.hasHadAddOns else { return VolumeList([]) }
    let (claims, volumes, others) = try await objects()
    var list = VolumeList(
      volumes.filter { claim == nil || $0.claim == claim }, claims: ObjectList(claims), cluster,
      at: .now)
    if claim == nil, !others.isEmpty { list.otherClaims = others }
    if let claim, list.volumes.isEmpty {
      throw Failure(
        "no claim \(quoted(claim)) has a volume of muster's. See: muster volume list", .usage)
    }
    let members = cluster.nodes.filter { member in
      member.isActive && member.hasVolumeJobs && !cluster.setup.isDown(member)
        && (claim == nil || list.volumes.contains { $0.node == member.name })
    }
    let inventories = await inventories(of: members)
    for (place, row) in list.volumes.enumerated() {
      list.volumes[place].sizeBytes = inventories[row.node]?.sizes[row.volume]
      guard claim != nil, cluster.setup[\.backupTarget] != nil else { continue }
      let repository = try await VolumeCalls(agent).repository(of: row.volume, in: cluster.setup)
      try await repository.requireSharedFolder()
      let backups = try await repository.snapshots().map { snapshot in
        var backup = VolumeList.Backup(at: snapshot.time, snapshot.kind, now: .now)
        backup.snapshot = snapshot.id
        return backup
      }
      list.volumes[place].backups = backups
      list.volumes[place].backup = backups.first
    }
    for member in members where claim == nil {
      for var entry in inventories[member.name]?.trash ?? [] {
        entry.node = member.name
        list.trash.append(entry)
      }
    }
    return list
  }

  /// Returns all claims, muster's volumes, and the names of the claims that have another volume.
  func objects() async throws -> (
    claims: [PersistentVolumeClaim], volumes: [PersistentVolume], others: [String]
  ) {
    // In this order, so that a claim that is bound meanwhile does not count as another's.
    let claims = try await agent.kubernetes.list(PersistentVolumeClaim.all)
    let volumes = try await agent.kubernetes.list(PersistentVolume.allManaged)
    let own = Set(volumes.map(\.fullName))
    let others = claims.filter { claim in claim.spec.volumeName.map { !own.contains($0) } ?? false }
    return (claims, volumes, others.map(\.fullName).sorted())
  }

  /// Nodes that do not answer are missing, and their sizes are shown as unknown.
  private func inventories(of members: [Member]) async -> [String: VolumeInventory] {
    await withTaskGroup(of: (String, VolumeInventory?).self) { calls in
      for member in members {
        calls.addTask {
          do {
            return (member.name, try await VolumeCalls(agent).inventory(of: nil, on: member))
          } catch {
            logger.debug("\(member.name) does not list its volumes: \(error)")
            return (member.name, nil)
          }
        }
      }
      return await calls.reduce(into: [:]) { $0[$1.0] = $1.1 }
    }
  }

  /// The volumes as this node last knew them; nil if it knows none.
  package var known: VolumeList? {
    get async {
      // Only a control-plane node has them.
      guard let node = try? agent.controlPlane("list volumes") else { return nil }
      return node.observation?.volumes(in: await node.cluster(), at: .now)
    }
  }

  /// Returns the command that moves some claims off a member; nil if no node can take them.
  package func commandToMove(_ claims: [String], off member: Member, in cluster: Cluster) async
    -> String?
  {
    guard !cluster.setup.isDown(member), member.hasVolumeJobs else { return nil }
    let target = await TimeLimit.run(.seconds(2)) { () -> String? in
      do {
        let check = try await TransferPlanning(agent).check(claims, in: cluster)
        return try check.bestTarget(except: member.name).name
      } catch {
        logger.debug("no node is known to take the volumes of \(member.name): \(error)")
        return nil
      }
    }
    return (target ?? nil).map { "muster volume move \(claims.joined(separator: " ")) \($0)" }
  }
}
