// Says what is wrong with a node. What is recorded and what is observed now are marked as such.

package import Basics
package import Membership

/// The event that put a node under suspicion.
package struct Suspicion: Hashable, Sendable {
  /// The index of `node.suspected`.
  package var index: UInt64
  /// The name of the leader that had lost contact.
  package var by: String

  package init(index: UInt64, by: String) {
    self.index = index
    self.by = by
  }
}

/// A row of `status` about a node: what the log records beside what is observed now. The JSON
/// lists these rows as `troubles`.
package struct NodeProblem: Codable, Hashable, Sendable {
  /// The name of the node, or the subject of a trouble of the past.
  package var node: String
  /// The recorded problem; nil if there is none.
  package var recorded: String?
  /// What is observed now; nil without an observation.
  package var observed: String?

  package init(node: String, recorded: String? = nil, observed: String?) {
    self.node = node
    self.recorded = recorded
    self.observed = observed
  }

  /// The problem in one line: `n3: recorded: suspected by n1 (index 41, 3m12s ago) · observed by
  /// n1: no contact for 3m15s`.
  package var sentence: String {
    let parts = [recorded.map { "recorded: \($0)" }, observed]
    return "\(node): " + parts.compactMap { $0 }.joined(separator: " · ")
  }

  /// Returns the sentence as a worker's `status` ends with it.
  package func line(on screen: Screen) -> String { screen.wrapped(sentence) + "\n" }

  /// The number of missing entries up to which the leader counts a node as caught up.
  private static let lagLimit: UInt64 = 256
  /// The time without contact after which a node counts as unreachable.
  static let contactTimeout = Duration.seconds(1)

  /// Returns the problems of all control-plane nodes, in the order of joining.
  /// - Parameters:
  ///   - now: the reference time for ages.
  ///   - suspicions: how nodes came under suspicion, as far as known.
  package static func all(
    _ cluster: Cluster, now: Timestamp, observedHealth health: ObservedHealth?,
    suspicions: [NodeID: Suspicion]
  ) -> [NodeProblem] {
    // Without contact to a leader, a node knows nothing about the others.
    let health = health?.hasLeader == true ? health : nil
    let observer = cluster.leader.map { cluster.name(of: $0) } ?? ""
    return cluster.controlPlane.compactMap { member in
      let recorded = recorded(member, now: now, suspicions[member.id])
      let current = health.flatMap { observed(member, $0, cluster.lastIndex) }
      guard recorded != nil || current != nil else { return nil }
      let isSeen = health.map { !$0.unobserved.contains(member.id) } ?? false
      let words = current ?? (isSeen ? contact(member, leads: member.id == cluster.leader) : nil)
      return NodeProblem(
        node: member.name, recorded: recorded,
        observed: words.map { "observed by \(observer): \($0)" })
    }
  }

  private static func recorded(
    _ member: Member, now: Timestamp, _ suspicion: Suspicion?
  ) -> String? {
    func ago(_ since: Timestamp) -> String {
      "\(Age(now - since)) ago"
    }
    var words: [String] = []
    if let since = member.suspectedSince {
      let by = suspicion.map { " by \($0.by) (index \($0.index), \(ago(since)))" }
      words.append("suspected\(by ?? " (\(ago(since)))")")
    }
    if let maintenance = member.maintenance {
      let until = maintenance.until.map { ", until \($0.rfc3339)" } ?? ""
      words.append("in maintenance (begun \(ago(maintenance.since))\(until))")
    }
    if let since = member.replicaLostSince {
      words.append("lacks what it had acknowledged (found \(ago(since)))")
    }
    return words.isEmpty ? nil : words.joined(separator: ", ")
  }

  /// Describes a node in contact. A suspected voter counts again once contact has lasted for a
  /// while, a leader at once.
  private static func contact(_ member: Member, leads: Bool) -> String {
    guard member.isSuspected else { return "in contact" }
    return leads
      ? "it is the leader, so it counts" : "in contact again, and counts once contact is stable"
  }

  private static func observed(_ member: Member, _ health: ObservedHealth, _ last: UInt64)
    -> String?
  {
    // A new node without a role is still joining.
    let fitness = health.observation[member.id]
    guard fitness != .fit, fitness != .unknown, member.datastoreRole != nil || member.isSuspected
    else { return nil }
    // A former worker without a vote is still fetching the log.
    if fitness == .abstaining, member.datastoreRole != .voter, member.replicaLostSince == nil,
      !member.isSuspected
    {
      return nil
    }
    if member.id == health.observer { return words(fitness) }
    guard let observation = health.observations[member.id] else {
      return "no contact since the last election"
    }
    if !observation.ready || (observation.contactAge ?? .zero) >= contactTimeout {
      let age = observation.contactAge.map { " for \(Age($0).precise)" }
      return "no contact\(age ?? "")"
    }
    if observation.isLinkClosed {
      let age = observation.contactAge.map {
        ", last heard from \(Age($0).precise) ago"
      }
      return words(.unlinked) + (age ?? "")
    }
    if fitness == .behind, let index = observation.index, last > index, last - index > lagLimit {
      return "in contact, \(last - index) entries behind"
    }
    return "in contact, but \(words(fitness))"
  }

  private static func words(_ fitness: Fitness) -> String {
    switch fitness {
    case .stalled: "its disk takes no writes"
    case .slow: "its disk is far too slow"
    case .abstaining: "it still lacks events that it had acknowledged"
    case .unlinked: "its link closed"
    case .noDatastore: "it does not count in the datastore"
    case .fit, .behind, .silent, .unknown: "it does not count yet"
    }
  }
}
