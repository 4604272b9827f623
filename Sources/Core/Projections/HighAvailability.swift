// `high-availability: yes` means that there are at least three voters and any one more may fail
// now; it must never be wrong. The log (voters that are not suspected) and the answering node's
// observation, if there is one, must both support it: a voter that is lost in either counts as
// lost. Where muster runs Kubernetes, an API server must be left, too.

import Basics
package import Membership

/// A `Verdict` in words: whether the cluster survives the next failure, and which failures it would
/// not survive. Names are in the order of joining.
package struct HighAvailability: Codable, Hashable, Sendable {
  /// What the log or the observation supports.
  package struct Assessment: Codable, Hashable, Sendable {
    package var isHighlyAvailable: Bool
    /// How many more voters may fail.
    package var canLose: Int
    package var quorumHeld: Bool
    /// The voters that count.
    package var healthy: [String]
  }
  /// What the answering node observes.
  package struct Observed: Codable, Hashable, Sendable {
    package var verdict: Assessment
    /// The observing node's name.
    package var by: String
    /// The age of the observation.
    package var age: Duration
    package var hasLeader: Bool
  }

  /// A failure domain with voters in it.
  package struct Domain: Codable, Hashable, Sendable {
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
  /// The nodes whose loss alone would stop the cluster or its API.
  package var critical: [String]
  /// Nil unless muster runs Kubernetes.
  package var readyAPIServers: [String]?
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
    recorded = summary.assessment(byLog.counted, byLog)
    observed = health.map { health in
      let fit = FaultTolerance(
        voters: summary.voters, outgoing: summary.outgoing,
        healthy: health.observation.nodes { $0 == .fit })
      return Observed(
        verdict: summary.assessment(fit, verdict), by: cluster.name(of: health.observer),
        age: health.age,
        hasLeader: health.hasLeader)
    }
    critical = summary.names(verdict.critical)
    readyAPIServers = verdict.readyAPIServers.map(summary.names)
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
    // Arbiters around one API server survive no loss either, however well they are.
    let isAtBest = cluster.apiServers.count == 1 && verdict.counted.canLose > 0 && verdict.isWorking
    if cluster.controlPlane.count >= 3, cluster.policy.voters >= 3, canLose == 0,
      unobserved.isEmpty,
      !isAtBest
    {
      warning = summary.warning(verdict, hasLeader: health?.hasLeader ?? true)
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
    let verdict = Verdict(cluster, observation ?? Observation(recorded: cluster))
    let critical = verdict.counted.hasQuorum ? verdict.critical : []
    return (summary.assessment(verdict.counted, verdict), summary.names(critical))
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

  func assessment(_ tolerance: FaultTolerance, _ verdict: Verdict) -> HighAvailability.Assessment {
    let canLose = verdict.canLose(with: tolerance)
    return HighAvailability.Assessment(
      isHighlyAvailable: voters.count >= 3 && canLose >= 1, canLose: canLose,
      quorumHeld: tolerance.hasQuorum, healthy: names(tolerance.healthy))
  }

  /// Returns the nodes' names in the order of joining.
  func names(_ ids: [NodeID]) -> [String] {
    let members = cluster.nodes.filter { ids.contains($0.id) }.map(\.name)
    return members + ids.filter { cluster.node($0) == nil }.map { cluster.name(of: $0) }
  }

  func warning(_ verdict: Verdict, hasLeader: Bool) -> String {
    let critical = names(verdict.critical)
    let advice = "see: muster status"
    guard hasLeader else { return "no contact to a leader: nothing can be changed (\(advice))" }
    guard verdict.quorumHeld else {
      return "the quorum is lost: nothing can be changed (\(advice))"
    }
    guard verdict.takesWrites else { return "the datastore takes no writes (\(advice))" }
    guard verdict.servesAPI else { return "no API server is ready (\(advice))" }
    guard !critical.isEmpty else { return "not one more node can be lost (\(advice))" }
    return "not one more node can be lost: losing \(joinedList(critical, "or")) stops the cluster"
      + " (\(advice))"
  }

  func sentence(_ verdict: Verdict) -> String {
    let tolerance = verdict.counted
    let quorumHeld = verdict.quorumHeld
    if quorumHeld, verdict.refusesWrites {
      return "can lose: nothing, the datastore takes no writes"
    }
    // Too few voters count, but enough of them still acknowledge events.
    let isWeak = quorumHeld && !tolerance.hasQuorum
    let isLimited = isWeak || verdict.canLose < tolerance.canLose
    var parts = [
      isLimited ? "can lose: \(counted(verdict.canLose, "more node"))" : lossSentence(tolerance)
    ]
    if quorumHeld, let limit = apiLimit(verdict) { parts.append(limit) }
    let lost = names(verdict.uncounted)
    if !lost.isEmpty, quorumHeld {
      parts.append("\(joinedList(lost, "and")) \(lost.count == 1 ? "does" : "do") not count now")
    }
    if let crowded = crowdedDomain(tolerance) { parts.append(crowded) }
    if !outgoing.isEmpty { parts.append("the voters are changing") }
    return parts.joined(separator: " · ")
  }

  /// Describes the API servers if they survive fewer losses than the voters, or other ones.
  private func apiLimit(_ verdict: Verdict) -> String? {
    guard let ready = verdict.readyAPIServers else { return nil }
    guard let first = ready.first else { return "no API server is ready" }
    if ready.count == 1, !verdict.criticalVoters.contains(first) {
      return "losing \(cluster.name(of: first)), the only ready API server, stops Kubernetes"
    }
    return verdict.canLose < verdict.counted.canLose
      ? "only \(joinedList(names(ready), "and")) have a ready API server" : nil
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
      let alone = cluster.controlPlane.count == 1 ? "the only server" : "the only voter"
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
