import AgentAPI
import Logging
import Membership
import NodeRuntime
import Platform
import Projections

/// Sends the problems of this node's components and controllers to the control plane again and
/// again, so that `status` and `health` show them on every node. A node without any sends nothing.
struct ComponentReporter: NodeService {
  let ownID: NodeID
  let problems: @Sendable () async -> [Alert]
  let known: Shared<ComponentAlerts>
  /// Returns the other control-plane nodes.
  let servers: @Sendable () -> [NodeAddress]
  let client: any NodeCaller
  let clock: any ServiceClock
  let logger: Logger

  private static let interval = Duration.seconds(1)
  private static let callLimit = Duration.seconds(1)

  func run() async {
    var reported: [Alert] = []
    var nextReport: UInt64 = 0
    while await clock.tick(every: Self.interval) {
      let alerts = await problems()
      let now = clock.now
      let mustRepeat = !alerts.isEmpty && now >= nextReport
      guard alerts != reported || mustRepeat else { continue }
      reported = alerts
      nextReport = now + ComponentAlerts.interval
      known.withLock { $0.note(alerts, from: ownID, at: now) }
      await withDiscardingTaskGroup { calls in
        for server in servers() {
          calls.addTask { await send(alerts, to: server) }
        }
      }
    }
  }

  private func send(_ alerts: [Alert], to server: NodeAddress) async {
    do { _ = try await client.call(API.alerts(alerts), at: server, timeout: Self.callLimit) } catch
    {
      logger.debug("the problems of the components did not reach \(server.address): \(error)")
    }
  }
}
