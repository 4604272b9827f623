// Carries out the changes of `LocalVolumes`.

package import AgentAPI
package import Membership
import NIOHTTP1
import Platform

/// Has a node make, find or trash the folder of a volume.
package typealias VolumeCall = @Sendable (Member, VolumeRequest) async throws -> String

extension KubernetesClient {
  private struct StorageClass: Decodable {
    var reclaimPolicy: String?
  }

  func apply(_ change: LocalVolumes.Change, call: VolumeCall) async throws {
    switch change {
    case .make(let claim, let member):
      do { try await make(claim, on: member, call: call) } catch {
        try? await warn(of: claim, "muster tries again: \(error)")
        throw error
      }
    case .refuse(let claim, let why): try await warn(of: claim, "muster makes no volume: \(why)")
    case .reschedule(let claim):
      let head = ObjectHead(annotations: [LocalVolumes.selectedNode: nil])
      let path = "/api/v1/namespaces/\(claim.metadata.namespace ?? "")/persistentvolumeclaims/"
      try await send(
        .PATCH, path + (claim.metadata.name ?? ""), NodePatch(metadata: head), tolerating: [404])
    case .delete(let volume, let member):
      let path = "\(LocalVolumes.path)/\(volume.name)"
      // The operator may just have rescued it.
      guard let current: LocalVolumes.Volume = try await get(path), current.isToBeDeleted else {
        return
      }
      if let member { _ = try await call(member, VolumeRequest(.trash, volume.name)) }
      try await send(.DELETE, path, tolerating: [404])
    case .verify(let volume, let member):
      let isLost = try await call(member, VolumeRequest(.find, volume.name)).isEmpty
      guard !isLost || !volume.isLost else { return }
      let head = ObjectHead(annotations: [
        "muster/member": member.id.description, "muster/lost": isLost ? "true" : nil,
      ])
      try await send(
        .PATCH, "\(LocalVolumes.path)/\(volume.name)", NodePatch(metadata: head), tolerating: [404])
    }
  }

  private func reference(to claim: LocalVolumes.Claim) -> String {
    let head = claim.metadata
    return "{apiVersion: v1, kind: PersistentVolumeClaim, uid: \(quoted(head.uid ?? "")), "
      + "namespace: \(quoted(head.namespace ?? "")), name: \(quoted(head.name ?? ""))}"
  }

  private func make(_ claim: LocalVolumes.Claim, on member: Member, call: VolumeCall) async throws {
    let name = claim.spec?.storageClassName ?? ""
    let kind: StorageClass? = try await get("\(AddOnObjects.classes)/\(percentEncoded(name))")
    let folder = try await call(member, VolumeRequest(.make, claim.volume))
    let text = """
      apiVersion: v1
      kind: PersistentVolume
      metadata:
        name: \(quoted(claim.volume))
        labels: {\(AddOnObjects.managed)}
        annotations:
          pv.kubernetes.io/provisioned-by: \(LocalVolumes.provisioner)
          muster/node: \(quoted(member.name))
          muster/member: \(quoted(member.id))
      spec:
        storageClassName: \(quoted(name))
        persistentVolumeReclaimPolicy: \(quoted(kind?.reclaimPolicy ?? "Retain"))
        accessModes: [\((claim.spec?.accessModes ?? []).map(quoted).joined(separator: ", "))]
        capacity: {storage: \(quoted(claim.spec?.resources?.requests?["storage"] ?? ""))}
        claimRef: \(reference(to: claim))
        local: {path: \(quoted(folder))}
        nodeAffinity:
          required:
            nodeSelectorTerms:
            - matchExpressions:
              - {key: kubernetes.io/hostname, operator: In, values: [\(quoted(member.name))]}
      """
    try await send(.POST, LocalVolumes.path, YAMLBody(text: text), tolerating: [409])
  }

  /// Says it once, where `kubectl describe pvc` shows it.
  private func warn(of claim: LocalVolumes.Claim, _ message: String) async throws {
    let text = """
      apiVersion: v1
      kind: Event
      metadata: {name: \(quoted(claim.volume))}
      involvedObject: \(reference(to: claim))
      source: {component: muster}
      type: Warning
      reason: ProvisioningFailed
      message: \(quoted(message.prefix(900)))
      """
    let path = "/api/v1/namespaces/\(claim.metadata.namespace ?? "")/events"
    try await send(.POST, path, YAMLBody(text: text), tolerating: [403, 404, 409])
  }
}
