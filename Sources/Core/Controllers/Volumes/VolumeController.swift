// The leader writes the objects, and a node only makes folders: one that could write volumes could
// expose the files of any machine.
//
// A volume has the type `local`. A kubelet never makes the folder of such a volume, so a machine
// that has lost it starts no pod on an empty one.
//
// Kubernetes lets nobody change which Nodes a volume chooses. So each volume chooses the Node with
// a label of its own, and that label can move.

import KubernetesObjects
import Membership
import Projections

/// Keeps the storage class hostpath, makes a volume for each of its claims, and deletes it again.
struct VolumeController: Controller {
  static let provisioner = "muster/hostpath"
  private static let warningReason = "ProvisioningFailed"
  /// How often a node is asked whether a lost folder is back.
  private static let searchInterval = Duration.seconds(10)
  /// How often the probes ask for a folder that is in use, for every hundred volumes.
  private static let probeInterval = Duration.seconds(20)

  let name = "volumes"

  func plan(_ pass: inout ControllerPass) {
    guard pass.cluster.setup.hasHadAddOns else { return }
    let isOn = pass.cluster.setup.has(.storage)
    pass.keep(StorageClass.self, named: "hostpath", if: isOn) { storageClass in
      // An existing class stays as it is, since the operator may have moved the default.
      guard storageClass.provisioner.isEmpty else { return }
      storageClass.metadata.annotations["storageclass.kubernetes.io/is-default-class"] = "true"
      storageClass.provisioner = Self.provisioner
      storageClass.volumeBindingMode = "WaitForFirstConsumer"
    }

    guard let volumes = pass.list(PersistentVolume.allManaged) else { return }
    let cluster = pass.cluster
    // An earlier release would never remove a finalizer, or put a label back.
    let isCurrent = !cluster.controlPlane.contains { $0.record.reported.precedes("0.4.0") }
    let resting = volumes.filter { cluster.setup.volumes.transfers[$0.fullName] == nil }
    for volume in resting {
      let member = Member.named(volume.node, in: cluster)
      if volume.node != volume.node(in: cluster) {
        pass.update(volume, to: "note the node of the volume \(volume.fullName)") {
          $0.metadata.annotations[PersistentVolume.nodeAnnotation] = volume.node(in: cluster)
          $0.metadata.annotations[PersistentVolume.lostAnnotation] = nil
        }
      } else if volume.metadata.isEnding {
        finalize(volume, on: member, &pass)
      } else if volume.isToBeDeleted {
        delete(volume, on: member, &pass)
      } else if volume.hasFinalizer != isCurrent {
        pass.update(volume, to: "set the finalizers of the volume \(volume.fullName)") {
          $0.hasFinalizer = isCurrent
        }
      } else if let member {
        verify(volume, on: member, among: resting.count, &pass)
      }
    }
    warnOfLost(resting, &pass)
    warnOfArbiters(with: volumes, &pass)

    guard let claims = isOn ? pass.list(PersistentVolumeClaim.all) : ObjectList() else { return }
    // A claim may be bound a moment before the cache has its volume.
    let new = claims.filter { $0.isForMuster && volumes[$0.plannedVolume] == nil }
    label(for: resting, and: isCurrent ? new : [], &pass)
    for claim in new where claim.spec.volumeName == nil {
      provide(for: claim, followsLabel: isCurrent, &pass)
    }
  }

  /// Gives each Node the labels of its volumes. A volume that is on its way has none.
  private func label(
    for volumes: [PersistentVolume], and claims: [PersistentVolumeClaim],
    _ pass: inout ControllerPass
  ) {
    guard let nodes = pass.list(Node.all) else { return }
    var wanted: [String: Set<String>] = [:]
    for volume in volumes where volume.followsLabel {
      wanted[volume.node(in: pass.cluster), default: []].insert(volume.label)
    }
    let state = pass.cluster.setup.volumes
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

  private func provide(
    for claim: PersistentVolumeClaim, followsLabel: Bool, _ pass: inout ControllerPass
  ) {
    if let obstacle = claim.obstacle {
      return warn(of: claim, "muster makes no volume: \(obstacle)", &pass)
    }
    guard let member = Member.named(claim.selectedNode, in: pass.cluster) else {
      pass.update(claim, to: "have the claim \(claim.fullName) scheduled anew") {
        $0.metadata.annotations[PersistentVolumeClaim.nodeAnnotation] = nil
      }
      return
    }
    guard member.runs(.kubelet), member.record.reported.hasSettings else {
      return warn(of: claim, "muster makes no volume: muster 0.3.0 does not run there", &pass)
    }
    if let failure = make(for: claim, on: member, followsLabel: followsLabel, &pass) {
      warn(of: claim, "muster tries again: \(failure)", &pass)
    }
  }

  private func make(
    for claim: PersistentVolumeClaim, on member: Member, followsLabel: Bool,
    _ pass: inout ControllerPass
  ) -> ChangeFailure? {
    guard let classes = pass.list(StorageClass.all) else { return nil }
    let reply = pass.ask(
      "make a folder for the claim \(claim.fullName) on \(member.name)",
      .makeFolder(volume: claim.plannedVolume, on: member.id))
    guard case .folder(let path) = reply?.result else { return reply?.failure }

    var volume = PersistentVolume.made(for: claim, named: claim.plannedVolume, on: member.name)
    volume.metadata.annotations[PersistentVolume.memberAnnotation] = member.id.description
    volume.spec.persistentVolumeReclaimPolicy =
      classes[claim.spec.storageClassName]?.reclaimPolicy ?? "Retain"
    if followsLabel {
      // The scheduler gives a pod up for a while if its new volume fits no Node.
      guard pass.list(Node.all)?[member.name]?.metadata.labels[volume.label] != nil else {
        return nil
      }
      volume.followLabel(at: path)
    } else {
      volume.spec.place(at: path, on: member.name)
    }
    return pass.change("create a volume for the claim \(claim.fullName)", .write(.create, volume))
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
    pass.change("record why the claim \(claim.fullName) has no volume", .write(.create, event))
  }

  // MARK: Existing volumes

  private func delete(_ volume: PersistentVolume, on member: Member?, _ pass: inout ControllerPass)
  {
    // The operator may just have rescued it.
    var steps: [PlannedChange.Step] = [.write(.requireUnchanged, volume)]
    if let member { steps.append(.errand(.trashFolder(volume: volume.fullName, on: member.id))) }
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
      steps.append(.errand(.trashFolder(volume: volume.fullName, on: member.id)))
    }
    var free = volume
    free.hasFinalizer = false
    steps.append(.write(.update(from: volume), free))
    pass.change("finish the deletion of the volume of \(volume.claim)", steps: steps)
  }

  /// Has a member look for the folder, also in its trash: once for each leader, and again and again
  /// while the folder is lost or probed.
  private func verify(
    _ volume: PersistentVolume, on member: Member, among count: Int, _ pass: inout ControllerPass
  ) {
    guard pass.situation.isLeading, !pass.cluster.setup.isDown(member) else { return }
    var round = Duration.zero
    if pass.cluster.setup[\.probes], volume.status.phase == "Bound" {
      // Answers cause passes over all volumes, so all are asked for together.
      let interval = Self.probeInterval * ((count + 99) / 100)
      round = interval * Int(pass.now / interval)
      pass.wake(at: round + interval)
    }
    let reply = pass.ask(
      "look for the volume \(volume.fullName) on \(member.name)",
      .findFolder(volume: volume.fullName, on: member.id),
      every: volume.isLost ? Self.searchInterval : nil, since: round)
    guard let result = reply?.result else { return }
    pass.update(volume, to: "note whether \(member.name) has the volume \(volume.fullName)") {
      $0.metadata.annotations[PersistentVolume.memberAnnotation] = member.id.description
      $0.metadata.annotations[PersistentVolume.lostAnnotation] = result == .noFolder ? "true" : nil
    }
  }

  /// Adds an alert for each node whose volumes no pod can use.
  private func warnOfLost(_ volumes: [PersistentVolume], _ pass: inout ControllerPass) {
    let cluster = pass.cluster
    let lost = volumes.filter {
      !$0.isReleased && ($0.isLost || Member.named($0.node, in: cluster) == nil)
    }
    for (node, volumes) in Dictionary(grouping: lost, by: \.node).sorted(by: { $0.key < $1.key }) {
      let state = Member.named(node, in: cluster) == nil ? "is no member" : "has lost it"
      let claims = volumes.map(\.claim).sorted()
      guard let first = volumes.min(by: { $0.claim < $1.claim }) else { continue }
      let text = "the data of \(shortList(claims)) was on \(node), which \(state)"
      let lastResort =
        volumes.commandToRestore(in: cluster, claims: pass.listIfKnown(PersistentVolumeClaim.all))
        .map { "go back to the backup: \($0)" }
        ?? "give the data up: \(commandToGiveUp(first, &pass))"
      let fix = "\(wayBack(of: node, pass)) \(lastResort)"
      pass.alerts.append(
        Alert("volume-data", of: node, text: escapedForDisplay(text), fix: escapedForDisplay(fix)))
    }
  }

  /// Returns the first half of the advice. After a recovery or a restore, the machine is expected.
  private func wayBack(of node: String, _ pass: ControllerPass) -> String {
    if pass.cluster.lostNodes.contains(where: { $0.name == node }) {
      return "if \(node) comes back: muster rejoin there; if it is gone for good,"
    }
    return pass.isLeftBehind(node)
      ? "join \(node) again; if it is gone for good," : "bring the machine or the folders back; or"
  }

  private func warnOfArbiters(
    with volumes: ObjectList<PersistentVolume>, _ pass: inout ControllerPass
  ) {
    for member in pass.cluster.controlPlane where member.record.isArbiter {
      let claims = volumes.claims(on: member.name)
      guard !claims.isEmpty else { continue }
      let text =
        "the data of \(shortList(claims)) is on the arbiter \(member.name), which runs no pods"
      pass.alerts.append(
        Alert(
          "volume-node", of: member.name, text: escapedForDisplay(text),
          fix: "muster role \(member.name) control-plane"))
    }
  }

  /// The pods go too. Otherwise they would keep the claim, and it would vanish with them later.
  /// They end only with their Node, if a restore has left that behind.
  private func commandToGiveUp(_ volume: PersistentVolume, _ pass: inout ControllerPass) -> String {
    let claim = volume.spec.claimRef
    let pods = pass.listIfKnown(ObjectQuery<Pod>(namespace: claim.namespace)) ?? ObjectList()
    let users = pods.filter { $0.claims.contains(volume.claim) }.map { " pod/\($0.metadata.name)" }
    let hasNode = pass.listIfKnown(Node.all)?[volume.node] != nil
    let isLeftBehind = hasNode && Member.named(volume.node, in: pass.cluster) == nil
    // Kubernetes or muster may delete some of them before the operator does.
    return "\(pass.kubectl) delete --ignore-not-found --namespace \(claim.namespace)"
      + " pvc/\(claim.name)\(users.joined())" + (isLeftBehind ? " node/\(volume.node)" : "")
  }
}
