import Basics
import Membership

/// Takes the pods of one node out of their Services before muster ends them, and has those replaced
/// that a failover would move. It runs for as long as the command that needs it.
///
/// The containers still answer meanwhile. Nothing has to be undone: a kubelet that starts reports
/// its Node and its pods as they are.
package struct WithdrawalController: Controller {
  /// The time that kube-proxy gets on all nodes to follow the EndpointSlices.
  private static let proxyDelay = Duration.seconds(3)
  /// How long a write that fails, as for one namespace's webhook, keeps all pods from moving.
  private static let patience = Duration.seconds(5)

  /// What the first pass has found.
  private struct Start {
    let time: Instant
    let pods: [Pod]
    /// The disruption budgets that the end of those pods breaks.
    let budgets: [String]
  }

  package let name: String = "withdrawal"
  package let needsLeadership: Bool = false
  private let nodeName: String
  private let movesPods: Bool
  private var start: Start?
  /// Since when no Service leads to the pods.
  private var divertedAt: Instant?
  /// The full names of the pods that it has tried to delete, and of those that are not deleted.
  private var movable: Set<String> = []
  private var remaining: Set<String> = []
  /// Whether the pods may end now.
  package private(set) var isFinished: Bool = false

  package init(node: String, movesPods: Bool) {
    nodeName = node
    self.movesPods = movesPods
  }

  package mutating func plan(_ pass: inout ControllerPass) {
    // One after the other, each list would wait for a pass of its own.
    let lists = (
      pass.list(Node.all), pass.list(Pod.on(node: nodeName)), pass.list(EndpointSlice.allOfPods),
      pass.list(PodDisruptionBudget.all)
    )
    guard case (let nodes?, let pods?, let slices?, let budgets?) = lists else { return }
    let running = pods.filter { !$0.hasFinished && !$0.metadata.isEnding }
    remaining = Set(running.map(\.fullName))
    let broken = budgets.filter { $0.forbidsEnd(of: running) }.map(\.fullName)
    let first = start ?? Start(time: pass.now, pods: running, budgets: broken)
    start = first

    // The taint comes before the deletions, or the new pods might be given the same node.
    if let node = nodes[nodeName] {
      pass.markUnreachable(node, because: "muster has stopped its pods")
    }
    pass.markUnready(pods.filter(\.isReady), reason: "NodeStopped")
    let isDiverted = pass.withdrawEndpoints(on: nodeName, from: slices) && pass.changes.isEmpty
    if movesPods, isDiverted || pass.hasPassed(first.time + Self.patience) { move(running, &pass) }
    guard isDiverted else { return }

    let since = divertedAt ?? pass.now
    divertedAt = since
    let hadTraffic = first.pods.contains(where: \.isReady)
    let isFollowed = !hadTraffic || pass.hasPassed(since + Self.proxyDelay)
    isFinished = isFollowed && pass.isComplete && pass.changes.isEmpty
  }

  private mutating func move(_ pods: [Pod], _ pass: inout ControllerPass) {
    guard let placement = pass.placement(for: pods) else { return }
    let candidates = pods.filter { placement.failover(of: $0) == .isReplaced }
    for pod in pass.replaceable(among: candidates) {
      movable.insert(pod.fullName)
      pass.change("delete the pod \(pod.fullName) on \(nodeName)", .write(.delete, pod))
    }
  }

  /// What has become of the pods: a line for the operator about each group.
  package var summary: [String] {
    guard let start else { return [] }
    let moved = movable.subtracting(remaining)
    let staying = start.pods.filter { !moved.contains($0.fullName) }
    let groups = [
      ("these pods start on other nodes", moved.sorted()),
      ("these pods do not move, and are down", staying.filter { !$0.isOfNode }.map(\.fullName)),
      ("these pods belong to the node, and are down", staying.filter(\.isOfNode).map(\.fullName)),
      ("warning: the pods end despite these disruption budgets", start.budgets),
    ]
    return groups.filter { !$1.isEmpty }.map { title, names in
      "\(title): " + names.map { escapedForDisplay($0) }.joined(separator: ", ")
    }
  }
}
