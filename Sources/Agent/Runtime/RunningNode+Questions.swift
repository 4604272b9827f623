// What a node answers about itself, and about the owners of keys.

package import Basics
import FeatureKit
package import Kubernetes
import Lifecycle
import Membership
package import NodeKit
import Platform
import Projections
import Replay
import Replication
package import Transport

extension RunningNode {
  /// Returns the running control-plane node, or explains why `verb` is impossible here.
  /// - Throws: `APIError` with the reason.
  package func controlPlane(_ verb: String) throws -> ControlPlane {
    switch mode {
    case .controlPlane(let node): return node
    case .worker:
      throw APIError(
        "cannot \(verb) here: \(settings.name) is a worker of its cluster; run the command on a "
          + "server", code: .worker, .refused)
    case .departed(let departure): throw APIError.departed(departure)
    case .starting:
      throw APIError("cannot \(verb) yet: the agent is starting", code: .starting, .timedOut)
    }
  }

  /// Why this node is not ready; nil if it is.
  package var unreadiness: String? {
    if isStopping { return "stopping" }
    return switch mode {
    case .starting: "starting"
    case .departed: "this node departed from its cluster"
    case .worker(let worker): worker.unreadiness
    case .controlPlane(let node):
      if node.appliedState.leader == nil {
        "no leader is known"
      } else if !node.appliedState.directory.isFormed {
        "the log has not arrived yet"
      } else {
        nil
      }
    }
  }

  /// Returns why this node should get no clients, as `/readyz` says it; nil if it may.
  package func unreadinessForClients() async -> String? {
    guard unreadiness == nil, case .controlPlane(let node) = mode else { return unreadiness }
    let unfitness = await TimeLimit.run(.seconds(5)) {
      await node.driver.withReplica { $0.unfitness }
    }
    return unfitness ?? "the node does not answer in time"
  }

  /// Returns the member with that key from the applied state.
  /// - Throws: `APIError` if there is none; with details if it departed.
  package func member(_ key: Digest) throws -> MemberDirectory.Entry {
    // The caller may know this worker as a control-plane node; this error makes it ask others.
    if case .worker = mode { _ = try controlPlane("answer for the cluster") }
    guard case .controlPlane(let node) = mode else { throw APIError.forbidden }
    let (departed, member) = node.appliedState.withDirectory {
      ($0.departed(key), $0.member(key) ?? $0.introduced[key])
    }
    if let departed { throw APIError.departed(NodeFile.DepartureRecord(departed)) }
    guard let member else { throw APIError.forbidden }
    return member
  }

  /// Checks that the key belongs to a control-plane node. A worker knows these from its list of
  /// servers.
  /// - Throws: `APIError` if it does not.
  package func requirePeer(_ key: Digest) throws {
    if case .starting = mode {
      throw APIError("it is starting", code: .starting, .timedOut)
    }
    if case .worker(let worker) = mode {
      guard worker.endpoints.servers.contains(where: { $0.key == key.description }) else {
        throw APIError.forbidden
      }
    } else {
      guard try member(key).role == .controlPlane else { throw APIError.forbidden }
    }
  }

  /// The failures that follow from this control-plane node's own view.
  var observedAlerts: [Alert] {
    guard case .controlPlane(let node) = mode else { return [] }
    let now = MonotonicClock.now()
    var alerts = succession.value.alerts(node.memberDirectory, at: now)
    alerts += node.appliedState.duplicateAlerts + node.appliedState.outdatedAlerts
    alerts += node.kubernetes.value?.controllers.alerts ?? []
    alerts += failover.addressAlerts.value
    return alerts
  }

  /// The control-plane nodes except this one.
  package var otherServers: [NodeAddress] {
    let list: EndpointsAnswer? =
      switch mode {
      case .controlPlane(let node): node.memberDirectory.endpoints
      case .worker(let worker): worker.endpoints
      case .starting, .departed: nil
      }
    return (list?.servers ?? []).filter { $0.node != file.node }.compactMap(NodeAddress.init)
  }

  /// Whether this node is alone in its cluster, and cannot leave it. A worker, or a node without
  /// the log yet, is not alone.
  package var isAlone: Bool {
    get async {
      guard case .controlPlane(let node) = mode else { return false }
      return await node.driver.withReplica { replica in
        replica.cluster.activeCount == 1
          && replica.cluster.node(replica.options.node)?.isActive == true
      }
    }
  }

  /// Returns nil until the node has its cluster's log.
  package func backupStatus(_ node: ControlPlane) async -> BackupStatus? {
    let cluster = await node.cluster()
    let ledger = backups.ledger(of: file.cluster)
    guard cluster.isFormed else { return nil }
    var status = ledger.status(
      recorded: cluster.lastBackup, formed: cluster.formed,
      cluster.setup.isRehearsal ? nil : settings.backup, at: .now)
    if cluster.setup.takesBackups {
      status.limitSeconds = min(
        status.limitSeconds, max(600, 2 * cluster.setup[\.backupInterval].wholeSeconds))
      status.failure = status.failure ?? cluster.setup.lastRound?.problems.values.min()
    }
    status.optionsFile = settings.options.config.map(DataDirectory.absolute)
    return status
  }

  /// Nil if muster runs no Kubernetes here.
  package var componentNode: ComponentNode? {
    let hasProxy = file.role == .worker ? settings.hasProxy : controlPlaneProxy.value != nil
    return ComponentNode(settings, file, hasProxy: hasProxy)
  }

  /// The proxy through which components reach the API servers.
  package var localProxy: TCPProxy? {
    if case .worker(let worker) = mode { worker.proxy } else { controlPlaneProxy.value }
  }

  /// This node's identity, as its hooks receive it.
  package var hookContext: HookContext { HookContext(file, directory) }

  /// Returns the current cluster as hooks receive it; nil if this node has no view of it.
  package func viewForHooks() async -> JSONValue? {
    switch mode {
    case .controlPlane(let node): hookContext.view(await node.cluster())
    case .worker(let worker): hookContext.view(worker.endpoints)
    case .starting, .departed: nil
    }
  }
}
