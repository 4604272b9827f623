package import Basics
package import Membership
import Projections

/// The objects from which the restores after a death follow.
struct RestoreFacts {
  let cluster: Cluster
  let now: Timestamp
  let claims: ObjectList<PersistentVolumeClaim>
  let schedule: VolumeSchedule
  let placement: PodPlacement
  private let volumes: [PersistentVolume]
  private let nodes: [Node]
  private let pods: [Pod]
  private let statefulSets: [StatefulSet]

  /// Returns the namespaces of the claims that ask for a restore.
  static func namespaces(of claims: ObjectList<PersistentVolumeClaim>) -> [String] {
    let asking = claims.unsorted.filter { DurationAnnotation.restoreAfter.value(in: $0) != nil }
    return Set(asking.map(\.metadata.namespace)).sorted()
  }

  /// Returns nil if no claim asks for a restore, and while some objects are not known.
  init?(_ objects: CachedObjects, in cluster: Cluster, at now: Timestamp) {
    guard let claims = objects[PersistentVolumeClaim.all] else { return nil }
    let namespaces = Self.namespaces(of: claims)
    let lists = namespaces.compactMap { objects[ObjectQuery<Pod>(namespace: $0)] }
    let sets = namespaces.compactMap { objects[ObjectQuery<StatefulSet>(namespace: $0)] }
    guard !namespaces.isEmpty, lists.count == namespaces.count, sets.count == namespaces.count,
      let nodes = objects[Node.all], let volumes = objects[PersistentVolume.all]
    else { return nil }
    self.cluster = cluster
    self.now = now
    self.claims = claims
    self.volumes = Array(volumes)
    self.nodes = Array(nodes)
    pods = lists.flatMap { $0.filter { !$0.hasFinished && !$0.claims.isEmpty } }
    statefulSets = Array(sets.joined())
    placement = PodPlacement(nodes: nodes, claims: claims, volumes: volumes)
    schedule = VolumeSchedule(
      for: claims, BackupNotes(in: objects[BackupNotes.query]), cluster.setup)
  }

  func check(_ claims: [String]) throws(TransferCheck.Obstacle) -> TransferCheck {
    try TransferCheck(claims: claims, in: cluster, volumes: volumes, nodes: nodes, pods: pods)
  }

  /// Returns a StatefulSet with several replicas, of which one uses some claims.
  func replicatedSet(using claims: [String]) -> StatefulSet? {
    let users = pods.filter { $0.claims.contains(where: claims.contains) }
    return statefulSets.first { $0.spec.replicas ?? 1 > 1 && users.contains(where: $0.owns) }
  }

  /// Returns whether an operator has ended the last transfer of a volume, later than an index.
  func wasCancelled(_ volume: PersistentVolume, after index: UInt64) -> Bool {
    guard let placement = cluster.setup.volumes.placements[volume.fullName] else { return false }
    return placement.index > index && placement.value.problem.hasSuffix(VolumePlacement.cancelled)
  }

  func arrival(of own: [PersistentVolume]) -> VolumeArrival {
    VolumeArrival(of: own.map(\.fullName), among: own, claims, pods, earlier: 1)
  }

  /// One for each group of volumes in which a claim asks for it. The groups are those of backups.
  var restores: [AutomaticRestore] {
    let own = volumes.filter {
      $0.metadata.isManaged && claims[$0.claim]?.spec.volumeName == $0.fullName
    }
    let byNode = Dictionary(grouping: own) { $0.node(in: cluster) }
    return byNode.sorted { $0.key < $1.key }.flatMap { node, volumes -> [AutomaticRestore] in
      guard let member = Member.named(node, in: cluster) else { return [] }
      let byClaim = Dictionary(volumes.map { ($0.claim, $0) }) { first, _ in first }
      let groups = BackupJob.groups(
        of: volumes.compactMap { claims[$0.claim] }, pods, cluster.setup)
      return groups.filter { $0.contains { DurationAnnotation.restoreAfter.value(in: $0) != nil } }
        .map { AutomaticRestore(of: $0.compactMap { byClaim[$0.fullName] }, on: member, self) }
    }
  }
}

extension CachedObjects {
  /// Returns the restores that claims ask for; none while some objects are not known.
  /// `AnnotationCheck` has those objects watched.
  package func automaticRestores(in cluster: Cluster, at now: Timestamp) -> [AutomaticRestore] {
    RestoreFacts(self, in: cluster, at: now)?.restores ?? []
  }
}
