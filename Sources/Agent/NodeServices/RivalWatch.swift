import AgentAPI
import Logging
import Membership
import NodeRuntime
import Platform
import Projections

/// Looks for lost nodes that still run a control plane. A node that recovered the cluster at the
/// same time never dials this one.
struct RivalWatch: NodeService {
  let log: any ClusterLog
  let client: any NodeCaller
  /// The hosts of `--peer`.
  let hosts: [String: Host]
  let rivals: Shared<[Alert]>
  let clock: any ServiceClock
  let logger: Logger

  func run() async {
    while await clock.tick(every: .seconds(5)) {
      let version = log.applied.version
      // The search reads all nodes, so it stays off the replica's event loop.
      let lost = log.memberDirectory.recovery == nil ? [] : await log.cluster().lostNodes
      var alerts: [Alert] = []
      for member in lost {
        let address = NodeAddress(member).preferring(hosts)
        guard let answer = try? await client.call(API.standing, at: address, timeout: .seconds(2)),
          answer.cluster == log.memberDirectory.cluster.description
        else { continue }
        alerts.append(Self.alert(about: member, hasRecovered: answer.departure != nil))
      }
      guard !Task.isCancelled else { return }
      if rivals.replace(by: alerts) != alerts {
        for alert in alerts { logger.warning("\(alert.text)") }
      }
      if lost.isEmpty { await log.applied.wait(above: version) }
    }
  }

  func stop() async { rivals.replace(by: []) }

  private static func alert(about member: Member, hasRecovered: Bool) -> Alert {
    Alert(
      kind: Alert.rival,
      text: hasRecovered
        ? "\(member.name) goes on with this cluster as well, separately: what changes on one side"
          + " does not reach the other"
        : "\(member.name) still runs as a member from before the recovery",
      fix: hasRecovered
        ? "keep the side that the workers follow (muster nodes); on the other:"
          + " muster rejoin --force"
        : "muster rejoin --force on \(member.name)")
  }
}
