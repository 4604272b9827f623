package import AgentAPI
import Certificates
import Components
package import Membership
import NodeFiles
import NodeOptions
package import NodeRuntime
import Platform

/// What commands and rollouts do inside Kubernetes, as its administrator.
package struct Administering: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Runs `body` with any API server that serves.
  func withClient<Value>(_ body: (KubernetesClient) async throws -> Value) async throws -> Value {
    let servers = await (try agent.controlPlane("call Kubernetes")).cluster().servingAPIServers
    let direct = (servers.first { $0.id == file.nodeID } ?? servers.first)?.record.endpoints
    // The proxy finds a server also while this node's own has withdrawn.
    guard let server = agent.localProxy == nil ? direct?.apiserver : settings.proxyAddress else {
      throw Failure("the cluster has no API server")
    }
    return try await KubernetesClient.with(server, directory, group: httpGroup, body)
  }

  /// Does the same, and repeats it for half a minute while no API server answers.
  func insisting<Value>(_ body: (KubernetesClient) async throws -> Value) async throws -> Value {
    let deadline = Deadline(after: .seconds(30))
    while true {
      do { return try await withClient(body) } catch {
        let problem = KubernetesClient.problem(error)
        guard problem.mayPass, !deadline.hasPassed else { throw Failure(problem.text) }
        try await Task.sleep(for: .milliseconds(500))
      }
    }
  }

  /// Has one page of Secrets written again, and returns the next; nil after the last.
  package func rewriteSecrets(page: String?) async throws -> String? {
    try await insisting { try await $0.rewriteSecrets(page: page) }
  }

  // MARK: Drains

  /// Cordons a Node for as long as the log has a reason for it, and evicts pods for some seconds.
  /// - Returns: what is left to do; nil if nothing is.
  package func drain(_ name: String) async -> String? {
    do {
      let left = try await withClient { client in
        try await client.cordonForAWhile(name)
        return try await client.evictPods(
          of: name, until: Deadline(after: .seconds(5)).end, endsDaemonSets: false
        ) { isStopping }
      }
      return left == 0 ? nil : "\(counted(left, "pod")) left, still ending or held by a budget"
    } catch {
      return KubernetesClient.problem(error).text
    }
  }

  /// Drains a node that is in maintenance.
  package func drainForMaintenance(_ target: String, report: ProgressHandler) async throws {
    let deadline = Deadline(after: RolloutPlan.drainLimit)
    var said: String?
    while true {
      let member = try await Configuring(agent).confirmed(to: "drain").cluster.activeMember(target)
      guard member.maintenance != nil else { throw Refusal.notInMaintenance(member.name) }
      guard member.runs(.kubelet), let left = await drain(member.name) else {
        let text = member.runs(.kubelet) ? "is drained until its maintenance ends" : "has no pods"
        return report(ProgressLine(output: "\(member.name) \(text)."))
      }
      guard !deadline.hasPassed else {
        throw Failure("\(member.name) is not drained: \(left). The same command goes on", .timedOut)
      }
      if left != said { report(ProgressLine(progress: "waiting: \(left)")) }
      said = left
      try await Task.sleep(for: .milliseconds(500))
    }
  }

  // MARK: Users

  /// Records a user, and returns a kubeconfig that works.
  package func add(_ request: UserRequest, actor: String) async throws -> String {
    let cluster = try await Configuring(agent).confirmed(to: "add a user").cluster
    let servers = cluster.servingAPIServers.filter { $0.runs(.apiserver) }
    guard
      let server = (servers.first { $0.id == file.nodeID } ?? servers.first)?.record.endpoints
        .apiserver
    else { throw Failure("cannot add a user: muster runs no Kubernetes in this cluster", .refused) }
    guard (60...10 * 366 * 86_400).contains(request.seconds) else {
      throw Failure("a kubeconfig lasts from a minute to ten years", .usage)
    }
    let authority = try KubernetesFiles(directory).authority()
    let end = min(Timestamp.now.milliseconds / 1000 + request.seconds, authority.end)
    let user = KubernetesUser(
      id: Random.number(), name: request.name, role: request.role,
      expires: Timestamp(milliseconds: end * 1000))
    try await Configuring(agent).append(.userAdded(user), actor: actor, reason: request.reason)
    // If this fails, the reconciler grants the rights, or `status` says why not.
    try? await withClient { try await $0.grant(user) }
    let pem = try authority.certify(user.commonName, names: [], until: end)
    let text = KubernetesFiles.kubeconfig(
      server: server, authority: authority.certificatePEM, pem: pem)
    let list = Self.servers(of: cluster)
    return KubernetesFiles.kubeconfig(text, shared: list.shared, nodes: list.nodes)
  }

  /// Returns where clients reach the API servers that muster runs.
  package static func servers(of cluster: Cluster) -> APIServerList {
    var list = APIServerList()
    list.shared = cluster.sharedAPIAddress?.description
    for member in cluster.apiServers where member.runs(.apiserver) {
      list.nodes[member.name] = member.record.endpoints.apiserver?.description
    }
    return list
  }

  /// Ends a user's rights, and returns a sentence about it.
  package func revoke(user name: String, actor: String, reason: String) async throws -> String {
    let user = try await Configuring(agent).confirmed(to: "revoke").cluster.setup.users[name]?.value
    guard let user else {
      throw Failure("there is no user \(quoted(name)); see: muster user list", .refused)
    }
    try await Configuring(agent).append(.userRevoked(name: name), actor: actor, reason: reason)
    guard (try? await withClient { try await $0.revoke(user) }) != nil else {
      return "\(name) is revoked in the log, and loses the rights once an API server is ready.\n"
    }
    return "\(name) has no rights any more. Watches that are open go on until: muster restart "
      + "--all kube-apiserver\n"
  }
}
