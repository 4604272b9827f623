import AgentAPI
import Components
import Membership
import NIOCore
import NodeRuntime
import Platform
import Projections

/// Sends the problems of this node's Kubernetes components to the control plane again and again,
/// so that `status` and `health` show them on every node. A node without any sends nothing.
struct ComponentReporter: NodeService {
  let ownID: NodeID
  let problems: @Sendable () async -> [Alert]
  let known: Shared<ComponentAlerts>
  /// Returns the other control-plane nodes.
  let servers: @Sendable () -> [NodeAddress]
  let client: any NodeCaller
  let clock: any ServiceClock

  func run() async {
    var (reported, due): ([Alert], UInt64) = ([], 0)
    while await clock.sleep(.seconds(1)) {
      let (alerts, now) = (await problems(), clock.now)
      guard alerts != reported || !alerts.isEmpty && now >= due else { continue }
      (reported, due) = (alerts, now + ComponentAlerts.interval)
      known.withLock { $0.note(alerts, from: ownID, at: now) }
      await withDiscardingTaskGroup { calls in
        for server in servers() {
          calls.addTask {
            _ = try? await client.call(API.alerts(alerts), at: server, timeout: .seconds(1))
          }
        }
      }
    }
  }
}

/// Has the kubelet register again if its Node is deleted.
struct RegistrationWatch: NodeService {
  let supervisor: Supervisor
  let group: any EventLoopGroup

  func run() async { await supervisor.keepRegistered(group: group) }
}
