// `high-availability: yes` means that there are at least three voters and any one more may fail
// now; it must never be wrong. The log (voters that are not suspected) and the answering node's
// observation, if there is one, must both support it: a voter that is lost in either counts as
// lost.

package import Membership
import PlainText

/// A `Verdict` in words: whether the cluster survives the next failure, and which failures it would
/// not survive. Names are in the order of joining.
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

  package let verdict: Verdict
  /// Why a moment of the past may have been worse than the verdict. It promises nothing then.
  package internal(set) var doubt: String?
  package var isHighlyAvailable: Bool { verdict.isHighlyAvailable && doubt == nil }
  /// `yes`, `no` or, only for the past, `unknown`.
  package var answer: String { verdict.isHighlyAvailable ? doubt == nil ? "yes" : "unknown" : "no" }
  /// How many more nodes, whichever they are, may fail without stopping the cluster.
  package var canLose: Int { doubt == nil ? verdict.canLose : 0 }
  package var quorumHeld: Bool { verdict.quorumHeld && doubt == nil }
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
    let byLog = Verdict(cluster, Observation(recorded: cluster))
    let verdict = health.map { Verdict(cluster, $0.observation) } ?? byLog
    self.verdict = verdict
    recorded = summary.assessment(byLog.counted)
    observed = health.map { health in
      let fit = FaultTolerance(
        voters: summary.voters, outgoing: summary.outgoing,
        healthy: health.observation.nodes { $0 == .fit })
      return Observed(
        verdict: summary.assessment(fit), by: cluster.name(of: health.observer), age: health.age,
        hasLeader: health.hasLeader)
    }
    critical = summary.names(verdict.critical)
    uncounted = summary.names(verdict.uncounted)
    unobserved = summary.names(verdict.unobserved)
    domains = summary.domains(verdict.counted)
    sentence =
      if health?.hasLeader == false {
        "can lose: unknown, no contact to a leader"
      } else if let health, health.lacksRoles {
        "can lose: unknown, \(cluster.name(of: health.observer)) lacks the newest change of roles"
      } else if !unobserved.isEmpty {
        "can lose: unknown, \(notHeardFrom(unobserved))"
      } else {
        summary.sentence(verdict)
      }
    if cluster.controlPlane.count >= 3, cluster.policy.voters >= 3, canLose == 0, unobserved.isEmpty
    {
      warning = summary.warning(
        critical, quorumHeld: quorumHeld, hasLeader: health?.hasLeader ?? true)
    }
  }
}

extension HighAvailability {
  /// Returns what the log alone supports, without the texts: cheaper for many states.
  /// - Parameter observation: What the log supports, if later events have added to that.
  package static func recorded(_ cluster: Cluster, _ observation: Observation? = nil) -> (
    verdict: Assessment, critical: [String]
  ) {
    let summary = VoterSummary(cluster)
    let counted = Verdict(cluster, observation ?? Observation(recorded: cluster)).counted
    return (summary.assessment(counted), summary.names(counted.critical))
  }
}

/// Returns a phrase like `n2 and n3 were not heard from yet`.
func notHeardFrom(_ names: [String]) -> String {
  "\(joinedList(names, "and")) \(names.count == 1 ? "was" : "were") not heard from yet"
}

/// Describes the voters of one state.
private struct VoterSummary {
  let cluster: Cluster
  let voters: [NodeID]
  let outgoing: [NodeID]

  init(_ cluster: Cluster) {
    self.cluster = cluster
    voters = cluster.voters
    outgoing = cluster.outgoingVoters
  }

  func assessment(_ tolerance: FaultTolerance) -> HighAvailability.Assessment {
    HighAvailability.Assessment(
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

  func sentence(_ verdict: Verdict) -> String {
    let tolerance = verdict.counted
    let quorumHeld = verdict.quorumHeld
    // Too few voters count, but enough of them still acknowledge events.
    let isWeak = quorumHeld && !tolerance.hasQuorum
    var parts = [isWeak ? "can lose: 0 more nodes" : lossSentence(tolerance)]
    let lost = names(verdict.uncounted)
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
