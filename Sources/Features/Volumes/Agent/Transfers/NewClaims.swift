import Basics
import FeatureKit
import Kubernetes
import Membership
import NodeKit
import Platform
import Projections
import Rules

/// The claims that get their first volume from a restore. Each names that volume from the start, so
/// no pod ever gets an empty one in its place.
struct NewClaims: FeatureOperation {
  /// Has the volume whose backup the claim got.
  private static let annotation = "muster/restored-from"

  let agent: any NodeAccess
  /// With the claim as it exists, if it does.
  private var claims: [(wanted: PersistentVolumeClaim, present: PersistentVolumeClaim?)] = []
  private var classes = ObjectList<StorageClass>()

  init(for change: VolumeChange, _ agent: any NodeAccess) async throws {
    self.agent = agent
    guard change.action == .restore else { return }
    let all = ObjectList(try await agent.kubernetes.list(PersistentVolumeClaim.all))
    let volumes = ObjectList(try await agent.kubernetes.list(PersistentVolume.allManaged))
    for name in Set(change.claims).sorted() {
      // An earlier command may have ended between the claim and its transfer.
      let isRestored = all[name]?.metadata.annotations[Self.annotation] != nil
      if let volume = all[name]?.spec.volumeName, !isRestored || volumes[volume] != nil { continue }
      let parts = name.split(separator: "/", omittingEmptySubsequences: false).map(String.init)
      guard parts.count == 2, parts.allSatisfy({ NodeName.rfc1123Error($0) == nil }) else {
        continue
      }
      guard all[name]?.selectedNode == nil else {
        throw Failure("\(name) is just getting a volume. Repeat the command in a moment", .timedOut)
      }
      var claim = all[name] ?? PersistentVolumeClaim(named: parts[1], in: parts[0])
      if all[name] == nil {
        claim.spec.accessModes = ["ReadWriteOnce"]
        claim.spec.storageClassName = "hostpath"
      }
      let id = [4, 2, 2, 2, 6].map { hex(Random.bytes($0)) }.joined(separator: "-")
      claim.spec.volumeName = claim.spec.volumeName ?? "pvc-\(id)"
      claims.append((claim, all[name]))
    }
    guard claims.contains(where: { $0.present != nil }) else { return }
    classes = ObjectList(try await agent.kubernetes.list(StorageClass.all))
  }

  /// What stands for their volumes in a plan.
  var volumes: [PersistentVolume] {
    claims.map { claim, _ in
      var volume = PersistentVolume.made(for: claim, named: claim.spec.volumeName ?? "", on: "")
      volume.metadata.annotations[PersistentVolume.lostAnnotation] = "true"
      volume.spec.persistentVolumeReclaimPolicy = "Delete"
      volume.followLabel(at: "")
      return volume
    }
  }

  /// Adds what becomes of these claims to their plans. A trial's volume is never retained.
  func completing(_ plans: [TransferPlanner.PlannedTransfer]) -> [TransferPlanner.PlannedTransfer] {
    var plans = plans
    for (place, plan) in plans.enumerated() {
      guard let (claim, present) = claims.first(where: { $0.0.fullName == plan.transfer.claim })
      else { continue }
      let saved = plan.isOriginal ? plan.shape?.reclaimPolicy : nil
      let policy = present.flatMap { classes[$0.spec.storageClassName]?.reclaimPolicy }
      let policies = [saved, policy]
      if policies.contains("Retain") { plans[place].transfer.reclaimPolicy = "Retain" }
      guard present == nil else { continue }
      if !plan.isOriginal {
        plans[place].sentence +=
          "\nnote: the new PVC gets backups of its own, which outlast it. For a mere trial: "
          + "muster kubectl annotate -n \(claim.metadata.namespace) pvc/\(claim.metadata.name) "
          + "muster/backup=off"
      } else if plan.shape == nil {
        plans[place].sentence +=
          "\nwarning: that backup does not describe its PVC, so the PVC gets the class "
          + "hostpath, and no labels. To avoid that, first create the PVC without its pods"
      }
    }
    return plans
  }

  func create(for plans: [TransferPlanner.PlannedTransfer]) async throws {
    for (var claim, present) in claims {
      let plan = plans.first { $0.transfer.claim == claim.fullName }
      claim.metadata.annotations[Self.annotation] = plan?.transfer.original
      if present == nil {
        let size = plan?.size ?? 0
        claim.spec.resources.requests["storage"] = "\(size >> 30 + 1)Gi"
        if let plan { plan.shape?.apply(to: &claim, isOriginal: plan.isOriginal) }
      }
      do {
        let outcome = try await agent.kubernetes.perform(
          ObjectWrite(present.map { .update(from: $0) } ?? .create, claim))
        guard outcome == .done else { throw Failure("it has changed meanwhile") }
        guard present == nil else { continue }
        try await agent.kubernetes.releaseFields(of: claim, except: Self.annotation)
      } catch {
        throw Failure(
          "the PVC \(claim.fullName) cannot be written: \(ChangeFailure(error))", .refused)
      }
    }
  }

  /// Deletes those that `create` has made, after their restore has failed.
  func withdraw() async throws {
    for (claim, present) in claims where present == nil {
      let made = try await agent.kubernetes.get(
        PersistentVolumeClaim.self, named: claim.metadata.name, in: claim.metadata.namespace)
      guard let made, made.spec.volumeName == claim.spec.volumeName else { continue }
      _ = try await agent.kubernetes.perform(ObjectWrite(.delete, made))
    }
  }
}
