// A group of transfers has these steps. The log has its stage, so a new leader goes on with it.
//
// 1. A volume that is bound to a host name gets a new object, which is bound to its label.
// 2. `copying`: the new node fetches the data into a directory beside its volumes. The pods run.
// 3. `stopping`: `VolumeController` takes the labels away, so that no new pod gets a node. The pods
//    are deleted, and the new node fetches what has changed, and makes all of it durable.
// 4. `installing`: the directories are put in place. A failure before this leaves all volumes as
//    they were. From here on, the group waits for its nodes.
// 5. `arrived`: `volume.placed` ends each transfer, and its label goes to the node that it names.
// 6. The old directories go to the trash.
//
// An automatic restore gives up later writes, so it arrives only once a pod has started on its
// data. After 4, a step from `installing` to `installing` offers that data: the labels go to the
// new node. A second such step withdraws the offer, as when the old machine returns. Then the
// labels and the pods go as in 3, and the group fails unless one of those pods has started
// meanwhile.

import Basics
import Membership
import Projections

/// Carries out the moves and restores of volumes that the log has.
struct TransferController: Controller {
  private typealias Transfer = KubernetesSetup.Indexed<VolumeTransfer>

  /// What this leader has seen of a transfer.
  private struct Progress {
    /// The object that is being replaced.
    var replaced: PersistentVolume?
    /// The UIDs of the pods that had a node when the label was gone, by the index of that step.
    var users: [UInt64: Set<String>] = [:]
    var firstSeen: Instant?
    var offerSeen: Instant?
  }

  /// The time for a command to append all transfers of a group, and for the cache to show a new
  /// claim.
  private static let gatheringLimit = Duration.seconds(20)
  /// A pod keeps the scheduler's verdict from before its volume arrived for some seconds, and other
  /// pods may have to end for it.
  private static let schedulingLimit = Duration.seconds(60)
  /// The index of the last withdrawal of an offer on a Node.
  private static let withdrawalAnnotation = "muster/withdrawal"

  let name = "volume-transfers"
  /// By the index of the transfer.
  private var progress: [UInt64: Progress] = [:]

  mutating func plan(_ pass: inout ControllerPass) {
    let state = pass.cluster.setup.volumes
    let transfers = state.transfers.values.sorted { $0.index < $1.index }
    progress = progress.filter { index, _ in transfers.contains { $0.index == index } }
    guard !transfers.isEmpty || !state.placements.isEmpty,
      let volumes = pass.list(PersistentVolume.allManaged)
    else { return }
    let groups = Dictionary(grouping: transfers, by: \.value.group)
    for transfer in transfers {
      warn(of: transfer.value, &pass)
      if let members = groups[transfer.value.group], transfer == members.last {
        advance(transfer.value.group, members, volumes, &pass)
      }
    }
    guard pass.situation.isLeading else { return }
    for (name, placement) in state.placements.sorted(by: { $0.key < $1.key })
    where volumes[name] != nil && state.transfers[name] == nil {
      retireOldDirectories(after: placement, &pass)
    }
  }

  private func warn(of transfer: VolumeTransfer, _ pass: inout ControllerPass) {
    let target = pass.cluster.name(of: transfer.to)
    let isDown = pass.cluster.node(transfer.to).map(pass.cluster.setup.isDown) == true
    if pass.cluster.setup.volumes.offer(of: transfer.group.id) != nil {
      return pass.alerts.append(
        Alert(
          "volume-transfer", of: transfer.claim,
          text: "\(transfer.claim) is restored on \(target), but no pod has started there yet",
          fix: isDown
            ? "bring \(target) back, or once it is off for certain: muster fence \(target)"
            : "if that lasts, see why: \(pass.kubectl) describe pods -n \(transfer.namespace)"))
    }
    let way = transfer.isRestore ? "restored on \(target)" : "moved to \(target)"
    pass.alerts.append(
      Alert(
        "volume-transfer", of: transfer.claim,
        text: pass.cluster.setup.volumes.stopsPods(of: transfer.volume)
          ? "the pods of \(transfer.claim) wait while it is \(way)"
          : "\(transfer.claim) gets no backups while it is \(way)",
        fix: isDown
          ? "bring \(target) back. If it is gone for good: muster volume move "
            + "--cancel --force \(transfer.claim)"
          : "wait for that"))
  }

  // MARK: A group

  private mutating func advance(
    _ group: TransferGroup, _ members: [Transfer], _ volumes: ObjectList<PersistentVolume>,
    _ pass: inout ControllerPass
  ) {
    guard let claims = pass.list(PersistentVolumeClaim.all), let nodes = pass.list(Node.all),
      let last = members.last,
      let groupProgress = TransferGroupProgress(group, members, in: pass.cluster)
    else { return }
    let firstSeen = progress[last.index]?.firstSeen ?? pass.now
    progress[last.index, default: Progress()].firstSeen = firstSeen
    let bound = members.compactMap { transfer -> (Transfer, PersistentVolumeClaim)? in
      claims[transfer.value.claim].flatMap {
        $0.spec.volumeName == transfer.value.volume ? (transfer, $0) : nil
      }
    }
    let unfit = bound.filter { volumes[$0.0.value.volume]?.followsLabel != true }
    for (transfer, claim) in unfit {
      replace(volumes[transfer.value.volume], of: claim, for: transfer, &pass)
    }
    guard unfit.isEmpty else { return }
    if [.arrived, .failed].contains(groupProgress.stage) {
      for transfer in members { end(transfer, because: groupProgress.problem, &pass) }
      return
    }
    func arePodsGone(_ pass: inout ControllerPass) -> Bool {
      let labels = members.map { PersistentVolume.labelPrefix + $0.value.volume }
      guard !nodes.contains(where: { labels.contains(where: $0.metadata.labels.keys.contains) })
      else { return false }
      let areFree = bound.map {
        endPods(of: $1, volumes[$0.value.volume], for: $0, after: groupProgress.index, &pass)
      }
      return !areFree.contains(false)
    }
    if let offer = groupProgress.offer {
      let started = members.map { hasStartedPod(on: $0.value, &pass) }
      if started.contains(true) { return groupProgress.step(to: .arrived, &pass) }
      guard !started.contains(nil) else { return }
      guard offer.problem.isEmpty else {
        let target = nodes[pass.cluster.name(of: last.value.to)]
        if isSealed(target, against: groupProgress.index, &pass), arePodsGone(&pass) {
          groupProgress.step(to: .failed, &pass)
        }
        return
      }
    }
    if let obstacle = groupProgress.obstacle(in: pass.cluster) {
      return groupProgress.fail(obstacle, &pass)
    }
    let isInstalling = groupProgress.stage == .installing && groupProgress.offer == nil
    // Such a claim would go with its pods, and its application would get an empty one.
    if !isInstalling, let deleted = bound.first(where: \.1.metadata.isEnding) {
      return groupProgress.fail("\(deleted.1.fullName) was deleted", &pass)
    }
    let consent = DurationAnnotation.restoreAfter
    if last.value.outage != nil,
      let claim = bound.map(\.1).first(where: { consent.value(in: $0) == nil })
    {
      return groupProgress.fail("\(claim.fullName) has lost \(consent.key)", &pass)
    }
    if bound.count < group.size, !isInstalling {
      guard pass.hasPassed(firstSeen + Self.gatheringLimit) else { return }
      let isWhole = members.count == group.size
      return groupProgress.fail(
        isWhole ? "a PVC was deleted" : "its command did not get to name all PVCs", &pass)
    }
    if groupProgress.offer != nil { return heedScheduler(last, groupProgress, &pass) }
    if groupProgress.stage == .stopping, !arePodsGone(&pass) { return }
    if pass.situation.isLeading { groupProgress.runStage(&pass) }
  }

  /// Notes a withdrawal on its Node, and returns whether that is done. The label of the offer may
  /// still be on its way, and Kubernetes refuses it only if the Node has changed since.
  private func isSealed(_ node: Node?, against withdrawal: UInt64, _ pass: inout ControllerPass)
    -> Bool
  {
    guard let node else { return true }
    let noted = node.metadata.annotations[Self.withdrawalAnnotation].flatMap { UInt64($0) } ?? 0
    guard noted < withdrawal else { return true }
    pass.update(node, to: "note on the Node \(node.fullName) that a restore is withdrawn") {
      $0.metadata.annotations[Self.withdrawalAnnotation] = String(withdrawal)
    }
    return false
  }

  /// Withdraws an offer that the scheduler refuses, unless its node is the last to get a try.
  private mutating func heedScheduler(
    _ transfer: Transfer, _ group: TransferGroupProgress, _ pass: inout ControllerPass
  ) {
    let offerSeen = progress[transfer.index]?.offerSeen ?? pass.now
    progress[transfer.index]?.offerSeen = offerSeen
    guard pass.hasPassed(offerSeen + Self.schedulingLimit) else { return }
    let restores = pass.situation.objects.automaticRestores(
      in: pass.cluster, at: pass.situation.wallTime)
    guard let restore = restores.first(where: { $0.claims.contains(transfer.value.claim) }),
      case .refused(let pod, let reason) = restore.arrival
    else { return }
    let node = pass.cluster.name(of: transfer.value.to)
    let refusal = VolumeEvent.recordable("the scheduler does not place \(pod) there (\(reason))")
    guard restore.targets(after: node).isEmpty else { return group.fail(refusal, &pass) }
    let claims = restore.claims.joined(separator: " ")
    pass.alerts.append(
      Alert(
        "volume-node", of: pod,
        text: "muster has restored \(shortList(restore.claims)) on \(node), but \(refusal)",
        fix: "remove that cause, bring \(restore.member.name) back, or choose another node: muster "
          + "volume move --cancel \(claims) && muster volume restore \(claims) --node NODE"))
  }

  // MARK: One transfer

  /// Returns whether a pod has run on the restored data; nil while the pods are not known.
  private func hasStartedPod(on transfer: VolumeTransfer, _ pass: inout ControllerPass) -> Bool? {
    guard let pods = pass.list(ObjectQuery<Pod>(namespace: transfer.namespace)) else { return nil }
    let target = pass.cluster.name(of: transfer.to)
    return pods.contains { $0.hasRun(with: transfer.claim, on: target) }
  }

  private func end(_ transfer: Transfer, because problem: String?, _ pass: inout ControllerPass) {
    let event = pass.cluster.setup.volumes.end(of: transfer, in: pass.cluster, problem: problem)
    pass.change("record where \(transfer.value.claim) is", .record(.volume(event)))
  }

  /// Puts an object that follows the label in the place of one that does not. The claim is Lost for
  /// a moment, which running pods do not notice.
  private mutating func replace(
    _ old: PersistentVolume?, of claim: PersistentVolumeClaim, for transfer: Transfer,
    _ pass: inout ControllerPass
  ) {
    let name = transfer.value.volume
    if let old {
      progress[transfer.index, default: Progress()].replaced = old
      if old.metadata.isEnding {
        pass.update(old, to: "release the old object of the volume \(name)") {
          $0.metadata.finalizers = []
        }
      } else {
        pass.change("delete the old object of the volume \(name)", .write(.delete, old))
      }
      return
    }
    var new = PersistentVolume.made(for: claim, named: name, on: transfer.value.from)
    // A new claim has no directory yet.
    if transfer.value.original != nil {
      new.metadata.annotations[PersistentVolume.lostAnnotation] = "true"
    }
    if let replaced = progress[transfer.index]?.replaced {
      new.spec = replaced.spec
      new.metadata.labels = replaced.metadata.labels
      new.metadata.annotations = replaced.metadata.annotations
    }
    new.spec.persistentVolumeReclaimPolicy = transfer.value.reclaimPolicy
    new.followLabel(at: transfer.value.path)
    pass.change("create the new object of the volume \(name)", .write(.create, new))
  }

  /// Deletes the pods of a claim that have a node.
  /// - Returns: whether those are gone that may have mounted the volume. A pod that names its node
  ///   itself comes back at once, but cannot mount it without the label.
  private mutating func endPods(
    of claim: PersistentVolumeClaim, _ volume: PersistentVolume?, for transfer: Transfer,
    after step: UInt64, _ pass: inout ControllerPass
  ) -> Bool {
    guard let all = pass.list(ObjectQuery<Pod>(namespace: claim.metadata.namespace)),
      all.unreadable.isEmpty
    else {
      return false
    }
    let target = pass.cluster.name(of: transfer.value.to)
    let pods = all.filter { pod in
      // A pod that has finished there earlier would count as the first one on the restored data.
      if transfer.value.outage != nil, pod.hasRun(with: claim.fullName, on: target) { return true }
      return pod.uses(claim.fullName) && !(volume?.isLost == true && pod.onlyWaits(on: target))
    }
    for pod in pods {
      let action = "delete the pod \(pod.fullName), whose volume moves"
      if Member.isGone(pod.spec.nodeName, in: pass.cluster) {
        pass.change(action, .write(.deleteByForce, pod))
      } else if !pod.metadata.isEnding {
        pass.change(action, .write(.delete, pod))
      }
    }
    let present = Set(pods.map(\.metadata.uid))
    let first = progress[transfer.index]?.users[step] ?? present
    progress[transfer.index, default: Progress()].users[step] = first
    return first.isDisjoint(with: present)
  }

  /// Once for each leader, so that a machine which was off then is asked when it is back.
  private func retireOldDirectories(
    after placement: KubernetesSetup.Indexed<VolumePlacement>, _ pass: inout ControllerPass
  ) {
    let cluster = pass.cluster
    let volume = placement.value.volume
    let former = placement.value.formerNodes.compactMap { Member.named($0, in: cluster) }
      .filter { !cluster.setup.isDown($0) && $0.hasVolumeJobs }
    guard !former.isEmpty, let home = Member.named(placement.value.node, in: cluster),
      !cluster.setup.isDown(home)
    else { return }
    // A restored log may name a node that lacks the volume. Then the old directory is the only one.
    let search = pass.ask(
      "look for the volume \(volume) on \(home.name)",
      VolumeErrand.findDirectory(volume: volume, on: home.id))
    guard case .directory = search?.result else { return }
    for member in former {
      _ = pass.ask(
        "move the old directory of the volume \(volume) on \(member.name) to the trash",
        VolumeErrand.volumeJob(.retire(volume: volume, placement: placement.index), on: member.id))
    }
  }
}

extension VolumeTransfer {
  fileprivate var namespace: String { String(claim.prefix { $0 != "/" }) }
}

extension Pod {
  /// Returns whether it has a node, and may have mounted a claim there.
  func uses(_ claim: String) -> Bool {
    !spec.nodeName.isEmpty && !hasFinished && claims.contains(claim)
  }

  /// Returns whether it runs with a claim on a node, or has done so.
  fileprivate func hasRun(with claim: String, on node: String) -> Bool {
    spec.nodeName == node && hasStarted && claims.contains(claim)
  }

  /// Returns whether it may stay while its lost volume comes back on a node. Nothing would make it
  /// anew, and its kubelet starts it once the directory is there.
  func onlyWaits(on node: String) -> Bool { spec.nodeName == node && !hasController && !isReady }
}

extension Member {
  /// Whether it moves and saves volumes, which a worker of MicroK8s does not.
  package var hasVolumeJobs: Bool { !record.hasNoNodeKey }
}
