import Basics
import Fakes
import Membership
import NodeKit
import Platform
import Projections
import Replication

@testable import Lifecycle

/// A control-plane node's view of a `FakeLog`, which never lags.
struct FakeReplica: ReplicaAccess {
  let node: FakeAgent
  let log: FakeLog

  var isRunning: Bool { node.log === log && node.file.role == .controlPlane }
  var leader: NodeID? { log.hasQuorum ? log.cluster.leader : nil }
  var appliedIndex: UInt64 { log.cluster.lastIndex }
  var time: Timestamp { max(node.calls.clock.wall, log.cluster.lastTime) }

  var memberDirectory: MemberDirectory {
    MemberDirectory(cluster: log.cluster.id).updated(with: log.cluster)
  }

  func cluster() async -> Cluster { log.cluster }
  func withdraw(_ id: CommandID) {}

  func observed() async -> (cluster: Cluster, health: ObservedHealth) {
    let alive = log.observation.alive
    let observations = log.cluster.nodes.map {
      ($0.id, ObservedHealth.NodeObservation(ready: alive.contains($0.id)))
    }
    var observation = log.observation
    observation.hasLeader = log.hasQuorum
    let health = ObservedHealth(
      observer: node.id, observation: observation,
      observations: Dictionary(uniqueKeysWithValues: observations))
    return (log.cluster, health)
  }

  func confirm(within limit: Duration) async -> Bool {
    let name = "\(node.name) confirms its log"
    return (try? await node.calls.remote(name, timeout: limit) { log.hasQuorum }) == true
  }

  func waitForEvent(after index: UInt64, timeout: Duration) async {
    if appliedIndex <= index, !node.advanceRollout() { _ = await node.calls.clock.sleep(timeout) }
  }

  func expectedRefusal(of request: Request) async -> APIError? {
    do { _ = try log.decide(request) } catch { return APIError(describing: error) }
    return nil
  }

  func submit(_ request: Request, timeout: Duration) async -> RequestOutcome {
    do { return try await node.askLeader(request, timeout: timeout) } catch {
      return .unknown(reason: "\(error)")
    }
  }
}

struct FakeWorker: WorkerLink {
  let node: FakeAgent

  var endpoints: EndpointsAnswer { EndpointsAnswer(node.log.cluster) }

  func depart(_ request: Request, timeout: Duration, ignoresBudgets: Bool) async throws -> (
    RequestOutcome, drain: String?
  ) {
    (try await node.askLeader(request, timeout: timeout), "\(node.name) was drained.")
  }

  func ownMembership() async throws -> SelfAnswer { node.log.membership(of: node) }
}

extension FakeLog {
  func membership(of node: FakeAgent) -> SelfAnswer {
    let state: SelfAnswer.MembershipState? = cluster.node(node.id).map {
      $0.isActive ? .member : .departed
    }
    return SelfAnswer(standing: state ?? .unknown, cluster: cluster.id.description)
  }
}

extension FakeAgent {
  func askLeader(_ request: Request, timeout: Duration) async throws -> RequestOutcome {
    try await calls.remote("\(name) asks the leader", timeout: timeout) {
      defer { agents.followLog() }
      return log.submit(request)
    }
  }

  /// Takes the leader's next step of a rollout, and returns whether there was one.
  func advanceRollout() -> Bool {
    guard let open = log.cluster.setup.openRollout, open.isMoving else { return false }
    log.require(.setUp(.rolloutAdvanced(open.advanced(in: log.cluster))))
    return true
  }
}
