// The leader writes the objects, and a node only makes folders: one that could write volumes could
// expose the files of any machine.
//
// A volume has the type `local`. A kubelet never makes the folder of such a volume, so a machine
// that has lost it starts no pod on an empty one.

import KubernetesObjects
import Membership
import Projections

/// Keeps the storage class hostpath, makes a volume for each of its claims, and deletes it again.
struct VolumeController: Controller {
  static let provisioner = "muster/hostpath"
  private static let warningReason = "ProvisioningFailed"
  /// How often a node is asked whether a lost folder is back.
  private static let searchInterval = Duration.seconds(10)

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
    for volume in volumes {
      let member = member(named: volume.node, in: pass.cluster)
      if volume.isToBeDeleted {
        delete(volume, on: member, &pass)
      } else if let member {
        verify(volume, on: member, &pass)
      }
    }
    pass.alerts = alerts(about: volumes, in: pass.cluster)

    guard isOn, let claims = pass.list(PersistentVolumeClaim.all) else { return }
    for claim in claims where claim.waitsForMuster && volumes[claim.plannedVolume] == nil {
      provide(for: claim, &pass)
    }
  }

  private func member(named name: String?, in cluster: Cluster) -> Member? {
    guard let name, let member = cluster.node(named: name), member.isActive else { return nil }
    return member
  }

  // MARK: New volumes

  private func provide(for claim: PersistentVolumeClaim, _ pass: inout ControllerPass) {
    if let obstacle = claim.obstacle {
      return warn(of: claim, "muster makes no volume: \(obstacle)", &pass)
    }
    guard let member = member(named: claim.selectedNode, in: pass.cluster) else {
      pass.update(claim, to: "have the claim \(claim.fullName) scheduled anew") {
        $0.metadata.annotations[PersistentVolumeClaim.nodeAnnotation] = nil
      }
      return
    }
    guard member.runs(.kubelet), member.record.reported.hasSettings else {
      return warn(of: claim, "muster makes no volume: muster 0.3.0 does not run there", &pass)
    }
    if let failure = make(for: claim, on: member, &pass) {
      warn(of: claim, "muster tries again: \(failure)", &pass)
    }
  }

  private func make(
    for claim: PersistentVolumeClaim, on member: Member, _ pass: inout ControllerPass
  ) -> ChangeFailure? {
    guard let classes = pass.list(StorageClass.all) else { return nil }
    let reply = pass.ask(
      "make a folder for the claim \(claim.fullName) on \(member.name)",
      .makeFolder(volume: claim.plannedVolume, on: member.id))
    guard case .folder(let path) = reply?.result else { return reply?.failure }

    var volume = PersistentVolume.managed(claim.plannedVolume)
    volume.metadata.annotations = [
      "pv.kubernetes.io/provisioned-by": Self.provisioner,
      PersistentVolume.nodeAnnotation: member.name,
      PersistentVolume.memberAnnotation: member.id.description,
    ]
    let className = claim.spec.storageClassName
    volume.spec.storageClassName = className
    volume.spec.persistentVolumeReclaimPolicy = classes[className]?.reclaimPolicy ?? "Retain"
    volume.spec.accessModes = claim.spec.accessModes
    volume.spec.capacity["storage"] = claim.spec.resources.requests["storage"]
    volume.spec.claimRef = ObjectReference(to: claim)
    volume.spec.place(at: path, on: member.name)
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

  /// Asks a new member of the same name whether it has the folder.
  private func verify(_ volume: PersistentVolume, on member: Member, _ pass: inout ControllerPass) {
    let lastMember = volume.metadata.annotations[PersistentVolume.memberAnnotation]
    guard volume.isLost || lastMember != member.id.description, pass.situation.isLeading else {
      return
    }
    let reply = pass.ask(
      "look for the volume \(volume.fullName) on \(member.name)",
      .findFolder(volume: volume.fullName, on: member.id), every: Self.searchInterval)
    guard let result = reply?.result else { return }
    pass.update(volume, to: "note whether \(member.name) has the volume \(volume.fullName)") {
      $0.metadata.annotations[PersistentVolume.memberAnnotation] = member.id.description
      $0.metadata.annotations[PersistentVolume.lostAnnotation] = result == .noFolder ? "true" : nil
    }
  }

  /// Returns an alert for each node whose volumes no pod can use.
  private func alerts(about volumes: ObjectList<PersistentVolume>, in cluster: Cluster) -> [Alert] {
    let lost = volumes.filter {
      !$0.isReleased && ($0.isLost || member(named: $0.node, in: cluster) == nil)
    }
    return Dictionary(grouping: lost, by: \.node).sorted { $0.key < $1.key }.map { node, volumes in
      let state = member(named: node, in: cluster) == nil ? "is no member" : "has lost it"
      let claims = volumes.map(\.claim).sorted()
      let first = claims[0].replacing("/", with: " ")
      return Alert(
        kind: Alert.kubernetes,
        text: escapedForDisplay("the data of \(shortList(claims)) was on \(node), which \(state)"),
        fix: "bring the machine or the folders back; or give the data up: "
          + escapedForDisplay("muster kubectl delete pvc --namespace \(first)"))
    }
  }
}
