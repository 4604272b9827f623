import Basics
package import FeatureKit
import Kubernetes
import Logging
package import Membership
import NodeKit
import Platform
package import Projections
import Rules

/// Answers `muster volume list`, and what `status` and `what-if` say about volumes.
package struct VolumeQueries: FeatureOperation {
  package let agent: any NodeAccess

  package init(_ agent: any NodeAccess) { self.agent = agent }

  /// - Parameter claim: the only one to show, with all of its backups; nil for all.
  func list(_ claim: String?) async throws -> VolumeList {
    let cluster = await (try agent.controlPlane("list volumes")).cluster()
    guard cluster.setup.hasHadAddOns || cluster.runsKubernetes else { return VolumeList([]) }
    var list = try await current(in: cluster)
    if let claim { try await narrow(&list, to: claim, in: cluster) }
    let members = members(of: cluster).filter { member in
      claim == nil || list.volumes.contains { $0.node == member.name }
    }
    let inventories = await inventories(of: members, volume: nil)
    for (place, row) in list.volumes.enumerated() {
      list.volumes[place].sizeBytes = inventories[row.node]?.sizes[row.volume]
    }
    guard claim == nil else { return list }
    await correctInheritedAges(in: &list, cluster)
    list.addDeleted(in: cluster.setup, at: .now)
    if list.volumes.contains(where: { $0.restore != nil }) {
      list.fenceHooks = await fenceHooks(in: cluster)
    }
    list.copies = []
    for (node, inventory) in inventories.sorted(by: { $0.key < $1.key }) {
      add(inventory, of: node, to: &list, cluster)
    }
    return list
  }

  private func fenceHooks(in cluster: Cluster) async -> [FenceHookState] {
    await withTaskGroup(of: FenceHookState.self) { calls in
      for server in cluster.controlPlane {
        calls.addTask {
          let state = cluster.setup.isDown(server) ? nil : await fenceHook(of: server)
          return state ?? FenceHookState(on: server.name, .unknown)
        }
      }
      return await calls.reduce(into: []) { $0.append($1) }.sorted { $0.node < $1.node }
    }
  }

  private func fenceHook(of server: Member) async -> FenceHookState? {
    do {
      return try await agent.call(API.replica, at: NodeAddress(server), timeout: .seconds(3))
        .fenceHook
    } catch {
      logger.debug("\(server.name) does not say whether it has a fence hook: \(error)")
      return nil
    }
  }

  /// Adds the directories that a node has beside its volumes.
  private func add(
    _ inventory: VolumeInventory, of node: String, to list: inout VolumeList, _ cluster: Cluster
  ) {
    let state = cluster.setup.volumes
    let rows = list.volumes
    func claim(at path: String) -> String? {
      let name = VolumeInventory.volume(at: path)
      return rows.first { $0.volume == name }?.claim
        ?? (state.deleted[name] ?? state.saved[name])?.value.claim
    }
    list.strays += list.strays(in: inventory, on: node, cluster)
    for var entry in inventory.trash {
      entry.node = node
      entry.claim = claim(at: entry.path)
      list.trash.append(entry)
    }
    for var copy in inventory.copies {
      copy.node = node
      copy.claim = claim(at: copy.path)
      list.copies?.append(copy)
    }
  }

  private func narrow(_ list: inout VolumeList, to claim: String, in cluster: Cluster) async throws
  {
    let search = BackupSearch(agent: agent, cluster: cluster)
    list.volumes.removeAll { $0.claim != claim }
    list.notSaved.removeAll { $0.claim != claim }
    for (place, row) in list.volumes.enumerated() where cluster.setup[\.backupTarget] != nil {
      list.volumes[place].show(try await search.backups(of: row.volume), in: cluster)
    }
    for backups in try await search.earlierBackups(of: claim, besides: list.volumes.map(\.volume)) {
      var row = VolumeList.Row(claim: claim, volume: backups[0].volume, node: "", state: .deleted)
      row.show(backups, in: cluster)
      list.deleted.append(row)
    }
    guard list.volumes.isEmpty, list.deleted.isEmpty, list.notSaved.isEmpty else { return }
    throw Failure(
      "no PVC \(quoted(claim)) has a volume of muster's. See: muster volume list", .usage)
  }

  /// The log of a restored cluster lacks the end of the round from which it comes, and knows
  /// nothing about a copy of the target. So the list has what a restore would choose there.
  private func correctInheritedAges(in list: inout VolumeList, _ cluster: Cluster) async {
    guard let ancestor = cluster.setup.ancestors.last, cluster.setup.hasInheritedTarget else {
      return
    }
    let deadline = Deadline(after: .seconds(20))
    var all: [String: [StoredBackup]] = [:]
    for row in list.volumes where cluster.setup.savedRound(of: row.volume) <= ancestor.lastIndex {
      do {
        let backups = try await TimeLimit.require(deadline.remaining, of: "the target") {
          try await BackupSearch(agent: agent, cluster: cluster).backups(of: row.volume)
        }
        all[row.volume] = backups.filter { $0.belongs(to: cluster) }
      } catch {
        logger.notice("some backups may be newer than the list says: \(error)")
        break
      }
    }
    let optedOut = Set(list.volumes.filter(\.isOptedOut).map(\.volume))
    let chosen = BackupChoice.together(among: all, upTo: nil, optedOut: optedOut)
    for (place, row) in list.volumes.enumerated() where all[row.volume] != nil {
      list.volumes[place].backup = chosen[row.volume].map { .init($0, for: cluster, now: .now) }
    }
  }

  /// Returns the volumes as Kubernetes has them now.
  func current(in cluster: Cluster) async throws -> VolumeList {
    let client = agent.kubernetes
    var list = try await VolumeList(
      client.list(PersistentVolume.all), claims: ObjectList(client.list(PersistentVolumeClaim.all)),
      nodes: client.list(Node.all), cluster, at: .now)
    // The leader acts on these objects.
    if let objects = try agent.controlPlane("list volumes").observation?.lastKnownObjects {
      list.addAnnotations(from: objects, in: cluster, at: .now)
    }
    return list
  }

  /// Returns the members that can be asked for their directories.
  func members(of cluster: Cluster) -> [Member] {
    cluster.nodes.filter { $0.isActive && $0.hasVolumeJobs && !cluster.setup.isDown($0) }
  }

  /// Nodes that do not answer are missing, and their sizes are shown as unknown.
  func inventories(of members: [Member], volume: String?) async -> [String: VolumeInventory] {
    await withTaskGroup(of: (String, VolumeInventory?).self) { calls in
      for member in members {
        calls.addTask {
          do {
            return (member.name, try await VolumeCalls(agent).inventory(of: volume, on: member))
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
        let check = try await TransferPlanner(agent).check(claims, in: cluster)
        return try check.bestTarget(except: member.name).name
      } catch {
        logger.debug("no node is known to take the volumes of \(member.name): \(error)")
        return nil
      }
    }
    return (target ?? nil).map { "muster volume move \(claims.joined(separator: " ")) \($0)" }
  }
}

extension VolumeInventory {
  /// Returns the volume that a copy or a directory in the trash is of.
  static func volume(at path: String) -> String {
    String(path.split(separator: "/").last?.prefix { $0 != "." } ?? "")
  }
}

extension VolumeList.Row {
  fileprivate mutating func show(_ stored: [StoredBackup], in cluster: Cluster) {
    let own = stored.filter { $0.belongs(to: cluster) }
    let newest = BackupChoice.together(among: [claim: own], upTo: nil)[claim]
    backups = stored.map { .init($0, for: cluster, now: .now) }
    backup = newest.map { .init($0, for: cluster, now: .now) }
  }
}
