import Basics
import FeatureKit
import Logging
import Membership
import NodeKit
import Platform
import Projections

/// Sends this node's failing conditions to the control plane again and again, so that `status` and
/// `health` show them on every node. A node without any sends nothing.
struct ConditionReporter: NodeService {
  let board: ConditionBoard
  /// Returns the other control-plane nodes.
  let servers: @Sendable () -> [NodeAddress]
  /// Returns the client with the node's present key.
  let client: @Sendable () -> any NodeCaller
  let clock: any ServiceClock
  let logger: Logger

  private static let interval = Duration.seconds(1)
  private static let callLimit = Duration.seconds(1)

  func run() async {
    var reported: [Alert] = []
    var nextReport = Instant.zero
    while await clock.tick(every: Self.interval) {
      let alerts = board.report
      let now = clock.now
      let mustRepeat = !alerts.isEmpty && now >= nextReport
      guard alerts != reported || mustRepeat else { continue }
      reported = alerts
      nextReport = now + ConditionBoard.reportInterval
      await withDiscardingTaskGroup { calls in
        for server in servers() {
          calls.addTask { await send(alerts, to: server) }
        }
      }
    }
  }

  private func send(_ alerts: [Alert], to server: NodeAddress) async {
    do {
      _ = try await client().call(API.alerts(alerts), at: server, timeout: Self.callLimit)
    } catch {
      logger.debug("this node's alerts did not reach \(server.address): \(error)")
    }
  }
}
