// The line that `systemctl status muster` shows.

import NodeOptions
import Platform
import Projections
import Replication

extension Daemon {
  /// Keeps the service manager's line about this node up to date.
  func reportServiceStatus() async {
    var reported = ""
    while !Task.isCancelled {
      // A node that has just started soon finds a leader.
      try? await Task.sleep(for: .seconds(4))
      let status = await serviceStatus()
      if status != reported, !Task.isCancelled { ServiceNotification.send("STATUS=\(status)") }
      reported = status
    }
  }

  private func serviceStatus() async -> String {
    if let unreadiness { return "\(settings.name) is not ready: \(unreadiness)" }
    guard case .controlPlane(let node) = mode else { return "\(settings.name) serves as a worker" }
    if let failure = await datastoreCondition(node, asksPeers: false).failures.first {
      return "\(settings.name) serves, but \(failure.text)"
    }
    let availability = await node.driver.withReplica { replica in
      // Until the leader has reported on the other nodes, the sentence could be false.
      replica.awaitsLeaderReport
        ? nil : HighAvailability(replica.cluster, observedHealth: replica.observedHealth)
    }
    return settings.name + " serves" + (availability.map { " · \($0.sentence)" } ?? "")
  }
}
