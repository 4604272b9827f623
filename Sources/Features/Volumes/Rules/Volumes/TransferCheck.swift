import Basics
package import Membership

/// Says before a move or a restore whether the pods of its volumes could run afterwards.
package struct TransferCheck: Sendable {
  /// Why nothing is done, with the next step.
  package struct Obstacle: Error, Equatable, CustomStringConvertible {
    package let description: String

    /// The first sentence, without the next step.
    var reason: String {
      String(description[..<(description.firstRange(of: ". ")?.lowerBound ?? description.endIndex)])
    }
  }

  package let cluster: Cluster
  /// The volumes that are to go to one node together.
  package let volumes: [PersistentVolume]
  private let nodes: [Node]
  private let all: [PersistentVolume]
  /// The pods that use one of the volumes, or wait for it.
  let pods: [Pod]

  /// - Parameters:
  ///   - claims: full names.
  ///   - all: all volumes, also those of other classes.
  package init(
    claims: [String], in cluster: Cluster, volumes all: [PersistentVolume], nodes: [Node],
    pods: [Pod]
  ) throws(Obstacle) {
    self.cluster = cluster
    self.nodes = nodes
    self.all = all.filter { !$0.isReleased }
    self.pods = pods.filter { !$0.hasFinished && $0.claims.contains(where: claims.contains) }
    volumes = try Set(claims).sorted().map { claim throws(Obstacle) in
      let own = all.first { $0.claim == claim && $0.metadata.isManaged && !$0.isReleased }
      guard let own, own.spec.path != nil else {
        throw Obstacle(
          description: "no PVC \(quoted(claim)) has a volume of muster's. See: muster volume list"
        )
      }
      return own
    }
  }

  /// The full names of the pods that a transfer ends.
  package var endingPods: [String] { ending(on: nil).map(\.fullName) }

  /// The ending pods whose Job takes their deletion for a failure.
  package var endingPodsOfJobs: [String] {
    ending(on: nil).filter { $0.metadata.isOwned(by: "Job") }.map(\.fullName)
  }

  /// The ending pods whose `emptyDir` still has its files, and loses them.
  package var endingPodsWithEmptyDir: [String] {
    ending(on: nil).filter {
      $0.hasEmptyDir && !$0.metadata.isEnding && !Member.isGone($0.spec.nodeName, in: cluster)
    }.map(\.fullName)
  }

  /// How many of the ending pods get a successor for certain. That of a Job may have been the last.
  package var returningPodCount: Int {
    ending(on: nil).count { $0.hasController && !$0.metadata.isOwned(by: "Job") }
  }

  /// Throws if one of its claims is deleted. Only a pod keeps such a claim, and a transfer would
  /// end that pod.
  package func requireLasting(_ claims: [PersistentVolumeClaim]) throws(Obstacle) {
    let own = volumes.map(\.claim)
    guard let deleted = claims.first(where: { $0.metadata.isEnding && own.contains($0.fullName) })
    else { return }
    throw Obstacle(
      description: "\(deleted.fullName) was deleted, and would go with its pods; "
        + deleted.adviceToKeep(in: cluster))
  }

  /// Throws if a pod that follows its volumes to another node has further data in a `hostPath`. It
  /// would start there with an empty directory.
  package func requireNoDataLeft(whenGoingTo node: String) throws(Obstacle) {
    // Nothing can be copied from a node that is no member any more.
    let homes = volumes.map { $0.node(in: cluster) }.filter {
      $0 != node && Member.named($0, in: cluster) != nil
    }
    let manual = all.filter { $0.spec.hostPath?.mayHaveData == true }.map(\.claim)
    let pod = pods.first { $0.writesToMachine || $0.claims.contains(where: manual.contains) }
    guard let pod, let home = homes.min() else { return }
    throw Obstacle(
      description: "the pod \(pod.fullName) also has data in a hostPath of \(home). Copy that to "
        + "\(node) first, and then add --force")
  }

  /// The volumes that share pods, in groups.
  package var groups: [[PersistentVolume]] { pods.groups(of: volumes, by: \.claim) }

  /// - Parameter node: where the volumes go; nil for where their pods are.
  private func ending(on node: String?) -> [Pod] {
    pods.filter { pod in
      let lacksAll = volumes.allSatisfy { $0.isLost || !pod.claims.contains($0.claim) }
      return !pod.spec.nodeName.isEmpty
        && !(lacksAll && pod.onlyWaits(on: node ?? pod.spec.nodeName))
    }
  }

  /// Returns whether the node of a volume has it and is up, as far as the cluster knows.
  package func isInReach(_ volume: PersistentVolume) -> Bool {
    let home = Member.named(volume.node(in: cluster), in: cluster)
    return !volume.isLost && home.map { !cluster.setup.isDown($0) } == true
  }

  /// Throws unless a volume may be given up where it is, since nothing writes there.
  package func requireAbandoned(_ volume: PersistentVolume) throws(Obstacle) {
    let name = volume.node(in: cluster)
    guard let home = Member.named(name, in: cluster), !Member.isGone(name, in: cluster) else {
      return
    }
    if cluster.setup.isDown(home) {
      throw Obstacle(
        description: "\(name) is down, but may still run the pods of \(volume.claim). Bring it "
          + "back, or once it is off for certain: muster fence \(name)")
    }
    guard !volume.isLost else { return }
    throw Obstacle(
      description: "\(name) has \(volume.claim) and is up, so restore it there: muster volume "
        + "restore \(volume.claim)")
  }

  /// Returns the node with a name if the volumes and their pods can go there.
  /// - Parameter isForced: whether only the node counts, and not the pods.
  package func target(named name: String, isForced: Bool) throws(Obstacle) -> Member {
    guard let member = cluster.node(matching: name), member.isActive, member.runs(.kubelet),
      let node = nodes.first(where: { $0.fullName == member.name })
    else {
      throw Obstacle(description: "no node \(quoted(name)) runs pods. See: muster nodes")
    }
    guard member.hasVolumeJobs else {
      throw Obstacle(
        description: "muster does not run on \(member.name). See: muster nodes -o wide")
    }
    guard !cluster.setup.isDown(member) else {
      throw Obstacle(description: "\(member.name) is down. Choose another node: muster nodes")
    }
    if !isForced, let harm = harm(on: node) {
      throw Obstacle(description: "\(harm). To go on all the same, add --force")
    }
    return member
  }

  /// Returns the node with the fewest volumes among those that can take these.
  package func bestTarget(except excluded: String? = nil, isForced: Bool = false) throws(Obstacle)
    -> Member
  {
    var first: Obstacle?
    for name in candidates(except: excluded) {
      do { return try target(named: name, isForced: isForced) } catch { first = first ?? error }
    }
    throw first ?? Obstacle(description: "no other node runs pods. Add one: muster add-node")
  }

  /// Returns the node for a restore whose command names none. Only a pod says where its volume is
  /// of use. Without one, that is the former node or the only one, if it takes any pod.
  package func target(formerlyOn former: String?, isForced: Bool) throws(Obstacle) -> Member {
    let used = Set(pods.flatMap(\.claims))
    guard let unused = volumes.first(where: { !used.contains($0.claim) }) else {
      return try bestTarget(isForced: isForced)
    }
    let present = candidates(except: nil).filter {
      Member.named($0, in: cluster).map(cluster.setup.isDown) == false
    }
    let name = present.count == 1 ? present[0] : present.first { $0 == former }
    guard let name, let node = nodes.first(where: { $0.fullName == name }), Pod().accepts(node)
    else {
      throw Obstacle(
        description: "no pod uses \(unused.claim) now, so muster does not know where it is needed. "
          + "Add --node NODE, with a node on which its pods can run: muster nodes")
    }
    return try target(named: name, isForced: isForced)
  }

  /// Returns all nodes that can take these volumes, in the order of `bestTarget`.
  func targets(except excluded: String) -> [Member] {
    candidates(except: excluded).compactMap { try? target(named: $0, isForced: false) }
  }

  /// Returns whether all other nodes take new pods, so that only the pods can be an obstacle.
  func areOthersOpen(than excluded: String) -> Bool {
    candidates(except: excluded).allSatisfy { name in
      nodes.contains { $0.fullName == name && $0.isReady && !$0.spec.unschedulable }
        && Member.named(name, in: cluster).map(cluster.setup.isDown) == false
    }
  }

  private func candidates(except excluded: String?) -> [String] {
    let counts = Dictionary(grouping: all) { $0.node(in: cluster) }.mapValues(\.count)
    func rank(_ member: Member) -> (Int, Int) {
      (member.maintenance == nil ? 0 : 1, counts[member.name] ?? 0)
    }
    return cluster.nodes.filter { $0.isActive && $0.runs(.kubelet) && $0.name != excluded }
      .sorted { rank($0) < rank($1) }.map(\.name)
  }

  private func harm(on node: Node) -> String? {
    let name = node.fullName
    if let bare = ending(on: name).first(where: { !$0.hasController }) {
      return "nothing would make the pod \(bare.fullName) anew, since it has no controller"
    }
    // Pods that stay on their node are no worse off there than before.
    guard volumes.contains(where: { $0.node(in: cluster) != name }) else { return nil }
    guard node.isReady, !node.spec.unschedulable else { return "\(name) takes no new pods" }
    for pod in pods {
      guard pod.accepts(node) else {
        return
          "the pod \(pod.fullName) cannot run on \(name), by its selector, affinity or tolerations"
      }
      let left = all.first { other in
        pod.claims.contains(other.claim) && !volumes.contains(other) && !other.isAvailable(on: node)
          && (!other.metadata.isManaged || isInReach(other))
      }
      guard let left else { continue }
      return "the pod \(pod.fullName) also needs \(left.claim), which is not on \(name)"
        + (left.metadata.isManaged ? ": name that PVC, too" : "")
    }
    return nil
  }
}
