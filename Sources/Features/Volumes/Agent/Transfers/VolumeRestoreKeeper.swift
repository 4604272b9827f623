import Basics
import FeatureKit
import Kubernetes
import Logging
import Membership
import NodeKit
import Platform
import Projections
import Rules

/// Finishes a `muster restore` from a target: each volume comes back from its backup once a machine
/// with the name of its node has joined, and lacks it. That happens once, and replaces nothing.
struct VolumeRestoreKeeper: Keeper, FeatureOperation {
  /// The time for old workers to return by themselves. One of them may have a newer directory.
  private static let returnTime = Duration.seconds(45)
  private static let retryPause = Duration.seconds(120)

  let condition: ConditionID = "restored-volumes"
  let duty = "bring the volumes of the restored cluster back"
  let spacing = Duration.seconds(5)
  let longestPass = ProgramOptions.longest
  let agent: any NodeAccess
  private var start: Instant?
  /// Why the groups of claims did not come back, and when they are tried again.
  private var failures: [[String]: (reason: String, retry: Instant)] = [:]

  init(_ agent: any NodeAccess) { self.agent = agent }

  /// Restores the volumes whose machines are there.
  mutating func pass(_ pass: inout KeeperPass) async throws {
    guard let noted = try await LocalMachine.text(of: directory.restoredVolumes) else {
      return pass.skip()
    }
    let start = start ?? pass.clock.now
    self.start = start
    let cluster = try await agent.confirmed(to: "restore volumes").cluster
    let done = Set(noted.split(separator: "\n").map(String.init))
    let open = try await volumes(in: cluster).filter {
      !$0.isReleased && $0.spec.path != nil && !done.contains($0.fullName)
    }
    guard !open.isEmpty else { return try directory.remove(directory.restoredVolumes) }
    pass.again(after: spacing)
    guard open.contains(where: { $0.isLookedFor(in: cluster) }),
      pass.clock.now >= start + Self.returnTime || !Self.awaitsMembers(cluster)
    else { return }
    let nodes = Set(try await agent.kubernetes.list(Node.all).map(\.fullName))
    // The volumes of one pod have to come back together, and are found one after another.
    for group in try await TransferPlanner(agent).check(open.map(\.claim), in: cluster).groups
    where group.allSatisfy({
      $0.isLookedFor(in: cluster) && nodes.contains($0.node(in: cluster))
        && cluster.setup.volumes.transfers[$0.fullName] == nil
    }) {
      let lost = group.filter(\.isLost)
      let claims = lost.map(\.claim)
      do {
        if pass.clock.now >= failures[claims]?.retry ?? .zero {
          try await bringBack(lost, of: group, in: cluster)
          failures[claims] = nil
        }
      } catch {
        failures[claims] = (
          "\(error)", pass.clock.now + (error.exitStatus.mayPass ? spacing : Self.retryPause)
        )
      }
      if let failure = failures[claims] {
        pass.report(alert(about: claims, failure.reason))
      } else {
        try note(group)
      }
    }
  }

  private func note(_ done: [PersistentVolume]) throws {
    let lines = done.map { "\n" + $0.fullName }.joined()
    try directory.write(
      (try directory.read(directory.restoredVolumes) ?? []) + lines.utf8,
      to: directory.restoredVolumes)
  }

  private func alert(about claims: [String], _ reason: String) -> Alert {
    Alert(
      condition, of: claims[0],
      text: "the data of \(shortList(claims)) is not restored: \(VolumeEvent.recordable(reason))",
      fix: "remove that cause; muster tries again by itself")
  }

  private static func awaitsMembers(_ cluster: Cluster) -> Bool {
    guard let ancestor = cluster.setup.ancestors.last, !ancestor.goesOn else { return false }
    return cluster.departed.contains {
      $0.index == ancestor.lastIndex + 1 && Member.named($0.name, in: cluster) == nil
    }
  }

  private func volumes(in cluster: Cluster) async throws -> [PersistentVolume] {
    guard cluster.setup.hasHadAddOns else { return [] }
    do { return try await agent.kubernetes.list(PersistentVolume.allManaged) } catch {
      throw Failure("\(ChangeFailure(error))", .unreachable)
    }
  }

  private func bringBack(
    _ lost: [PersistentVolume], of group: [PersistentVolume], in cluster: Cluster
  ) async throws {
    guard !lost.isEmpty else { return }
    var change = VolumeChange(.move, claims: lost.map(\.claim))
    change.node = try await newerHome(of: lost, in: cluster)
    if change.node == nil {
      let search = BackupSearch(agent: agent, cluster: cluster)
      var saved: [PersistentVolume] = []
      for volume in lost
      where try await search.backups(of: volume.fullName).contains(where: {
        $0.belongs(to: cluster) && $0.damaged == nil
      }) { saved.append(volume) }
      // The others are lost, and status says so.
      guard !saved.isEmpty else { return }
      guard lost.count == group.count else {
        throw Failure(
          "its pod has another volume, which is newer than the backup. To take all back: muster "
            + "volume restore \(group.map(\.claim).joined(separator: " "))", .refused)
      }
      change = VolumeChange(.restore, claims: saved.map(\.claim))
      change.originals = saved.map(\.fullName)
    }
    change.reason = "the cluster was restored"
    var moving = TransferOperation(agent)
    moving.isUnattended = true
    try await moving.run(change, actor: settings.name) { line in
      if let text = line.progress ?? line.output { logger.notice("\(text)") }
    }
  }

  /// Returns the member to which some volumes have moved after the cluster's backup; nil if none
  /// has a directory of them.
  private func newerHome(of lost: [PersistentVolume], in cluster: Cluster) async throws -> String? {
    var holders: [String: [PersistentVolume]] = [:]
    for member in VolumeQueries(agent).members(of: cluster) {
      let inventory = try await VolumeCalls(agent).inventory(
        of: VolumeInventory.onlyNames, on: member)
      let found = lost.filter { inventory.names.contains($0.fullName) }
      if !found.isEmpty { holders[member.name] = found }
    }
    guard let (node, found) = holders.first else { return nil }
    let former = lost.flatMap {
      cluster.setup.volumes.placements[$0.fullName]?.value.formerNodes ?? []
    }
    if holders.count == 1, found.count == lost.count, !former.contains(node) { return node }
    throw Failure(
      "there is a directory of it on \(shortList(holders.keys.sorted())), which may "
        + "be newer than the backup",
      .refused)
  }
}
