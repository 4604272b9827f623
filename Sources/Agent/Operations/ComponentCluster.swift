package import Basics
package import Kubernetes
package import Membership
import NIOCore
import NodeKit
import Platform
import Replication
import Transport

/// Answers the `Supervisor` of this node's components about their cluster.
package struct ComponentCluster: NodeOperation, ComponentHost {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  package func certificate(_ kind: CertificateKind, addresses: [Host]) async throws -> String {
    guard case .worker(let worker) = mode else { throw CancellationError() }
    let list = addresses.map(\.description).joined(separator: ",")
    return try await worker.ask(API.certificate.of(kind.rawValue).with(.addresses, list))
  }

  package func skewViolation(of release: KubernetesRelease) async throws -> String? {
    guard case .worker(let worker) = mode else {
      var violation = try await skewViolation(of: release, on: file.nodeID, as: .controlPlane)
      if let old = directory.inheritedRelease, let obstacle = old.obstacle(to: release) {
        violation = "the restored cluster ran \(old), and \(obstacle)"
      }
      guard violation != nil, await agent.isAlone else { return violation }
      // A new node has nothing to lose, and may need any release to join a cluster.
      // If the datastore cannot be checked, the violation stands.
      return (try? await DatastoreQueries(agent).requireEmptyDatastore()) == nil ? violation : nil
    }
    let text = try await worker.ask(API.skew.with(.release, "\(release)"))
    return text.isEmpty ? nil : text
  }

  package func skewViolation(
    of release: KubernetesRelease, on id: NodeID?, as role: NodeRole
  ) async throws -> String? {
    let node = try agent.controlPlane("compare releases")
    let deadline = Deadline(after: .seconds(4))
    while !deadline.hasPassed, let id {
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
    let own = file.nodeID
    // Proxies list only those that the log has as ready.
    let others = await node.driver.withReplica {
      $0.cluster.apiServers.filter { $0.id != own && $0.apiserverReady && !$0.isSuspected }
    }
    return await withTaskGroup { checks in
      for address in others.compactMap(\.record.endpoints.apiserver) {
        // An API server that does not answer is not ready.
        checks.addTask { (try? await agent.administratorConnection.isReady(address)) == true }
      }
      defer { checks.cancelAll() }
      return await checks.contains(true)
    }
  }

  package func reachesAPIServer() -> Bool {
    agent.localProxy?.backends.contains(where: \.isReady) ?? true
  }

  package func isDatastoreBroken() async -> Bool {
    guard case .controlPlane(let node) = mode else { return false }
    return await node.datastore.isBroken
  }

  package func isAvailable() async -> Bool {
    guard case .controlPlane(let node) = mode else { return agent.unreadiness == nil }
    return await node.driver.confirm(timeout: .seconds(2))
  }

  package func announce(_ release: KubernetesRelease) async {
    if directory.inheritedRelease != nil {
      // If the file remains, the next announcement removes it.
      try? directory.remove(DataDirectory.inheritedReleasePath(in: directory.identity))
    }
    agent.setKubernetesRelease(release)
    agent.announceEndpoints()
  }

  /// Returns the address of the cluster's DNS Service, and whether it answers this machine.
  package func askDNS(_ supervisor: Supervisor) async throws -> (String?, Bool)? {
    guard supervisor.node.anyAPIServer != nil else { return nil }
    let kubernetes = file.role == .worker ? agent.kubernetesAsKubelet : agent.kubernetes
    guard let address = try await kubernetes.dnsAddress() else { return (nil, false) }
    let domain = await supervisor.flag("cluster-domain", of: .kubelet) ?? "cluster.local"
    return (address, await ClusterDNS.answers(at: address, domain: domain, group: httpGroup))
  }

  /// Returns the supervisor, or throws the reason why this node has none.
  package func requireSupervisor() throws -> Supervisor {
    if let supervisor = agent.supervisor.value { return supervisor }
    if case .departed(let departure) = mode { throw APIError.departed(departure) }
    guard agent.componentNode == nil else {
      throw APIError("the node is starting; try again", code: .starting, .timedOut)
    }
    throw APIError(
      settings.isArbiter
        ? "\(settings.name) is an arbiter and runs no Kubernetes; run the command on another node"
        : "muster runs no Kubernetes on \(settings.name). To run your own binaries, write "
          + "`kubernetes: DIRECTORY` into \(directory.configFile), and restart the agent. To let "
          + "muster fetch them: muster init\(directory.option)", code: .noKubernetes, .refused)
  }
}
