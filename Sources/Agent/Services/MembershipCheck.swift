import Basics
import NodeKit
import Platform
import Projections

/// Checks this node's own membership with other nodes when it has no contact to a leader or its
/// links keep closing.
///
/// Peers tell a node that was demoted or removed meanwhile, as soon as it dials one. But all nodes
/// that it knew may have become workers, which have no log and accept no links. They ask the
/// control plane for it. By its own log they are control-plane nodes, so it accepts their answer.
struct MembershipCheck: NodeService {
  let cluster: String
  let contact: @Sendable () -> (withoutLeader: Duration, isFlapping: Bool)
  let contactChanges: VersionSignal
  let peers: @Sendable () -> [NodeAddress]
  let client: any NodeCaller
  let notify: NoticeHandler
  /// Takes a peer's alerts about this node.
  let noteAlerts: @Sendable ([Alert]) -> Void
  let clock: any ServiceClock

  /// The time without a leader before a node asks, and the pause between requests.
  private static let delay = Duration.seconds(5)

  func run() async {
    var lastCheck = clock.now
    while await clock.sleep(.seconds(1)) {
      let version = contactChanges.version
      let (withoutLeader, isFlapping) = contact()
      if withoutLeader == .zero, !isFlapping {
        await contactChanges.wait(above: version)
      } else if withoutLeader >= Self.delay || isFlapping,
        clock.now - lastCheck >= Self.delay
      {
        await askPeers()
        lastCheck = clock.now
      }
    }
  }

  /// Asks the known control-plane nodes until one reports a departure or a demotion.
  private func askPeers() async {
    for peer in peers() {
      // A peer that does not answer is asked again in the next round.
      guard
        let answer = try? await client.call(API.membershipState, at: peer, timeout: .seconds(2)),
        answer.cluster == cluster
      else { continue }
      if let departure = answer.departure { return notify(.departed(departure)) }
      if let alerts = answer.alerts, !alerts.isEmpty { noteAlerts(alerts) }
      guard let since = answer.workerSince else { continue }
      return notify(.demoted(DemotionNotice(workerSince: since, endpoints: answer.endpoints)))
    }
  }
}
