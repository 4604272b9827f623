// Problems of Kubernetes components, which `status` and `health` show on every node. A node with
// problems sends them to the control plane again and again. A node without any sends nothing.

import AgentAPI
import Components
import Membership
import NIOHTTP1
import NodeFiles
import NodeOptions
import Platform
import Projections
import Synchronization

/// The last problems that each node reported. A value; its caller passes the time.
struct ComponentAlerts: Sendable {
  /// The time between two reports, in nanoseconds. A report counts for three times as long.
  static let interval: UInt64 = 5_000_000_000
  private var reports: [NodeID: (alerts: [Alert], at: UInt64)] = [:]

  mutating func note(_ alerts: [Alert], from node: NodeID, at now: UInt64) {
    let shown = alerts.prefix(Component.allCases.count).map {
      Alert(
        kind: Alert.kubernetes,
        text: escapedForDisplay(String($0.text.prefix(2000)), keeping: "\n"),
        fix: escapedForDisplay(String($0.fix.prefix(500))))
    }
    reports[node] = shown.isEmpty ? nil : (shown, now)
  }

  mutating func current(at now: UInt64) -> [Alert] {
    reports = reports.filter { now < $0.value.at + 3 * Self.interval }
    return reports.sorted { $0.key < $1.key }.flatMap(\.value.alerts)
  }
}

extension Daemon {
  func reportProblems(of supervisor: Supervisor) async {
    var (reported, due): ([Alert], UInt64) = ([], 0)
    while (try? await Task.sleep(for: .seconds(1))) != nil {
      let (alerts, now) = (await supervisor.answer.alerts(on: settings.name), MonotonicClock.now())
      guard alerts != reported || !alerts.isEmpty && now >= due, let own = file.nodeID,
        let body = try? JSON.encode(alerts)
      else { continue }
      (reported, due) = (alerts, now + ComponentAlerts.interval)
      componentAlerts.withLock { $0.note(alerts, from: own, at: now) }
      await withDiscardingTaskGroup { calls in
        for server in controlPlaneServers where server.node != file.node {
          guard let address = Address(server.cluster), let key = Digest(server.key) else {
            continue
          }
          calls.addTask {
            _ = try? await self.client.call(
              .POST, "/v1/kubernetes/alerts", at: address, key: key, body: body,
              timeout: .seconds(1))
          }
        }
      }
    }
  }

  private var controlPlaneServers: [EndpointsAnswer.ListedServer] {
    switch mode {
    case .controlPlane(let node): node.appliedState.directory.endpoints.servers
    case .worker(let worker): worker.endpoints.servers
    case .starting, .departed: []
    }
  }
}
