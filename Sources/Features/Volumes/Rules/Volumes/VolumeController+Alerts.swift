// What is wrong with the volumes.

import Basics
import Membership
import Projections

extension VolumeController {
  /// Names the deleted claims that only a running pod still keeps.
  func warnOfDeleted(_ claims: [PersistentVolumeClaim], _ pass: inout ControllerPass) {
    for claim in claims {
      let namespace = claim.metadata.namespace
      let pods = pass.listIfKnown(ObjectQuery<Pod>(namespace: namespace)) ?? ObjectList()
      guard let pod = pods.first(where: { $0.uses(claim.fullName) && !$0.metadata.isEnding }) else {
        continue
      }
      pass.alerts.append(
        Alert(
          "claim-deleted", of: claim.fullName,
          text:
            "\(claim.fullName) was deleted, and its data goes when the pod "
            + "\(pod.metadata.name) ends",
          fix: claim.adviceToKeep(in: pass.cluster)))
    }
  }

  /// Adds an alert for each node whose volumes no pod can use.
  func warnOfLost(_ volumes: [PersistentVolume], _ pass: inout ControllerPass) {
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
        Alert(.volumeData, of: node, text: escapedForDisplay(text), fix: escapedForDisplay(fix)))
    }
  }

  /// Returns the first half of the advice. After a recovery or a restore, the machine is expected.
  private func wayBack(of node: String, _ pass: ControllerPass) -> String {
    if pass.cluster.lostNodes.contains(where: { $0.name == node }) {
      return "if \(node) comes back: muster rejoin there; if it is gone for good,"
    }
    return pass.isLeftBehind(node)
      ? "join \(node) again; if it is gone for good,"
      : "bring the machine or the directories back; or"
  }

  func warnOfArbiters(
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
