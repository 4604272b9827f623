import Basics
import FeatureKit
import Logging
import Membership
import Platform
import Rules

/// While this node leads, finds out which machines are missing, and records which are down.
struct OutageDetector: NodeService {
  let log: any ClusterLog
  let isLeading: @Sendable () -> Bool
  let signs: Shared<LastContacts>
  let isUnready: @Sendable (String) -> Bool
  let survey: @Sendable ([NodeID], Cluster) async -> OutageJudge.Answers
  let foundMissing: @Sendable (String) -> Void
  /// Returns whether the log has taken the event.
  let record: @Sendable (FailoverEvent) async -> Bool
  let clock: any ServiceClock

  func run() async {
    var outages = OutageJudge()
    var version: UInt64?
    var members: [NodeID] = []
    var state = FailoverState()
    while await clock.tick(every: OutageJudge.lookInterval) {
      guard isLeading() else {
        outages = OutageJudge()
        continue
      }
      if case let applied = log.applied.version, applied != version {
        let cluster = await log.cluster()
        version = applied
        state = cluster.setup.failover
        members = cluster.nodes.filter(OutageJudge.watches).map(\.id)
      }
      let start = clock.now
      let suspects = signs.withLock { outages.suspects(among: members, state, $0, at: start) }
      guard !suspects.isEmpty else { continue }
      let cluster = await log.cluster()
      let answers = await survey(suspects, cluster)
      let unready = Set(suspects.filter { isUnready(cluster.name(of: $0)) })
      let known = signs.withLock { $0.missing.all(at: clock.now) }
      let down = signs.withLock {
        outages.judge(
          suspects, answers, &$0, in: cluster, unready: unready, from: start, to: clock.now)
      }
      for node in signs.withLock({ $0.missing.all(at: clock.now) }).subtracting(known) {
        foundMissing(cluster.name(of: node))
      }
      for node in down {
        let silence = signs.withLock { $0.knownSilence(of: node, at: clock.now) }
        let since = clock.wall - max(silence, .zero)
        // If this takes long, the others are judged again.
        guard await record(.down(node, since: since)) else { break }
      }
    }
  }
}
