import Basics
import Membership
import Projections

/// Names the pods that cannot run where their volumes are, but could run elsewhere.
struct StrandedPods {
  /// A pod keeps the scheduler's last verdict for some seconds, and other pods may have to end.
  private static let patience = Duration.seconds(30)
  /// The most alerts, so that one application does not fill a report.
  private static let limit = 5
  /// What the scheduler says of a node that fits the pod but lacks its volume, since Kubernetes
  /// 1.33 and before it.
  private static let verdicts = ["PersistentVolume's node affinity", "volume node affinity"]

  /// When each was first seen so, by the pods' UIDs.
  private var firstSeen: [String: Instant] = [:]

  /// - Parameter volumes: muster's, without those that are being moved or restored.
  mutating func warn(among volumes: [PersistentVolume], _ pass: inout ControllerPass) {
    let earlier = exchange(&firstSeen, with: [:])
    guard !volumes.isEmpty, let nodes = pass.listIfKnown(Node.all),
      let unplaced = pass.listIfKnown(Pod.on(node: ""))
    else { return }
    for pod in unplaced where firstSeen.count < Self.limit && Self.lacksVolume(pod) {
      guard let alert = Self.alert(about: pod, volumes, nodes, in: pass.cluster) else { continue }
      let since = earlier[pod.metadata.uid] ?? pass.now
      firstSeen[pod.metadata.uid] = since
      if pass.hasPassed(since + Self.patience) { pass.alerts.append(alert) }
    }
  }

  private static func lacksVolume(_ pod: Pod) -> Bool {
    let message = pod.status.conditions.first { $0.reason == "Unschedulable" }?.message ?? ""
    return !pod.metadata.isEnding && verdicts.contains { message.firstRange(of: $0) != nil }
  }

  /// Returns nil if the volumes' node has a trouble that passes, or has an alert of its own.
  private static func alert(
    about pod: Pod, _ volumes: [PersistentVolume], _ nodes: ObjectList<Node>, in cluster: Cluster
  ) -> Alert? {
    let own = volumes.filter { pod.claims.contains($0.claim) && !$0.isReleased }
    let claims = own.map(\.claim).sorted()
    let homes = Set(own.map { $0.node(in: cluster) }).sorted()
    guard let home = homes.first, homes.allSatisfy({ isInService($0, nodes, in: cluster) }),
      let check = try? TransferCheck(
        claims: claims, in: cluster, volumes: own, nodes: Array(nodes), pods: [pod]),
      own.allSatisfy(check.isInReach),
      let target = check.targets(except: homes.count == 1 ? home : "").first
    else { return nil }
    let text =
      "the pod \(pod.fullName) cannot run on \(shortList(homes)), which has \(shortList(claims))"
    return Alert(
      "volume-node", of: pod.fullName, text: escapedForDisplay(text),
      fix: escapedForDisplay("muster volume move \(claims.joined(separator: " ")) \(target.name)"))
  }

  private static func isInService(_ name: String, _ nodes: ObjectList<Node>, in cluster: Cluster)
    -> Bool
  {
    guard let node = nodes[name], let member = Member.named(name, in: cluster) else { return false }
    return node.isReady && !node.spec.unschedulable && member.maintenance == nil
      && !node.spec.taints.contains { $0.key.hasPrefix("node.kubernetes.io/") }
  }
}
