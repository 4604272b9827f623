// The leader writes the objects, and a node only makes directories: one that could write volumes
// could expose the files of any machine.
//
// A volume has the type `local`. A kubelet never makes the directory of such a volume, so a machine
// that has lost it starts no pod on an empty one.
//
// Kubernetes lets nobody change which Nodes a volume chooses. So each volume chooses the Node with
// a label of its own, and that label can move.

import Basics
import Membership
import Projections

/// Keeps the storage class hostpath, makes a volume for each of its claims, and deletes it again.
struct VolumeController: Controller {
  static let provisioner = "muster/hostpath"
  private static let ownClass = "hostpath"
  /// The classes that manifests for MicroK8s and k3s name.
  private static let adoptedClasses = ["microk8s-hostpath", "local-path"]
  private static let warningReason = "ProvisioningFailed"
  /// How often a node is asked whether a lost directory is back.
  private static let searchInterval = Duration.seconds(10)
  /// How often the probes ask for a directory that is in use, for every hundred volumes.
  private static let probeInterval = Duration.seconds(20)

  let name = "volumes"
  private var stranded = StrandedPods()

  mutating func plan(_ pass: inout ControllerPass) {
    guard pass.cluster.setup.hasHadAddOns else { return }
    let isOn = pass.cluster.setup.has(.storage)
    keepClass(Self.ownClass, if: isOn, &pass)

    guard let volumes = pass.list(PersistentVolume.allManaged) else { return }
    let cluster = pass.cluster
    let resting = volumes.filter { cluster.setup.volumes.transfers[$0.fullName] == nil }
    for volume in resting {
      let member = Member.named(volume.node, in: cluster)
      if volume.node != volume.node(in: cluster) {
        pass.update(volume, to: "note the node of the volume \(volume.fullName)") {
          $0.metadata.annotations[PersistentVolume.nodeAnnotation] = volume.node(in: cluster)
          $0.metadata.annotations[PersistentVolume.lostAnnotation] = nil
        }
      } else if volume.metadata.isEnding {
        finalize(volume, on: volume.isForeign(to: cluster) ? nil : member, &pass)
      } else if volume.status.phase != "Bound", volume.isForeign(to: cluster) {
        adopt(volume, &pass)
      } else if volume.isToBeDeleted {
        delete(volume, on: member, &pass)
      } else if !volume.hasFinalizer {
        pass.update(volume, to: "set the finalizers of the volume \(volume.fullName)") {
          $0.hasFinalizer = true
        }
      } else if let member {
        verify(volume, on: member, among: resting.count, &pass)
      }
    }
    warnOfLost(resting, &pass)
    warnOfArbiters(with: volumes, &pass)
    stranded.warn(among: resting, &pass)

    guard let claims = isOn ? pass.list(PersistentVolumeClaim.all) : ObjectList() else { return }
    for name in Self.adoptedClasses where !isOn || isUnserved(name, among: claims) {
      keepClass(name, if: isOn, &pass)
    }
    // A claim may be bound a moment before the cache has its volume.
    let new = claims.filter { $0.isForMuster && volumes[$0.plannedVolume] == nil }
    let state = cluster.setup.volumes
    let usable = volumes.filter {
      state.transfers[$0.fullName] == nil || state.offeringNode(of: $0.fullName) != nil
        || !$0.isLost && !state.stopsPods(of: $0.fullName)
    }
    label(for: usable, and: new, &pass)
    warnOfDeleted(
      claims.filter {
        $0.metadata.isEnding && volumes[$0.spec.volumeName ?? ""]?.claim == $0.fullName
      }, &pass)
    for claim in new where claim.spec.volumeName == nil {
      provide(for: claim, &pass)
    }
    for volume in resting { enlarge(volume, for: claims[volume.claim], &pass) }
  }

  /// Returns whether a claim waits for a class that no other provisioner serves. The class of such
  /// a provisioner is missing while it is installed anew, and must stay free for it.
  private func isUnserved(_ name: String, among claims: ObjectList<PersistentVolumeClaim>) -> Bool {
    let own = claims.filter { $0.spec.storageClassName == name }
    return own.contains { $0.spec.volumeName == nil }
      && own.allSatisfy { [nil, Self.provisioner].contains($0.provisioner) }
  }

  private func keepClass(_ name: String, if isWanted: Bool, _ pass: inout ControllerPass) {
    guard let classes = pass.list(StorageClass.all) else { return }
    pass.keep(StorageClass.self, named: name, if: isWanted) { storageClass in
      storageClass.allowVolumeExpansion = storageClass.allowVolumeExpansion ?? true
      // The rest of an existing class stays, since the operator may have moved the default.
      guard storageClass.provisioner.isEmpty else { return }
      // Kubernetes takes the newest of several defaults.
      if name == Self.ownClass, !classes.contains(where: \.isDefault) {
        storageClass.metadata.annotations[StorageClass.defaultAnnotation] = "true"
      }
      storageClass.provisioner = Self.provisioner
      storageClass.volumeBindingMode = "WaitForFirstConsumer"
    }
  }

  /// A directory has no size, so only its object grows. The kubelet then updates the claim's
  /// status.
  private func enlarge(
    _ volume: PersistentVolume, for claim: PersistentVolumeClaim?, _ pass: inout ControllerPass
  ) {
    guard let claim, claim.spec.volumeName == volume.fullName, volume.status.phase == "Bound",
      let size = claim.spec.resources.requests["storage"]
    else { return }
    pass.update(volume, to: "note the size of the volume \(volume.fullName)") {
      $0.spec.capacity["storage"] = size
    }
  }

  /// Gives each Node the labels of its volumes, and takes all others away.
  private func label(
    for volumes: [PersistentVolume], and claims: [PersistentVolumeClaim],
    _ pass: inout ControllerPass
  ) {
    guard let nodes = pass.list(Node.all) else { return }
    var wanted: [String: Set<String>] = [:]
    let cluster = pass.cluster
    let state = cluster.setup.volumes
    for volume in volumes where volume.followsLabel {
      let offering = state.offeringNode(of: volume.fullName).map { cluster.name(of: $0) }
      wanted[offering ?? volume.node(in: cluster), default: []].insert(volume.label)
    }
    for claim in claims where claim.obstacle == nil {
      let name = claim.plannedVolume
      guard state.transfers[name] == nil, state.placements[name] == nil else { continue }
      wanted[claim.selectedNode ?? "", default: []].insert(PersistentVolume.labelPrefix + name)
    }
    for node in nodes {
      let own = wanted[node.fullName] ?? []
      let present = node.metadata.labels.keys.filter { $0.hasPrefix(PersistentVolume.labelPrefix) }
      let wrong = own.symmetricDifference(present)
      guard let first = wrong.min()?.trimmingPrefix(PersistentVolume.labelPrefix) else { continue }
      pass.update(node, to: "label the Node \(node.fullName) for the volume \(first)") {
        for key in wrong {
          $0.metadata.labels[key] = own.contains(key) ? PersistentVolume.labelValue : nil
        }
      }
    }
  }

  // MARK: New volumes

  private func provide(for claim: PersistentVolumeClaim, _ pass: inout ControllerPass) {
    if let obstacle = claim.obstacle {
      return warn(of: claim, "muster makes no volume: \(obstacle)", &pass)
    }
    guard let member = Member.named(claim.selectedNode, in: pass.cluster) else {
      pass.update(claim, to: "have the PVC \(claim.fullName) scheduled anew") {
        $0.metadata.annotations[PersistentVolumeClaim.nodeAnnotation] = nil
      }
      return
    }
    guard member.runs(.kubelet) else {
      return warn(of: claim, "muster makes no volume: it does not run the kubelet there", &pass)
    }
    if let failure = make(for: claim, on: member, &pass) {
      warn(of: claim, "muster tries again: \(failure)", &pass)
    }
  }

  private func make(
    for claim: PersistentVolumeClaim, on member: Member, _ pass: inout ControllerPass
  ) -> ChangeFailure? {
    // The claim's author can write the annotation that names the provisioner.
    guard let classes = pass.list(StorageClass.all),
      [nil, Self.provisioner].contains(classes[claim.spec.storageClassName]?.provisioner)
    else { return nil }
    let reply = pass.ask(
      "make a directory for the PVC \(claim.fullName) on \(member.name)",
      VolumeErrand.makeDirectory(volume: claim.plannedVolume, on: member.id))
    guard case .directory(let path) = reply?.result else { return reply?.failure }

    var volume = PersistentVolume.made(for: claim, named: claim.plannedVolume, on: member.name)
    volume.metadata.annotations[PersistentVolume.memberAnnotation] = member.id.description
    volume.spec.persistentVolumeReclaimPolicy =
      classes[claim.spec.storageClassName]?.reclaimPolicy ?? "Retain"
    // The scheduler gives a pod up for a while if its new volume fits no Node.
    guard pass.list(Node.all)?[member.name]?.metadata.labels[volume.label] != nil else {
      return nil
    }
    volume.followLabel(at: path)
    return pass.change("create a volume for the PVC \(claim.fullName)", .write(.create, volume))
  }

  /// Says it once, where `kubectl describe pvc` shows it.
  private func warn(
    of claim: PersistentVolumeClaim, _ message: String, _ pass: inout ControllerPass
  ) {
    var event = KubernetesEvent(named: claim.plannedVolume, in: claim.metadata.namespace)
    let query = ObjectQuery<KubernetesEvent>(fields: ["reason": Self.warningReason])
    guard !claim.metadata.isEnding, let warnings = pass.list(query), warnings[event.fullName] == nil
    else { return }
    event.involvedObject = ObjectReference(to: claim)
    event.source = ["component": "muster"]
    event.type = "Warning"
    event.reason = Self.warningReason
    event.message = String(message.prefix(900))
    pass.change("record why the PVC \(claim.fullName) has no volume", .write(.create, event))
  }

  // MARK: Existing volumes

  /// Binds the volume of another cluster to the claim that names it. Kubernetes takes it for
  /// released, since that claim has a new UID here.
  private func adopt(_ volume: PersistentVolume, _ pass: inout ControllerPass) {
    guard let claim = pass.list(PersistentVolumeClaim.all)?[volume.claim],
      claim.spec.volumeName == volume.fullName
    else { return }
    pass.update(volume, to: "bind the volume \(volume.fullName) to \(claim.fullName)") {
      $0.spec.claimRef.uid = claim.metadata.uid
    }
  }

  private func delete(_ volume: PersistentVolume, on member: Member?, _ pass: inout ControllerPass)
  {
    // The operator may just have rescued it.
    var steps: [PlannedChange.Step] = [.write(.requireUnchanged, volume)]
    if let member {
      steps.append(.errand(VolumeErrand.trashDirectory(volume: volume.fullName, on: member.id)))
    }
    steps.append(.write(.delete, volume))
    pass.change("delete the volume of \(volume.claim) on \(volume.node)", steps: steps)
  }

  /// Lets a volume go that was deleted, perhaps before its claim.
  private func finalize(
    _ volume: PersistentVolume, on member: Member?, _ pass: inout ControllerPass
  ) {
    guard volume.hasFinalizer, volume.status.phase != "Bound" else { return }
    var steps: [PlannedChange.Step] = []
    if volume.isToBeDeleted, let member {
      steps.append(.write(.requireUnchanged, volume))
      steps.append(.errand(VolumeErrand.trashDirectory(volume: volume.fullName, on: member.id)))
    }
    var free = volume
    free.hasFinalizer = false
    steps.append(.write(.update(from: volume), free))
    pass.change("finish the deletion of the volume of \(volume.claim)", steps: steps)
  }

  /// Has a member look for the directory, also in its trash: once for each leader, and again and
  /// again while the directory is lost or probed.
  private func verify(
    _ volume: PersistentVolume, on member: Member, among count: Int, _ pass: inout ControllerPass
  ) {
    guard pass.situation.isLeading, !pass.cluster.setup.isDown(member) else { return }
    var round = Instant.zero
    if pass.cluster.setup[\.probes], volume.status.phase == "Bound" {
      // Answers cause passes over all volumes, so all are asked for together.
      let interval = Self.probeInterval * ((count + 99) / 100)
      round = .zero + interval * Int((pass.now - .zero) / interval)
      pass.wake(at: round + interval)
    }
    let reply = pass.ask(
      "look for the volume \(volume.fullName) on \(member.name)",
      VolumeErrand.findDirectory(volume: volume.fullName, on: member.id),
      every: volume.isLost ? Self.searchInterval : nil, since: round)
    guard let result = reply?.result else { return }
    pass.update(volume, to: "note whether \(member.name) has the volume \(volume.fullName)") {
      $0.metadata.annotations[PersistentVolume.memberAnnotation] = member.id.description
      $0.metadata.annotations[PersistentVolume.lostAnnotation] =
        result == .noDirectory ? "true" : nil
    }
  }

}
