// Runs Kubernetes on this node: connects a `Supervisor` with the cluster.

import AgentAPI
package import Components
import Logging
package import Membership
import NIOCore
import NIOHTTP1
import NodeFiles
import NodeOptions
import Platform
import Proxy
import Replication
import Synchronization

/// The supervisor of a running node, and the tasks beside it.
struct RunningComponents: Sendable {
  var supervisor: Supervisor
  var tasks: [Task<Void, Never>]
}

extension Daemon {
  var supervisor: Supervisor? { servers.withLock { $0.components?.supervisor } }

  /// Nil if muster runs no Kubernetes here.
  var componentNode: ComponentNode? {
    let hasProxy = file.role == .worker ? settings.hasProxy : servers.withLock { $0.proxy != nil }
    return ComponentNode(settings, file, hasProxy: hasProxy)
  }

  /// The proxy through which components reach the API servers.
  private var localProxy: TCPProxy? {
    if case .worker(let worker) = mode {
      worker.proxy
    } else {
      servers.withLock { $0.proxy?.proxy }
    }
  }

  func startComponents() async {
    guard let node = componentNode, let folder = settings.kubernetes else { return }
    let supervisor = Supervisor(node, folder: folder, host: self, group: httpGroup, logger: logger)
    if let release = await supervisor.release { updateSettings { $0.kubernetesRelease = release } }
    await supervisor.begin()
    var tasks = [
      Task { await self.reportProblems(of: supervisor) },
      Task { [httpGroup] in await supervisor.keepRegistered(group: httpGroup) },
    ]
    if let proxy = localProxy {
      let failover = PodFailover(supervisor: supervisor, context: context)
      tasks.append(Task { await failover.run(proxy) })
    }
    servers.withLock { $0.components = RunningComponents(supervisor: supervisor, tasks: tasks) }
  }

  /// Stops supervising the components, which go on.
  /// - Parameter withdraws: whether the API server ends if another one is ready.
  func releaseComponents(withdraws: Bool = false) async {
    guard let running = servers.withLock({ $0.components.take() }) else { return }
    for task in running.tasks { task.cancel() }
    if withdraws, case .controlPlane(let node) = mode {
      // Agents that stop at the same moment take turns, so that the last API server stays.
      let servers = await node.driver.withReplica { $0.cluster.apiServers.map(\.id) }
      let turn = servers.firstIndex { $0 == file.nodeID } ?? 0
      try? await Task.sleep(for: .milliseconds(500 * min(turn, 6)))
    }
    await withdraws ? running.supervisor.endWithAgent() : running.supervisor.end()
    for task in running.tasks { await task.value }
  }

  /// Stops the components, before this node changes its cluster or role.
  func stopComponents() async {
    await releaseComponents()
    await Supervisor.clear(directory, keeping: nil)
    componentAlerts.withLock { $0 = ComponentAlerts() }
  }

  /// Returns a warning for a new member that will be no Node of the Kubernetes that muster runs.
  func missingKubelet(_ record: NodeRecord, on node: ControlPlane) async -> String? {
    guard record.kubernetes == nil, !record.isArbiter,
      await node.driver.withReplica({ $0.cluster.runsKubernetes })
    else { return nil }
    return
      "\(record.name) runs no Kubernetes yet, unlike its cluster; see: muster kubernetes status"
  }

  /// Refuses a node whose Kubernetes does not fit that of the others.
  func requireAllowedRelease(
    _ record: NodeRecord, as role: NodeRole, to action: String, on node: ControlPlane
  ) async throws {
    guard let release = record.kubernetes else { return }
    let cluster = await node.driver.withReplica { $0.cluster }
    // Its API server would have other objects or keys than those in the same list.
    if settings.kubernetes == nil, !cluster.runsKubernetes,
      let other = cluster.controlPlane.first(where: \.record.hasKubernetes)
    {
      throw APIError(
        "cannot \(action): \(other.name) has a Kubernetes that muster does not run. Start the "
          + "agent of \(record.name) without --kubernetes", code: "other-kubernetes", .refused)
    }
    guard let violation = cluster.skewViolation(of: release, on: record.id, as: role) else {
      return
    }
    throw APIError(
      "cannot \(action): \(record.name) has Kubernetes \(release), but \(violation). Give it a "
        + "release that fits: muster kubernetes upgrade --from FOLDER", code: "version", .refused
    )
  }
}

extension Daemon: ComponentHost {
  package func certificate(_ kind: CertificateKind) async throws -> String {
    guard case .worker(let worker) = mode else { throw CancellationError() }
    let path = "/v1/kubernetes/certificates/\(kind.rawValue)"
    let bytes = try await worker.askAny(path, method: .POST, timeout: .seconds(5))
    return String(decoding: bytes, as: UTF8.self)
  }

  package func skewViolation(of release: KubernetesRelease) async throws -> String? {
    guard case .worker(let worker) = mode else {
      var violation = try await skewViolation(of: release, on: file.nodeID, as: .controlPlane)
      if let old = directory.inheritedRelease, let obstacle = old.obstacle(to: release) {
        violation = "the restored cluster ran \(old), and \(obstacle)"
      }
      guard violation != nil, await isAlone else { return violation }
      // A new node has nothing to lose, and may need any release to join a cluster.
      return (try? await requireEmptyDatastore()) == nil ? violation : nil
    }
    let text = try await worker.ask("/v1/kubernetes/skew?release=\(release)")
    return text.isEmpty ? nil : text
  }

  func skewViolation(
    of release: KubernetesRelease, on id: NodeID?, as role: NodeRole
  ) async throws -> String? {
    let node = try controlPlane("compare releases")
    let deadline = MonotonicClock.now() + Duration.seconds(4).nanoseconds
    while MonotonicClock.now() < deadline, let id {
      if await node.driver.confirm(timeout: .milliseconds(500)) {
        return await node.driver.withReplica {
          $0.cluster.skewViolation(of: release, on: id, as: role)
        }
      }
      try await Task.sleep(for: .milliseconds(50))
    }
    throw Failure("no leader confirms which releases the other nodes run", .timedOut)
  }

  package func hasAPIServer(before release: KubernetesRelease) async -> Bool {
    guard case .controlPlane(let node) = mode else { return false }
    let own = file.nodeID
    return await node.driver.withReplica { replica in
      replica.cluster.controlPlane.contains {
        $0.id != own && $0.record.kubernetes?.minor ?? .max < release.minor
      }
    }
  }

  package func hasOtherReadyAPIServer() async -> Bool {
    guard case .controlPlane(let node) = mode else { return false }
    let (own, directory, group) = (file.nodeID, directory, httpGroup)
    // Proxies list only those that the log has as ready.
    let others = await node.driver.withReplica {
      $0.cluster.apiServers.filter { $0.id != own && $0.apiserverReady && !$0.isSuspected }
    }
    return await withTaskGroup { checks in
      for address in others.compactMap(\.record.endpoints.apiserver) {
        checks.addTask {
          let isReady = try? await KubernetesClient.with(
            address, directory, group: group, patience: .seconds(2)
          ) { await $0.isReady() }
          return isReady == true
        }
      }
      defer { checks.cancelAll() }
      return await checks.contains(true)
    }
  }

  package func reachesAPIServer() -> Bool {
    localProxy?.backends.contains(where: \.isReady) ?? true
  }

  package func isDatastoreBroken() async -> Bool {
    guard case .controlPlane(let node) = mode else { return false }
    return await node.datastore.isBroken
  }

  package func isAvailable() async -> Bool {
    guard case .controlPlane(let node) = mode else { return unreadiness == nil }
    return await node.driver.confirm(timeout: .seconds(2))
  }

  package func announce(_ release: KubernetesRelease) async {
    if directory.inheritedRelease != nil {
      try? directory.remove(DataDirectory.inheritedReleasePath(in: directory.identity))
    }
    updateSettings { $0.kubernetesRelease = release }
    await announceEndpoints()
  }
}
