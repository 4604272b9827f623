import Basics
import FeatureKit
import Kubernetes
import Membership
import NodeKit
import Platform
import Projections
import Rules

/// Finds out what a move or a restore would do, from Kubernetes, the nodes and the target. It
/// changes nothing.
struct TransferPlanner: FeatureOperation {
  /// A transfer that can begin.
  struct PlannedTransfer {
    var transfer: VolumeTransfer
    /// What its data takes; nil if that is not known.
    var size: Int64?
    var inodes: Int64?
    /// What a restore takes.
    var backup: StoredBackup?
    /// The newer backups that it passes over, since they lack data.
    var damaged: [StoredBackup] = []
    /// Whether it puts a directory into the trash of the node that gets it.
    var replacesFolder = false
    /// What it does, for the operator.
    var sentence: String
    /// For a new claim: what it was like, and whether it has the name of the saved one.
    var shape: ClaimShape?
    var isOriginal = false
  }

  let agent: any NodeAccess

  /// The volumes that `NewClaims` plans to create.
  private let newVolumes: [PersistentVolume]

  init(_ agent: any NodeAccess, adding newVolumes: [PersistentVolume] = []) {
    self.agent = agent
    self.newVolumes = newVolumes
  }

  private var calls: VolumeCalls { VolumeCalls(agent) }

  func plans(for change: VolumeChange, _ check: TransferCheck) async throws -> [PlannedTransfer] {
    try requireResting(check)
    try check.requireLasting(try await agent.kubernetes.list(PersistentVolumeClaim.all))
    var plans =
      change.action == .move
      ? try await planMove(change, check) : try await planRestore(change, check)
    for (id, own) in Dictionary(grouping: plans, by: \.transfer.to) {
      guard let target = check.cluster.node(id) else { continue }
      let inventory = try await requireRoom(for: own, on: target, isForced: change.isForced)
      let keepsTrash =
        inventory.roomBesideTrash.map { Self.lack(for: own, in: $0) == nil } ?? true
      for (place, plan) in plans.enumerated() where plan.transfer.to == id {
        plans[place].transfer.keepsReserve = !change.isForced
        if plan.replacesFolder {
          plans[place].sentence +=
            keepsTrash
            ? "\nthe present directory goes to the trash"
            : "\nwarning: the present directory may be deleted for good early, since the disk of "
              + "\(target.name) would be too full to keep it. Make room there first"
        }
        if plan.transfer.isRestore, inventory.links.contains(plan.transfer.volume) {
          plans[place].sentence +=
            "\nwarning: its directory is a link, and only that link goes to the trash. The "
            + "restored data will be on the disk of \(inventory.folder)"
        }
        guard plan.transfer.path.isEmpty else { continue }
        plans[place].transfer.path = "\(inventory.folder)/\(plan.transfer.volume)"
        plans[place].transfer.from = target.name
      }
    }
    let leaving = plans.map(\.transfer).filter { $0.from != check.cluster.name(of: $0.to) }
    if !leaving.isEmpty, !change.isForced {
      try await requireFreePods(of: leaving.map(\.claim), in: check.cluster)
    }
    let group = TransferGroup(id: Random.number(), size: plans.count)
    for place in plans.indices { plans[place].transfer.group = group }
    return plans
  }

  private func requireFreePods(of claims: [String], in cluster: Cluster) async throws {
    for name in try await check(claims, in: cluster).endingPods {
      let parts = name.split(separator: "/").map(String.init)
      let pod = try await agent.kubernetes.get(PodOrigin.self, named: parts[1], in: parts[0])
      guard pod?.namesItsNode == true else { continue }
      throw Failure(
        "the pod \(name) cannot follow its volume, since its template has a nodeName. Take that "
          + "out; to go on all the same, add --force", .refused)
    }
  }

  /// Reads what Kubernetes has of some claims.
  func check(_ claims: [String], in cluster: Cluster) async throws -> TransferCheck {
    let kubernetes = agent.kubernetes
    let volumes = try await kubernetes.list(PersistentVolume.all) + newVolumes
    var pods: [Pod] = []
    let namespaces = volumes.filter { claims.contains($0.claim) }.map(\.spec.claimRef.namespace)
    for namespace in Set(namespaces) {
      pods += try await kubernetes.list(ObjectQuery<Pod>(namespace: namespace))
    }
    return try TransferCheck(
      claims: claims, in: cluster, volumes: volumes, nodes: try await kubernetes.list(Node.all),
      pods: pods)
  }

  private func requireResting(_ check: TransferCheck) throws {
    let transfers = check.cluster.setup.volumes.transfers
    guard let busy = check.volumes.first(where: { transfers[$0.fullName] != nil }) else { return }
    throw Failure(
      "\(busy.claim) is being moved or restored. Wait for that, or end it: muster volume move "
        + "--cancel \(busy.claim)", .refused)
  }

  private func transfer(
    of volume: PersistentVolume, to target: Member, _ origin: VolumeTransfer.Origin,
    in cluster: Cluster
  ) -> VolumeTransfer {
    var transfer = VolumeTransfer(
      volume: volume.fullName, claim: volume.claim, from: volume.node(in: cluster), to: target.id,
      origin: origin)
    transfer.path = volume.spec.path ?? ""
    transfer.reclaimPolicy = volume.spec.persistentVolumeReclaimPolicy
    return transfer
  }

  /// - Returns: what that node has.
  private func requireRoom(for plans: [PlannedTransfer], on target: Member, isForced: Bool)
    async throws
    -> VolumeInventory
  {
    let inventory = try await calls.inventory(of: VolumeInventory.onlyRoom, on: target)
    if let odd = plans.first(where: {
      !$0.transfer.path.isEmpty && $0.transfer.path != "\(inventory.folder)/\($0.transfer.volume)"
    }) {
      throw Failure(
        "\(target.name) has its volumes in \(inventory.folder), and the path \(odd.transfer.path) "
          + "cannot change. Choose a node with the same data directory", .refused)
    }
    let room = DiskAmount(bytes: inventory.room ?? .max, inodes: inventory.roomInInodes ?? .max)
    guard let (needed, free) = Self.lack(for: plans, in: room), !isForced else { return inventory }
    throw Failure(
      "the data takes \(needed), and \(target.name) has room for \(free) in \(inventory.folder), "
        + "beyond the reserve that keeps pods from being evicted. Make room there; to go on all "
        + "the same, add --force",
      .refused)
  }

  /// Returns the words for what some transfers need, and for a room that is less; nil if they fit.
  private static func lack(for plans: [PlannedTransfer], in room: DiskAmount)
    -> (needed: String, free: String)?
  {
    let size = plans.compactMap(\.size).reduce(0, &+)
    if size > room.bytes {
      return (VolumeList.text(ofSize: size), VolumeList.text(ofSize: room.bytes))
    }
    let inodes = plans.compactMap(\.inodes).reduce(0, &+)
    return inodes > room.inodes ? ("\(inodes) inodes", "\(room.inodes)") : nil
  }

  // MARK: A move

  private func planMove(_ change: VolumeChange, _ check: TransferCheck) async throws
    -> [PlannedTransfer]
  {
    let cluster = check.cluster
    let name = cluster.node(matching: change.node ?? "")?.name
    let leaving = check.volumes.filter { $0.node(in: cluster) != name || $0.isLost }
    guard !leaving.isEmpty else { return [] }
    let target = try check.target(named: change.node ?? "", isForced: change.isForced)
    var plans: [PlannedTransfer] = []
    for volume in leaving {
      let from = volume.node(in: cluster)
      guard change.usesFolder != true, check.isInReach(volume),
        let source = Member.named(from, in: cluster)
      else {
        plans.append(try await planAdoption(of: volume, by: target, check))
        continue
      }
      guard source.hasVolumeJobs else {
        throw Failure("muster does not run on \(from). See: muster nodes -o wide", .refused)
      }
      let inventory = try await calls.inventory(of: volume.fullName, on: source)
      let size = inventory.sizes[volume.fullName]
      plans.append(
        PlannedTransfer(
          transfer: transfer(of: volume, to: target, .node(source.id), in: cluster), size: size,
          inodes: inventory.inodes?[volume.fullName],
          sentence: "\(volume.claim) (\(VolumeList.text(ofSize: size))) moves from \(from) to "
            + target.name))
    }
    return plans
  }

  /// Another node than its own may have the directory of a volume, as after the restore of a
  /// cluster.
  private func planAdoption(of volume: PersistentVolume, by target: Member, _ check: TransferCheck)
    async throws -> PlannedTransfer
  {
    if !check.isInReach(volume) { try check.requireAbandoned(volume) }
    let from = volume.node(in: check.cluster)
    let inventory = try await calls.inventory(of: volume.fullName, on: target)
    guard inventory.sizes[volume.fullName] != nil else {
      if check.isInReach(volume) {
        throw Failure(
          "\(target.name) has no directory of \(volume.claim). See: muster volume list", .refused)
      }
      throw Failure(
        "\(from) cannot send \(volume.claim): it is gone, or has lost the directory. To go back "
          + "to a backup: muster volume restore \(volume.claim) --node \(target.name)", .refused)
    }
    return PlannedTransfer(
      transfer: transfer(of: volume, to: target, .alreadyThere, in: check.cluster),
      sentence: "\(volume.claim) gets the directory that \(target.name) has of it")
  }

  // MARK: A restore

  private func planRestore(_ change: VolumeChange, _ check: TransferCheck) async throws
    -> [PlannedTransfer]
  {
    let cluster = check.cluster
    let existing = try await agent.kubernetes.list(PersistentVolume.allManaged)
    let claims = try await agent.kubernetes.list(PersistentVolumeClaim.all)
    let choice = try await RestoreChoice(
      for: change, among: existing,
      optedOut: Set(claims.filter(\.isOptedOut).compactMap(\.spec.volumeName)),
      BackupSearch(agent: agent, cluster: cluster))
    try choice.requireOneHistory(among: claims)
    try choice.requireSound(among: claims)
    let targets = try await targets(for: change, check) { volume in
      guard newVolumes.contains(volume) else { return volume.node(in: cluster) }
      // Its pod may not exist now, but will need these volumes too.
      let backup = try choice.backup(for: volume.claim)
      let others = backup.companions + backup.bystanders
      return existing.first { others.contains($0.fullName) }?.node(in: cluster)
    } formerNode: { volume in
      let saved = try choice.backup(for: volume.claim).volume
      return cluster.setup.volumes.placements[saved]?.value.node
        ?? existing.first { $0.fullName == saved }?.node ?? choice.shape(for: volume.claim)?.node
    }
    let backups = try targets.map { try choice.backup(for: $0.0.claim) }
    // A claim that has its directory needs no other one, and neither does a trial.
    let needy = zip(targets.map(\.0), backups).filter {
      !check.isInReach($0) && $0.claim == $1.claim
    }
    let survivors =
      needy.isEmpty ? nil : await SurvivingDirectories(among: existing, in: cluster, agent)
    return zip(targets, backups).map { way, backup in
      let (volume, target) = way
      var plan = plan(for: volume, on: target, from: backup, check)
      plan.damaged = choice.damaged(for: volume.claim)
      var lines = choice.remarks(for: volume.claim)
      if let survivors, needy.contains(where: { $0.0 == volume }) {
        lines += survivors.remarks(beside: backup)
      }
      if newVolumes.contains(volume) {
        let earlier = existing.first { $0.fullName == backup.volume }
        plan.shape = choice.shape(for: volume.claim) ?? earlier.map { ClaimShape(of: nil, $0) }
        plan.isOriginal = backup.claim == volume.claim
      }
      plan.sentence = ([plan.sentence] + lines).map { escapedForDisplay($0) }.joined(
        separator: "\n")
      return plan
    }
  }

  private func plan(
    for volume: PersistentVolume, on target: Member, from backup: StoredBackup,
    _ check: TransferCheck
  ) -> PlannedTransfer {
    let cluster = check.cluster
    var transfer = transfer(of: volume, to: target, .backup(snapshot: backup.id), in: cluster)
    let moment = "\(backup.time.rfc3339)\(backup.kind.mark) on \(target.name)"
    var sentence = "\(volume.claim) goes back to \(moment)"
    var age = ", without the writes of the last "
    let span = VolumeList.Backup(backup, for: cluster, now: .now).span
    if backup.volume == volume.fullName {
      age += span
    } else {
      transfer.original = backup.volume
      sentence =
        "\(volume.claim) gets the data that \(backup.claim) (\(backup.volume)) had at \(moment)"
      age = ", which is \(span) old"
    }
    if backup.correctedTime == nil { sentence += age }
    if let size = backup.size { sentence += "; that backup has \(VolumeList.text(ofSize: size))" }
    return PlannedTransfer(
      transfer: transfer, size: backup.size, inodes: backup.inodes, backup: backup,
      replacesFolder: check.isInReach(volume), sentence: sentence)
  }

  /// Without `--node`, a volume stays on its node if that is up. The others go to one node.
  /// - Parameter formerNode: returns where the volume was whose backup another one gets.
  private func targets(
    for change: VolumeChange, _ check: TransferCheck, node: (PersistentVolume) throws -> String?,
    formerNode: (PersistentVolume) throws -> String?
  ) async throws -> [(PersistentVolume, Member)] {
    let cluster = check.cluster
    let groups = try Dictionary(grouping: check.volumes) { volume in
      let home = Member.named(try node(volume), in: cluster)
      return change.node ?? home.flatMap { cluster.setup.isDown($0) ? nil : $0.name }
    }
    var targets: [(PersistentVolume, Member)] = []
    for (name, volumes) in groups {
      let own = groups.count == 1 ? check : try await self.check(volumes.map(\.claim), in: cluster)
      let chosen = name.flatMap { cluster.node(matching: $0) }?.name
      for volume in volumes where volume.node(in: cluster) != chosen {
        try own.requireAbandoned(volume)
      }
      if let name {
        let target = try own.target(named: name, isForced: change.isForced)
        targets += volumes.map { ($0, target) }
        continue
      }
      // The claims of one pod were on one node.
      let byFormerNode = try Dictionary(grouping: volumes, by: formerNode)
      for (former, volumes) in byFormerNode {
        let part =
          byFormerNode.count == 1 ? own : try await self.check(volumes.map(\.claim), in: cluster)
        let target = try part.target(formerlyOn: former, isForced: change.isForced)
        targets += volumes.map { ($0, target) }
      }
    }
    return targets.sorted { $0.0.claim < $1.0.claim }
  }
}
