import Basics
import Lifecycle
import Membership
import NodeKit
import Platform
import Projections
import Replication

/// A running control-plane node, as the acts get it.
struct ActingReplica: ReplicaAccess {
  private let node: ControlPlane
  private let agent: RunningNode

  init(_ node: ControlPlane, of agent: RunningNode) {
    self.node = node
    self.agent = agent
  }

  var isRunning: Bool {
    guard case .controlPlane(let current) = agent.mode else { return false }
    return current === node && !node.appliedState.isClosed
  }

  var leader: NodeID? { node.appliedState.leader }
  var appliedIndex: UInt64 { node.appliedIndex }
  var time: Timestamp { node.driver.time.value }
  var memberDirectory: MemberDirectory { node.memberDirectory }

  func cluster() async -> Cluster { await node.cluster() }
  func observed() async -> (cluster: Cluster, health: ObservedHealth) { await node.observed() }
  func confirm(within limit: Duration) async -> Bool { await node.confirm(within: limit) }
  func withdraw(_ id: CommandID) { node.driver.post(.withdraw(id)) }

  func waitForEvent(after index: UInt64, timeout: Duration) async {
    await node.waitForEvent(after: index, timeout: timeout)
  }

  func expectedRefusal(of request: Request) async -> APIError? {
    await CommandSubmitter(agent).expectedRefusal(of: request, on: node)
  }

  func submit(_ request: Request, timeout: Duration) async -> RequestOutcome {
    await node.driver.submit(request, timeout: timeout)
  }
}

/// A running worker, as the acts get it.
struct ActingWorker: WorkerLink {
  let worker: WorkerNode

  var endpoints: EndpointsAnswer { worker.endpoints }

  func depart(_ request: Request, timeout: Duration, ignoresBudgets: Bool) async throws -> (
    RequestOutcome, drain: String?
  ) {
    try await worker.depart(request, timeout: timeout, ignoresBudgets: ignoresBudgets)
  }

  func ownMembership() async throws -> SelfAnswer { try await worker.ask(API.membershipState) }
}
