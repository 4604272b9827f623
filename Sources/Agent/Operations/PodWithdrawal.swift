import Basics
import FeatureKit
import Kubernetes
package import Membership
package import NodeKit
import Platform
import Rules

/// Takes a node's pods out of their Services before muster ends them without a drain.
package struct PodWithdrawal: NodeOperation {
  /// The time for the writes to Kubernetes.
  private static let writeLimit = Duration.seconds(15)
  /// How long a node waits for a server. Its pods end in any case.
  private static let limit = Duration.seconds(25)

  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Withdraws the pods of this node, and reports what becomes of them.
  package func withdrawOwn(_ request: WithdrawalRequest, report: ProgressHandler) async {
    guard PodRemoval.hasWork(in: directory), let id = file.nodeID else { return }
    let lines: [String]
    do {
      lines = try await TimeLimit.require(Self.limit, of: "the control plane") {
        try await access.askControlPlane(API.withdrawPods(request), timeout: Self.limit) {
          try await withdraw(id, request)
        }
      }
    } catch {
      lines = [Self.warning("\(error)")]
    }
    for line in lines { report(ProgressLine(progress: line)) }
  }

  /// Withdraws the pods of a member, on a server.
  /// - Returns: lines for the operator.
  package func withdraw(_ id: NodeID, _ request: WithdrawalRequest) async throws -> [String] {
    let node = try agent.controlPlane("take pods out of their Services")
    // No other node sends requests, or could take a pod.
    guard await node.cluster().activeCount > 1 else { return [] }
    guard await node.driver.confirm(timeout: .seconds(4)) else {
      throw Failure("the cluster has no quorum", .timedOut)
    }
    let cluster = await node.cluster()
    let servers = cluster.apiServers.filter { $0.apiserverReady && !$0.isSuspected }
    guard !servers.isEmpty else { throw Failure("no API server is ready") }
    guard let controllers = node.kubernetes.value?.controllers else {
      throw Failure("\(settings.name) does not reach Kubernetes yet", .timedOut)
    }
    let obstacle = request.movesPods ? Self.obstacle(toMovingOff: id, in: cluster, servers) : nil
    var withdrawal = WithdrawalController(
      node: cluster.name(of: id), movesPods: request.movesPods && obstacle == nil)
    let failure = await controllers.run(&withdrawal, for: Self.writeLimit)
    var lines = withdrawal.summary
    if let obstacle, !lines.isEmpty { lines.insert("note: no pod moves, since \(obstacle)", at: 0) }
    if let failure { lines.append(Self.warning("\(failure)")) }
    return lines
  }

  private static func warning(_ reason: String) -> String {
    "warning: the pods end, but may stay in their Services: \(reason)"
  }

  private static func obstacle(toMovingOff id: NodeID, in cluster: Cluster, _ servers: [Member])
    -> String?
  {
    let name = cluster.name(of: id)
    if !cluster.setup.failsOver { return "the setting failover is off" }
    if OutageJudge.mayBeAway(id, in: cluster) { return "\(name) is in maintenance" }
    // Without an API server, no new pod would start.
    return servers.contains { $0.id != id } ? nil : "\(name) has the last API server"
  }
}
