// What happens to a node's vote and leadership when it enters or leaves maintenance.

package import Basics
package import Membership

/// What an operator needs to know before switching off a node.
package struct VoteHandover: Hashable, Sendable {
  /// How far the handover has come.
  package enum Outcome: Sendable {
    /// Nothing is left to do. A node in maintenance may be switched off.
    case done
    /// The vote or the leadership is still moving.
    case underWay
    /// The cluster would stop without the node, although it has other control-plane nodes.
    case indispensable
  }

  package private(set) var outcome = Outcome.done
  /// Whether a node that becomes fit within moments could still lead to a better result.
  package private(set) var mayImprove = false
  /// One sentence for the operator.
  package private(set) var sentence = ""

  /// The exit code of a command that ends with this result.
  package var exitCode: ExitStatus {
    switch outcome {
    case .done: .success
    case .underWay: .timedOut
    case .indispensable: .dangerous
    }
  }

  package init(_ member: Member, _ cluster: Cluster, _ observation: Observation) {
    if !member.isControlPlane {
      sentence = "\(member.name) is a worker: it holds no vote"
    } else if member.maintenance == nil {
      judgeReturn(of: member, cluster)
    } else if let step = Self.pendingStep(for: member, cluster, observation) {
      outcome = .underWay
      sentence =
        "do not switch off \(member.name) yet: \(step). To wait again, repeat the command; to see "
        + "what is missing: muster status"
    } else {
      judgeAbsence(of: member, cluster, observation)
    }
  }

  /// Returns what the cluster still does before it can spare a node; nil if nothing is left.
  private static func pendingStep(
    for member: Member, _ cluster: Cluster, _ observation: Observation
  )
    -> String?
  {
    if cluster.joint != nil { return "the voters are still changing" }
    guard observation.hasLeader, let leader = cluster.leader else { return "no leader is known" }
    if !Verdict(cluster, observation).unobserved.isEmpty { return "not all voters were heard from" }
    if RolePolicy.next(cluster, leader: leader, observation: observation)?.joint == true {
      return "the voters are about to change"
    }
    guard leader == member.id,
      let successor = RolePolicy.successor(cluster, leader: leader, observation: observation),
      RolePolicy.shouldTransferLeadership(
        cluster, leader: leader, to: successor, observation: observation)
    else { return nil }
    return "it still leads"
  }

  private mutating func judgeReturn(of member: Member, _ cluster: Cluster) {
    let name = member.name
    if cluster.joint != nil {
      outcome = .underWay
      sentence = "the voters are still changing. To see what is missing: muster status"
    } else if let borrower = member.voteLentTo {
      mayImprove = true
      sentence =
        "\(name) has no vote yet: \(cluster.name(of: borrower)) still votes in its place;"
        + " the vote returns once \(name) is in contact and caught up"
    } else {
      let role = member.datastoreRole
      sentence = role == .voter ? "\(name) votes" : "\(name) is a \(role?.name ?? "newcomer")"
    }
  }

  private mutating func judgeAbsence(
    of member: Member, _ cluster: Cluster, _ observation: Observation
  ) {
    let name = member.name
    let others = cluster.controlPlane.filter { $0.id != member.id }
    let without = Verdict(cluster, observation.without([member.id]))
    guard others.isEmpty || without.acknowledgesWrites else {
      outcome = .indispensable
      mayImprove = true
      let obstacles = others.compactMap { other in
        let state =
          observation[other.id].problem ?? other.maintenance.map { _ in "is in maintenance" }
        return state.map { "\(other.name) \($0)" }
      }
      let reason =
        obstacles.isEmpty ? "no other node can take its vote" : joinedList(obstacles, "and")
      sentence =
        "do not switch off \(name): the cluster takes no writes without it, because \(reason). To "
        + "end its maintenance: muster maintenance exit \(name)"
      return
    }
    if !without.servesAPI, observation.isAPIReady(on: member), cluster.apiServers.count > 1 {
      outcome = .indispensable
      mayImprove = true
      sentence =
        "do not switch off \(name): it has the only ready API server, so Kubernetes stops without "
        + "it. To end its maintenance: muster maintenance exit \(name)"
      return
    }
    guard member.datastoreRole == .voter else {
      let borrower = member.voteLentTo.map { "\(cluster.name(of: $0)) votes in its place" }
      sentence =
        "\(name) may be switched off: \(borrower ?? "it holds no vote")"
        + (without.servesAPI ? "" : "; while it is off, no API server is ready")
      return
    }
    let leads = cluster.leader == member.id
    mayImprove =
      leads && !others.isEmpty
      || others.contains { $0.datastoreRole != .voter && $0.maintenance == nil }
    let away = cluster.controlPlane.filter { $0.maintenance != nil }.map(\.id)
    let rest = Verdict(cluster, observation.without(away))
    let cost =
      if !rest.acknowledgesWrites || !rest.servesAPI && !others.isEmpty {
        "if all nodes in maintenance are switched off, the cluster stops"
      } else if rest.canLose == 0 {
        "while it is off, not one more node can be lost"
      } else {
        "while it is off, \(rest.canLose) more can be lost"
      }
    sentence =
      "\(name) keeps its vote\(leads ? " and leads" : ""): no fit node can take it; \(cost)"
  }
}
