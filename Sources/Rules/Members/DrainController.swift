import Membership

/// Moves the pods off one node, as `kubectl drain --ignore-daemonsets --force` does. It runs for as
/// long as the command or the rollout that needs it.
package struct DrainController: Controller {
  /// Why a node is drained.
  package enum Purpose: Sendable {
    /// A maintenance. `NodeController` uncordons the Node afterwards, unless the operator had
    /// cordoned it.
    case pause
    /// A turn in a rollout, which is a short pause. Pods that could not run elsewhere stay, and so
    /// do those with data in a `hostPath`.
    case turn
    /// The pods of DaemonSets end, too: a Service must not lead to a machine that has left.
    case departure
  }

  /// Marks a cordon that muster has to end.
  static let cordonAnnotation = "muster/cordoned"

  package let name: String = "drain"
  package let needsLeadership: Bool = false
  private let nodeName: String
  private let purpose: Purpose
  private var hasCordoned = false
  private var controllerManager = LeaseRenewal()
  /// Whether the Node was ever read.
  package private(set) var hasBegun: Bool = false
  /// The full names of the pods that still have to move; nil until the Node is cordoned.
  package private(set) var podsLeft: [String]?
  package private(set) var isFinished: Bool = false

  package init(node: String, for purpose: Purpose) {
    nodeName = node
    self.purpose = purpose
  }

  package mutating func plan(_ pass: inout ControllerPass) {
    guard isWanted(in: pass.cluster), let nodes = pass.list(Node.all) else { return }
    hasBegun = true
    let node = nodes[nodeName]
    let open = node.flatMap { $0.spec.unschedulable ? nil : $0 }
    if let open, purpose != .turn { return cordon(open, &pass) }
    guard let pods = pass.list(Pod.on(node: nodeName)), let evictions = evictions(of: pods, &pass)
    else { return }
    // A turn that moves nothing leaves the node open, so that its pods come back at once.
    let moving = evictions.now + evictions.later
    if let open, !moving.isEmpty { return cordon(open, &pass) }

    let due = evictions.now.filter { !$0.metadata.isEnding }
    if !due.isEmpty, !controllerManager.mustWait(&pass) {
      for pod in due { pass.change("evict the pod \(pod.fullName)", .write(.evict, pod)) }
    }
    // Network plugins and storage drivers tolerate every taint, and so stay to the end.
    let hasDaemons = pods.contains {
      $0.metadata.isOwned(by: "DaemonSet") && !$0.isOnlyKept && $0.tolerations(of: .leaving).isEmpty
    }
    let waitsForDaemons = purpose == .departure && hasDaemons
    if moving.isEmpty, waitsForDaemons, let node {
      pass.update(node, to: "taint the Node \(nodeName)") { $0.add(.leaving) }
    }
    guard let held = moving.isEmpty ? heldFromReboot(among: pods, &pass) : [] else { return }
    podsLeft = (moving + held).map(\.fullName)
    isFinished = moving.isEmpty && held.isEmpty && !waitsForDaemons
  }

  /// Returns the pods that stay, and that a reboot must not end yet; nil while that is not known.
  /// Otherwise a database would lose one replica before that of the last machine is back.
  private mutating func heldFromReboot(among pods: ObjectList<Pod>, _ pass: inout ControllerPass)
    -> [Pod]?
  {
    guard purpose == .turn, pass.cluster.setup.rollout?.plan.task == .reboot else { return [] }
    guard let budgets = pass.list(PodDisruptionBudget.all) else { return nil }
    let covered = pods.filter { pod in pod.isReady && budgets.contains { $0.covers(pod) } }
    // The counts of a budget are old while no kube-controller-manager is at work.
    guard !covered.isEmpty, !controllerManager.mustWait(&pass) else { return covered }
    return covered.filter { pod in budgets.contains { $0.holdsForNow(pod) } }
  }

  /// Returns the pods to evict, and those whose place is not back yet; nil while that is not known.
  private func evictions(of pods: ObjectList<Pod>, _ pass: inout ControllerPass)
    -> (now: [Pod], later: [Pod])?
  {
    guard purpose == .turn else {
      let unreadable = pods.unreadable.sorted { $0.key < $1.key }.map(\.value)
      return (pods.filter { !$0.isOfNode && !$0.isOnlyKept } + unreadable, [])
    }
    guard let placement = pass.placement(for: pods) else { return nil }
    // The node that had the last turn is still cordoned, or not Ready yet.
    let cluster = pass.cluster
    let expected = placement.expecting { node in
      guard let member = cluster.node(named: node.fullName), member.isActive else { return false }
      return member.maintenance == nil && cluster.setup.failover.outages[member.id] == nil
    }
    let all = DrainPlan(of: nodeName, for: purpose, pods: pods, expected).evicted
    return (all.filter(placement.hasOtherPlace), all.filter { !placement.hasOtherPlace(for: $0) })
  }

  /// Lets pods come to a Node again whose departure has failed. `NodeController` ends the cordon.
  package func undo(on node: inout Node) {
    if hasCordoned { node.metadata.annotations[Self.cordonAnnotation] = "true" }
    node.remove(.leaving)
  }

  private func isWanted(in cluster: Cluster) -> Bool {
    guard purpose != .departure else { return true }
    guard let member = cluster.node(named: nodeName) else { return false }
    return Self.isPaused(member, in: cluster)
  }

  /// Returns whether a member is in maintenance, or has its turn in a rollout.
  static func isPaused(_ member: Member, in cluster: Cluster) -> Bool {
    if member.maintenance != nil { return true }
    guard let rollout = cluster.setup.rollout, rollout.isMoving else { return false }
    return rollout.position.step?.node == member.id
  }

  private mutating func cordon(_ node: Node, _ pass: inout ControllerPass) {
    hasCordoned = true
    pass.update(node, to: "cordon the Node \(nodeName)") {
      $0.spec.unschedulable = true
      if purpose != .departure { $0.metadata.annotations[Self.cordonAnnotation] = "true" }
    }
  }
}

extension Taint {
  /// Ends the pods of DaemonSets on a node that leaves.
  static let leaving = Taint(key: "muster/leaving", effect: "NoExecute")
}
