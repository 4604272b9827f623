// `high-availability: yes` means that there are at least three voters and any one more may fail
// now; it must never be wrong. The log (voters that are not suspected) and the answering node's
// observation, if there is one, must both support it: a voter that is lost in either counts as
// lost.

package import Membership
import PlainText

/// Whether the cluster survives the next failure, and which failures it would not survive. Names
/// are in the order of joining.
package struct HighAvailability: Hashable, Sendable {
  /// What the log or the observation supports.
  package struct Assessment: Hashable, Sendable {
    package var isHighlyAvailable: Bool
    /// How many more voters may fail.
    package var canLose: Int
    package var quorumHeld: Bool
    /// The voters that count.
    package var healthy: [String]
  }
  /// What the answering node observes.
  package struct Observed: Hashable, Sendable {
    package var verdict: Assessment
    /// The observing node's name.
    package var by: String
    /// The age of the observation.
    package var age: Duration
    package var hasLeader: Bool
  }

  /// A failure domain with voters in it.
  package struct Domain: Hashable, Sendable {
    package var name: String
    package var voters: Int
    /// How many of them count now.
    package var healthy: Int
    /// Whether losing all of the domain would stop the cluster.
    package var isCritical: Bool
  }

  package var isHighlyAvailable: Bool
  /// How many more nodes, whichever they are, may fail without stopping the cluster.
  package var canLose: Int
  package var quorumHeld: Bool
  package var recorded: Assessment
  package var observed: Observed?
  /// The voters whose loss alone would stop the cluster.
  package var critical: [String]
  /// The voters that do not count now.
  package var uncounted: [String]
  /// The uncounted voters that are not observed yet.
  package var unobserved: [String]
  /// Sorted by name.
  package var domains: [Domain]
  /// One line without a newline: `can lose: …`.
  package var sentence: String
  /// The warning at the end of every command while no further node can be lost, in plain ASCII. Nil
  /// if the policy or the number of control-plane nodes allows for no loss anyway.
  package var warning: String?

  /// Judges the log and, if given, what the answering node observes.
  package init(_ cluster: Cluster, observedHealth health: ObservedHealth? = nil) {
    let summary = VoterSummary(cluster)
    recorded = summary.verdict(cluster.healthyVoters)
    var healthy = cluster.healthyVoters
    var acknowledging = healthy
    if let health {
      let observedVoters = health.countedVoters
      observed = Observed(
        verdict: summary.verdict(observedVoters), by: cluster.name(of: health.observer),
        age: health.age, hasLeader: health.hasLeader)
      healthy.formUnion(cluster.certainlyAlive(for: health))
      healthy.formIntersection(observedVoters)
      acknowledging = health.hasLeader ? observedVoters.union(health.acknowledgingNodes) : []
    }
    let both = summary.verdict(healthy)
    isHighlyAvailable = both.isHighlyAvailable
    canLose = both.canLose
    quorumHeld = summary.tolerance(acknowledging).hasQuorum
    let tolerance = summary.tolerance(healthy)
    critical = summary.names(
      (both.quorumHeld ? tolerance : summary.tolerance(acknowledging)).critical)
    uncounted = summary.uncounted(tolerance)
    unobserved = summary.names(
      cluster.healthyVoters.intersection(health?.unobserved ?? []).subtracting(healthy).sorted())
    domains = summary.domains(tolerance)
    sentence =
      if health?.hasLeader == false {
        "can lose: unknown, no contact to a leader"
      } else if !unobserved.isEmpty {
        "can lose: unknown, \(notHeardFrom(unobserved))"
      } else {
        summary.sentence(tolerance, quorumHeld: quorumHeld)
      }
    if cluster.controlPlane.count >= 3, cluster.policy.voters >= 3, canLose == 0, unobserved.isEmpty
    {
      warning = summary.warning(
        critical, quorumHeld: quorumHeld, hasLeader: health?.hasLeader ?? true)
    }
  }
}

extension Cluster {
  /// Returns the node that is certainly alive: the leader, which a majority answered, or without a
  /// leader the observer. Leaders of older releases do not record their own recovery.
  fileprivate func certainlyAlive(for observedHealth: ObservedHealth) -> Set<NodeID> {
    let alive = observedHealth.hasLeader ? leader : observedHealth.observer
    return Set([alive].compactMap { $0 }.filter { node($0)?.replicaLostSince == nil })
  }
}

extension ObservedHealth {
  /// The voters that count for the observer; without a leader, only the observer itself.
  fileprivate var countedVoters: Set<NodeID> {
    hasLeader ? healthyVoters : healthyVoters.intersection([observer])
  }

  /// The nodes that can acknowledge events, even if they do not count yet. Those that are not
  /// observed yet may be well.
  fileprivate var acknowledgingNodes: Set<NodeID> {
    let answering = observations.filter { $0.value.ready && unhealthyReasons[$0.key] == nil }
    let lackDatastore = unhealthyReasons.filter {
      $0.value == .datastore && observations[$0.key]?.ready != false
    }
    return unobserved.union(answering.keys).union(lackDatastore.keys)
  }
}

extension HighAvailability {
  /// Returns what the log alone supports, without the texts: cheaper for many states.
  package static func recorded(_ cluster: Cluster) -> (verdict: Assessment, critical: [String]) {
    let summary = VoterSummary(cluster)
    let healthy = cluster.healthyVoters
    return (summary.verdict(healthy), summary.names(summary.tolerance(healthy).critical))
  }
}

/// Returns a phrase like `n2 and n3 were not heard from yet`.
func notHeardFrom(_ names: [String]) -> String {
  "\(joinedList(names, "and")) \(names.count == 1 ? "was" : "were") not heard from yet"
}

/// Judges and describes the voters of one state.
private struct VoterSummary {
  let cluster: Cluster
  let voters: [NodeID]
  let outgoing: [NodeID]

  init(_ cluster: Cluster) {
    self.cluster = cluster
    voters = cluster.voters
    outgoing = cluster.outgoingVoters
  }

  func tolerance(_ healthy: Set<NodeID>) -> FaultTolerance {
    FaultTolerance(voters: voters, outgoing: outgoing, healthy: healthy)
  }

  func verdict(_ healthy: Set<NodeID>) -> HighAvailability.Assessment {
    let tolerance = tolerance(healthy)
    return HighAvailability.Assessment(
      isHighlyAvailable: voters.count >= 3 && tolerance.canLose >= 1,
      canLose: tolerance.canLose, quorumHeld: tolerance.hasQuorum,
      healthy: names(tolerance.healthy))
  }

  /// Returns the nodes' names in the order of joining.
  func names(_ ids: [NodeID]) -> [String] {
    let members = cluster.nodes.filter { ids.contains($0.id) }.map(\.name)
    return members + ids.filter { cluster.node($0) == nil }.map { cluster.name(of: $0) }
  }

  func warning(_ critical: [String], quorumHeld: Bool, hasLeader: Bool) -> String {
    let advice = "see: muster status"
    guard hasLeader else { return "no contact to a leader: nothing can be changed (\(advice))" }
    guard quorumHeld else { return "the quorum is lost: nothing can be changed (\(advice))" }
    guard !critical.isEmpty else { return "not one more node can be lost (\(advice))" }
    return "not one more node can be lost: losing \(joinedList(critical, "or")) stops the cluster"
      + " (\(advice))"
  }

  func uncounted(_ tolerance: FaultTolerance) -> [String] {
    names(Set(voters + outgoing).subtracting(tolerance.healthy).sorted())
  }

  func sentence(_ tolerance: FaultTolerance, quorumHeld: Bool) -> String {
    // Too few voters count, but enough of them still acknowledge events.
    let isWeak = quorumHeld && !tolerance.hasQuorum
    var parts = [isWeak ? "can lose: 0 more nodes" : lossSentence(tolerance)]
    let lost = uncounted(tolerance)
    if !lost.isEmpty, quorumHeld {
      parts.append("\(joinedList(lost, "and")) \(lost.count == 1 ? "does" : "do") not count now")
    }
    if let crowded = crowdedDomain(tolerance) { parts.append(crowded) }
    if !outgoing.isEmpty { parts.append("the voters are changing") }
    return parts.joined(separator: " · ")
  }

  private func lossSentence(_ tolerance: FaultTolerance) -> String {
    let healthy = names(tolerance.healthy)
    guard tolerance.hasQuorum else {
      let worst = tolerance.halves.min { $0.margin < $1.margin }
      return "can lose: nothing, the quorum is lost: \(worst?.healthy.count ?? 0) of"
        + " \(counted(worst?.voters.count ?? 0, "voter")) count"
        + "\(worst?.healthy.count == 1 ? "s" : ""), \(worst?.needed ?? 1) needed"
    }
    if tolerance.canLose > 0 {
      let more = tolerance.canLose + 1
      return "can lose: \(counted(tolerance.canLose, "more node"))"
        + " (any of \(healthy.joined(separator: " "))) · losing \(more) of them"
        + " \(outgoing.isEmpty ? "stops" : "may stop") the cluster"
    }
    let critical = names(tolerance.critical)
    if voters.count == 1, outgoing.isEmpty { return singleVoterSentence(critical.first ?? "") }
    return "can lose: 0 more nodes · losing \(joinedList(critical, "or")) stops the cluster"
  }

  private func singleVoterSentence(_ voter: String) -> String {
    let standbys = cluster.nodes(.standby).map(\.name)
    if standbys.isEmpty {
      let alone = cluster.controlPlane.count == 1 ? "the only control-plane node" : "the only voter"
      return "can lose: 0 more nodes · losing \(voter), \(alone), stops the cluster"
    }
    return "can lose: 0 more nodes · losing \(voter), the only voter, stops the cluster;"
      + " \(standbys.count == 1 ? "its standby" : "its standbys") \(joinedList(standbys, "and"))"
      + " may lack"
      + " what was in flight"
  }

  /// Describes the domains whose loss takes several votes and stops the cluster; nil if there are
  /// none.
  private func crowdedDomain(_ tolerance: FaultTolerance) -> String? {
    let domains = domains(tolerance)
    let crowded = domains.filter { $0.isCritical && $0.healthy > 1 }
    guard domains.count > 1, outgoing.isEmpty, !crowded.isEmpty else { return nil }
    let words = crowded.map { "failure domain \($0.name) holds \($0.healthy)" }
    return "\(words.joined(separator: ", ")) of \(voters.count) votes"
  }

  /// Returns the domains of all voters, of both halves of a joint configuration, sorted by name.
  func domains(_ tolerance: FaultTolerance) -> [HighAvailability.Domain] {
    func domain(_ id: NodeID) -> String { cluster.node(id)?.record.failureDomain ?? "" }
    let fatal = Set(tolerance.fatalDomains(domain))
    let healthy = Set(tolerance.healthy)
    let all = Dictionary(grouping: Set(voters + outgoing), by: domain)
    return all.keys.sorted().map { name in
      HighAvailability.Domain(
        name: name, voters: all[name]?.count ?? 0,
        healthy: all[name]?.count { healthy.contains($0) } ?? 0, isCritical: fatal.contains(name))
    }
  }
}
