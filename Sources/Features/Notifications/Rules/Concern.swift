package import Basics
package import Membership
import Projections

/// A member of the set that messages follow: an open trouble, or the lack of a quorum.
package struct Concern: Equatable, Sendable {
  /// What it means for the owner. The worst comes last.
  package enum Impact: Comparable, Sendable {
    case alert, backups, worker, server, highAvailability, site, api, writes, quorum

    /// Whether users feel it now.
    package var isOutage: Bool { self >= .site }

    var words: String {
      switch self {
      case .alert: "something fails"
      case .backups: "backups fail"
      case .worker: "a worker less"
      case .server: "a server less"
      case .highAvailability: "no high availability"
      case .site: "a site is down"
      case .api: "no Kubernetes API"
      case .writes: "no writes"
      case .quorum: "no quorum"
      }
    }
  }

  /// The log cannot record this trouble, so its index is 0.
  static let noQuorum = Trouble.Key(Trouble.noLeader, of: Trouble.wholeCluster)

  package var trouble: Trouble
  /// The index of its first event.
  package var index: UInt64
  package var impact: Impact
  /// Whether it calls for no alarm now: planned work or another member explains it.
  package var isExcused = false
  /// How often it has begun within an hour.
  package var occurrences = 1

  package init(_ trouble: Trouble, at index: UInt64, impact: Impact) {
    self.trouble = trouble
    self.index = index
    self.impact = impact
  }

  /// Returns the open troubles of a cluster, the worst first.
  package static func all(in cluster: Cluster, at now: Timestamp) -> [Concern] {
    let open = cluster.troubles.open.map(\.trouble)
    return cluster.troubles.open.map { entry in
      let trouble = entry.trouble
      var concern = Concern(trouble, at: entry.index, impact: impact(of: trouble, in: cluster))
      concern.isExcused =
        [Trouble.away, Trouble.siteDeleted].contains(trouble.key.condition)
        || cluster.isPlanned(trouble, at: now) || open.contains { $0.explains(trouble) }
      concern.occurrences = cluster.troubles.failures { $0 == trouble.key }
      return concern
    }
    .sorted { ($0.impact, $1.index) > ($1.impact, $0.index) }
  }

  /// Returns the concern of a server that has no quorum.
  /// - Parameters:
  ///   - answering: the other servers that it reaches.
  ///   - stopped: the names of the nodes that have announced a stop.
  package static func noQuorum(
    on own: NodeID, in cluster: Cluster, answering: Set<NodeID>, stopped: [String],
    lack: QuorumWatch.Lack, at now: Timestamp
  ) -> Concern {
    let name = cluster.name(of: own)
    let silent = cluster.controlPlane.filter { $0.id != own && !answering.contains($0.id) }
    let cause =
      silent.isEmpty
      ? "\(name) misses no server, so a disk may hang or be full"
      : "\(name) gets no answer from \(joinedList(silent.map(\.name).sorted(), "and"))"
    let trouble = Trouble(
      noQuorum, cause: "\(cause). Unless other servers have a quorum, the cluster takes no writes",
      fix: "on \(name): muster status", since: lack.since)
    var concern = Concern(trouble, at: 0, impact: .quorum)
    let voters = silent.filter { cluster.voters.contains($0.id) }
    // If a majority answers, something else has failed, too.
    concern.isExcused =
      !voters.isEmpty && 2 * voters.count >= cluster.voters.count
      && voters.allSatisfy { voter in
        let key = Trouble.Key(Trouble.server, of: voter.name)
        let start = cluster.troubles[key]?.trouble.since ?? lack.othersAwaySince
        return stopped.contains(voter.name)
          || cluster.excusesAbsence(of: voter.id, since: start, at: now)
      }
    concern.occurrences += cluster.troubles.failures { $0.subject == name }
    return concern
  }

  private static func impact(of trouble: Trouble, in cluster: Cluster) -> Impact {
    switch trouble.key.condition {
    case Trouble.writes: return .writes
    case Trouble.api: return .api
    case Trouble.site: return .site
    case Trouble.worker: return .worker
    case Trouble.server:
      let isVoter = cluster.voters.contains { $0 == trouble.node }
      let isNeeded = isVoter && !HighAvailability(cluster).isHighlyAvailable
      return isNeeded && cluster.voters.count >= 3 ? .highAvailability : .server
    default: return trouble.isAboutBackups ? .backups : .alert
    }
  }
}

extension Trouble {
  /// Whether a component of its node fails, or a probe there.
  package var isAboutComponents: Bool { isProbe || key.condition == ConditionID.components.name }

  private var isProbe: Bool { key.condition.hasSuffix("-probe") }

  /// Returns whether another trouble adds nothing: there is no API to ask about the workloads, its
  /// node is silent, or it is a probe and a component of its node fails.
  fileprivate func explains(_ other: Trouble) -> Bool {
    if key.condition == Trouble.api, other.key.condition == ConditionID.workloads.name {
      return true
    }
    guard other.followsFromAbsence, other.node == node, other.key != key else { return false }
    // These say that applications wait for the owner.
    if ConditionID.ofDeadMachine.contains(other.key.condition) { return false }
    return isSilence || isAboutComponents && !isProbe && other.isProbe
  }
}
