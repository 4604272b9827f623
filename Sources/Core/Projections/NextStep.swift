// What an operator most likely needs to do next, in one line, as at the end of `git status`. It is
// empty where nodes recover by themselves or the cluster is already making the change. It never
// advises anything that would split or stop a working cluster.

package import Basics
import Membership

struct NextStep {
  private let cluster: Cluster
  private let availability: HighAvailability
  private let nodes: NodeTable
  private let health: ObservedHealth
  private let now: Timestamp

  /// The time without contact after which a node may be removed or replaced.
  fileprivate static let removalDelay = Duration.seconds(30)

  /// - Parameter now: the reference time for ages.
  init(
    _ cluster: Cluster, _ availability: HighAvailability, _ nodes: NodeTable,
    _ health: ObservedHealth, now: Timestamp
  ) {
    self.cluster = cluster
    self.availability = availability
    self.nodes = nodes
    self.health = health
    self.now = now
  }

  /// The advice without `next:`; nil if there is nothing to do.
  var advice: String? {
    if availability.observed?.hasLeader == false { return leaderlessAdvice }
    // A node that is not observed yet is most likely well.
    if !availability.unobserved.isEmpty { return nil }
    // The cluster finishes a change of roles by itself while it has a quorum.
    if availability.quorumHeld, cluster.joint != nil || cluster.departure != nil { return nil }
    // Nodes in maintenance are expected to be away.
    let away = nodes.rows.filter { $0.state == .maintenance }.map(\.name)
    let lost = nodes.rows.filter {
      availability.uncounted.contains($0.name) && !away.contains($0.name)
    }
    if let full = lost.first(where: { health.observation[$0.id] == .stalled && !isOutOfContact($0) }
    ) {
      return "make room on the disk of \(full.name) (muster doctor there says where)"
    }
    let gone = lost.filter { isOutOfContact($0) }
    if !gone.isEmpty { return replacementAdvice(for: gone) }
    // Nodes that are in contact again or still catching up recover by themselves.
    if !lost.isEmpty { return nil }
    // No majority needs the remaining nodes. The age of their contact is ignored: the leader's
    // report may itself be a second old.
    let unreachable = nodes.rows.filter {
      $0.state != .joining && $0.state != .left && $0.state != .maintenance
        && ($0.agentStatus == .notReady || isLinkClosed($0))
    }
    if !unreachable.isEmpty { return removalAdvice(for: unreachable) }
    if let advice = kubernetesAdvice { return advice }
    if !away.isEmpty {
      return joinedList(away.map { "muster maintenance exit \($0)" }, "and") + ", once "
        + (away.count == 1 ? "its work is done" : "their work is done")
    }
    return growthAdvice
  }

  private var kubernetesAdvice: String? {
    let rows = nodes.rows.filter { $0.reason != nil && $0.state != .maintenance && !$0.isStarting }
    guard let first = rows.first else { return nil }
    if rows.compactMap(\.reason).allSatisfy(NodeRow.isLackOfNetwork) {
      return "install a network plugin (muster doctor on \(first.name) has the command)"
    }
    return "muster doctor on \(first.name) says what its Kubernetes lacks"
  }

  private func isOutOfContact(_ row: NodeRow) -> Bool {
    if row.state == .joining { return false }
    let isOverdue =
      row.role == .controlPlane && (row.contactAge ?? .zero) >= NodeProblem.contactTimeout
    return row.agentStatus == .notReady || isOverdue || isLinkClosed(row)
  }

  private func isLinkClosed(_ row: NodeRow) -> Bool {
    health.observations[row.id]?.isLinkClosed == true
  }

  /// Whether the node has been out of contact for so long that it counts as dead.
  private func isPresumedDead(_ row: NodeRow) -> Bool {
    guard row.agentStatus == .notReady else { return false }
    // A new leader may never have heard from the node. Then the age of the suspicion decides.
    return row.contactAge.map { $0 >= Self.removalDelay }
      ?? (row.role == .worker || row.hasLongBeenSuspected(at: now))
  }

  /// The advice without contact to a leader. The other nodes may still have one, which this node
  /// cannot see. So the text says when to recover; that command asks before it changes anything.
  private var leaderlessAdvice: String {
    let here = nodes.rows.first(where: \.isHere)?.name ?? "this node"
    let count = cluster.voters.count
    let needed = count / 2 + 1
    let others = cluster.nodes(.voter).map(\.name).filter { $0 != here }
    guard !others.isEmpty else { return "muster doctor says what keeps this node from leading" }
    let doctor = "muster doctor here and on \(joinedList(others, "and")) says what is wrong"
    let recovery = "muster recover goes on without them"
    guard count > 1 else {
      return "nothing is decided without \(others[0]): \(doctor); only if it is gone for good,"
        + " muster recover goes on without it"
    }
    return "\(needed) of \(count) voters must reach one another: \(doctor); if muster status on"
      + " \(joinedList(others, "or")) names a leader, the cluster works, and \(here) alone is "
      + "cut off; only if \(count - needed + 1) of them are gone for good, \(recovery)"
  }

  /// Returns the advice for lost voters.
  private func replacementAdvice(for lost: [NodeRow]) -> String {
    let back =
      "bring \(joinedList(lost.map(\.name), "and")) back (muster doctor there says what is wrong)"
    // Without a quorum nothing can be replaced.
    guard availability.quorumHeld, let dead = lost.first(where: isPresumedDead) else { return back }
    return back + "; if \(dead.name) is gone for good: muster join with --replace \(dead.name) on"
      + " the machine that takes its place (muster add-node here makes the string)"
  }

  /// Returns the advice for unreachable nodes that no majority needs.
  private func removalAdvice(for unreachable: [NodeRow]) -> String {
    let back = "bring \(joinedList(unreachable.map(\.name), "and")) back"
    guard let dead = unreachable.first(where: isPresumedDead) else { return back }
    return back + ", or, if \(dead.name) is gone for good: muster remove-node \(dead.name)"
  }

  private var growthAdvice: String? {
    if let lost = cluster.lostNodes.first {
      return "if \(lost.name) comes back: muster rejoin there; if it is gone for good: muster"
        + " remove-node \(lost.name)"
    }
    if let left = nodes.rows.first(where: { $0.state == .left }) {
      return "muster remove-node \(left.name) closes the record of a node that left"
    }
    let count = cluster.controlPlane.count
    guard cluster.policy.voters >= 3 else { return nil }
    guard count < 3 else { return spreadAdvice }
    let workers = nodes.rows.filter { $0.role == .worker && $0.agentStatus == .ready }.prefix(
      3 - count)
    let missing = 3 - count - workers.count
    var steps = [joinedList(workers.map { "muster role \($0.name) control-plane" }, "and")]
    if missing > 0 {
      let others = missing == 1 ? "a third node" : "two more nodes"
      steps.append("muster add-node, and muster join on \(others)")
    }
    return steps.filter { !$0.isEmpty }.joined(separator: ", then ")
      + ": three servers make it highly available"
  }

  private var spreadAdvice: String? {
    guard availability.domains.count > 1,
      availability.domains.contains(where: { $0.isCritical && $0.healthy > 1 })
    else { return nil }
    return "join a server in another failure domain (muster agent --failure-domain)"
  }
}

extension NodeRow {
  /// Whether the node has been suspected for so long that it counts as dead, even if the leader
  /// never heard from it.
  package func hasLongBeenSuspected(at now: Timestamp) -> Bool {
    suspectedSince.map { now - $0 >= NextStep.removalDelay } ?? false
  }
}
