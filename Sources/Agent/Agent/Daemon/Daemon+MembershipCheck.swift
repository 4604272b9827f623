// Checks this node's own membership with other nodes when it has no contact to a leader or its
// links keep closing.
//
// Peers tell a node that was demoted or removed meanwhile, as soon as it dials one. But all nodes
// that it knew may have become workers, which have no log and accept no links. They ask the control
// plane for it. By its own log they are control-plane nodes, so it accepts their answer.

import AgentAPI
import Logging
import Membership
import NIOHTTP1
import NodeFiles
import NodeOptions
import Platform
import Replication

extension Daemon {
  /// The time without a leader before a node asks, and the pause between requests.
  private static let patience = Duration.seconds(5)

  /// Checks this node's membership whenever something is wrong, for as long as this control-plane
  /// node runs.
  func beginInquiries(_ node: ControlPlane) {
    Task {
      var lastCheck = MonotonicClock.now()
      while case .controlPlane(let current) = mode, current === node, !node.appliedState.isClosed {
        try? await Task.sleep(for: .seconds(1))
        let now = MonotonicClock.now()
        let isTroubled =
          node.appliedState.timeWithoutLeader >= Self.patience || node.appliedState.hasFlappingLinks
        guard isTroubled, now - lastCheck >= Self.patience.nanoseconds
        else {
          continue
        }
        await inquire(node)
        lastCheck = MonotonicClock.now()
      }
    }
  }

  /// Asks the known control-plane nodes until one reports a departure or a demotion.
  private func inquire(_ node: ControlPlane) async {
    guard let ownID = file.nodeID else { return }
    for peer in node.appliedState.directory.peers(without: ownID) {
      let address = settings.addressOverride(for: peer.cluster, of: peer.name) ?? peer.cluster
      guard let answer = await membershipStatus(at: address, key: peer.key) else { continue }
      if let departure = answer.departure { return await learnOfDeparture(departure) }
      if let alerts = answer.alerts, !alerts.isEmpty { node.appliedState.noteAlerts(alerts) }
      guard let since = answer.workerSince else { continue }
      return await learnOfDemotion(
        DemotionNotice(workerSince: since, endpoints: answer.endpoints))
    }
  }

  /// Returns what the node with that key says about this one; nil if it does not answer.
  private func membershipStatus(at address: Address, key: Digest) async -> SelfAnswer? {
    guard
      let bytes = try? await client.call(
        .GET, "/v1/self", at: address, key: key, timeout: .seconds(2)),
      let answer = try? JSON.decode(SelfAnswer.self, bytes), answer.cluster == file.cluster
    else { return nil }
    return answer
  }
}
