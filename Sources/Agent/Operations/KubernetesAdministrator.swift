import Basics
import FeatureKit
import Kubernetes
import Logging
package import Membership
package import NodeKit
import Platform
package import Rules
import Transport

/// What commands and rollouts do inside Kubernetes, as its administrator.
package struct KubernetesAdministrator: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Calls Kubernetes, and repeats that for half a minute while no API server answers.
  func insisting<Value>(_ body: (KubernetesClient) async throws -> Value) async throws -> Value {
    let deadline = Deadline(after: .seconds(30))
    while true {
      do { return try await body(agent.kubernetes) } catch {
        let problem = ChangeFailure(error)
        guard problem.mayPass, !deadline.hasPassed else { throw Failure(problem.description) }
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
  package func drain(_ name: String, for purpose: DrainController.Purpose) async -> String? {
    guard case .controlPlane(let node) = mode, let controllers = node.kubernetes.value?.controllers
    else { return "the agent is starting" }
    var drain = DrainController(node: name, for: purpose)
    return switch await controllers.run(&drain, for: .seconds(5), mustStop: { isStopping }) {
    case .podsLeft([]): nil
    case .podsLeft(let pods): await DrainPreview(agent).obstacle(of: pods, on: name)
    case .failed(let failure): failure.description
    case .interrupted: "the drain was interrupted"
    }
  }

  /// Drains a node that is in maintenance.
  package func drainForMaintenance(_ target: String, report: ProgressHandler) async throws {
    let deadline = Deadline(after: RolloutPlan.drainLimit)
    var said: String?
    let first = try await SettingsInstaller(agent).confirmed(to: "drain").cluster.activeMember(
      target)
    guard first.maintenance != nil else { throw Refusal.notInMaintenance(first.name) }
    for warning in await DrainPreview(agent).effects(on: [first], for: .pause).warnings {
      report(ProgressLine(progress: "note: \(warning)"))
    }
    while true {
      let member = try await SettingsInstaller(agent).confirmed(to: "drain").cluster.activeMember(
        target)
      guard member.maintenance != nil else {
        throw Failure(
          "the maintenance of \(member.name) ended before its drain, which may have evicted some "
            + "pods. See: muster kubectl get pods --all-namespaces --output wide")
      }
      guard member.runs(.kubelet), let left = await drain(member.name, for: .pause) else {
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

  /// Records or renews a user, and returns a kubeconfig that works.
  package func add(_ request: UserRequest, actor: String) async throws -> NewUser {
    let cluster = try await SettingsInstaller(agent).confirmed(to: "add a user").cluster
    let servers = cluster.servingAPIServers.filter { $0.runs(.apiserver) }
    guard
      let server = (servers.first { $0.id == file.nodeID } ?? servers.first)?.record.endpoints
        .apiserver
    else { throw Failure("cannot add a user: muster runs no Kubernetes in this cluster", .refused) }
    guard (60...10 * 366 * 86_400).contains(request.seconds) else {
      throw Failure("a kubeconfig lasts from a minute to ten years", .usage)
    }
    let ca = try KubernetesFiles(directory).ca()
    let end = min(Timestamp(seconds: Timestamp.now.seconds + request.seconds), ca.end)
    var user = KubernetesUser(
      id: Random.number(), name: request.name, role: request.role,
      expires: end)
    let namespaces = try await namespaces(named: request.namespaces ?? [])
    user.namespaces = namespaces.map(\.fullName)
    let writable = namespaces.filter { user.writableNamespaces.contains($0.fullName) }
    try await confine(writable, in: cluster.setup)
    let old = cluster.setup.users[user.name]?.value
    user = user.renewing(old, at: .now)
    if user != old {
      try await SettingsInstaller(agent).append(
        .userAdded(user), actor: actor, reason: request.reason)
    }
    try await bind(user)
    let pem = try ca.certify(user.commonName, names: [], until: min(end, user.expires))
    let text = KubernetesFiles.kubeconfig(
      server: server, ca: ca.certificatePEM, pem: pem)
    let list = Self.servers(of: cluster)
    var kubeconfig = KubernetesFiles.kubeconfig(
      text, shared: list.shared, nodes: list.nodes, name: list.name)
    if let first = request.namespaces?.first {
      kubeconfig.replace("  context:\n", with: "  context:\n    namespace: \(quoted(first))\n")
    }
    return NewUser(
      kubeconfig: kubeconfig,
      warnings: writable.compactMap { $0.podSecurityWarning(in: cluster.setup) })
  }

  /// Returns the user of `muster config`, whom it records or extends if necessary; nil if muster
  /// runs no Kubernetes. Throws unless the user has rights.
  package func configUser(actor: String) async throws -> ConfigUser? {
    let cluster = try await SettingsInstaller(agent).confirmed(to: "record a user").cluster
    guard cluster.nodes.contains(where: { $0.runs(.apiserver) }) else { return nil }
    let old = cluster.setup.users[ConfigUser.name]?.value
    if let old, old.role != .admin || !old.namespaces.isEmpty {
      throw Failure("the user \(old.name) is no administrator of the cluster", .refused)
    }
    var user = KubernetesUser(
      id: old?.id ?? Random.number(), name: ConfigUser.name, role: .admin,
      expires: Timestamp(seconds: Timestamp.now.seconds) + ConfigUser.lifetime)
    if let old, old.expires + .seconds(86_400) > user.expires {
      // A script may call the command often, and must not fill the log.
      user.expires = min(user.expires, old.expires)
    } else {
      try await SettingsInstaller(agent).append(.userAdded(user), actor: actor)
    }
    // A webhook that is down may refuse the binding. Without an API server, it comes later.
    if await !anticipate(.create, of: user),
      let bindings = try? await agent.kubernetes.objectList(ClusterRoleBinding.allManaged),
      user.bindings.contains(where: { bindings[$0.fullName] == nil })
    {
      throw Failure("Kubernetes refuses the binding of the user \(user.name)")
    }
    return ConfigUser(commonName: user.commonName, expires: user.expires.seconds)
  }

  /// Gives a user the rights. `AccessController` makes no binding in a namespace.
  private func bind(_ user: KubernetesUser) async throws {
    guard !user.namespaces.isEmpty else {
      await anticipate(.create, of: user)
      return
    }
    for binding in user.bindings {
      do {
        try await insisting { _ = try await $0.perform(ObjectWrite(.create, binding)) }
      } catch {
        let namespace = binding.metadata.namespace
        throw Failure("\(user.name) has no rights in \(namespace): \(error). Repeat the command")
      }
    }
  }

  /// Turns Pod Security on before a user can write. `TeamController` keeps it on.
  private func confine(_ namespaces: [Namespace], in setup: KubernetesSetup) async throws {
    guard !namespaces.contains(where: { $0.fullName == Namespace.system }) else {
      throw Failure(
        "no user was added: who may write in \(Namespace.system) is as strong as an admin. Take "
          + "another namespace, or leave out --namespace", .refused)
    }
    for namespace in namespaces { try await requireFittingPods(in: namespace, setup) }
    for name in namespaces.map(\.fullName) {
      do {
        try await agent.kubernetes.update(Namespace.self, named: name) {
          $0 = $0.withPodSecurity(in: setup)
        }
      } catch {
        throw Failure("no user was added: \(ChangeFailure(error)). Repeat the command")
      }
    }
  }

  /// Throws if Pod Security would refuse a pod that exists. That pod would run on, and get no
  /// successor at the next drain or failover.
  private func requireFittingPods(in namespace: Namespace, _ setup: KubernetesSetup) async throws {
    let confined = namespace.withPodSecurity(in: setup)
    guard confined != namespace else { return }
    let write = ObjectWrite(.update(from: namespace), confined)
    let warnings: String?
    do { warnings = try await agent.kubernetes.warnings(about: write) } catch {
      throw Failure("no user was added: \(ChangeFailure(error)). Repeat the command")
    }
    guard let warnings, warnings.firstRange(of: "PodSecurity") != nil else { return }
    throw Failure(
      "no user was added, since a team's namespace could not get some of its pods again: "
        + "\(warnings). Move them to another namespace, or accept that the user can take over "
        + "nodes: muster kubectl label namespace \(namespace.fullName) "
        + "\(Namespace.podSecurity)=privileged", .refused)
  }

  private func namespaces(named names: [String]) async throws -> [Namespace] {
    guard !names.isEmpty else { return [] }
    let all: ObjectList<Namespace>
    do { all = try await agent.kubernetes.objectList(Namespace.all) } catch {
      throw Failure("no user was added: \(ChangeFailure(error)). See: muster status", .unreachable)
    }
    return try Set(names).sorted().map { name in
      if let namespace = all[name], !namespace.metadata.isEnding { return namespace }
      let way =
        NodeName.rfc1123Error(name) == nil && !name.contains(".")
        ? "To make it: muster kubectl create namespace \(name)"
        : "See: muster kubectl get namespaces"
      throw Failure("no user was added: there is no namespace \(quoted(name)). \(way)", .refused)
    }
  }

  /// Makes the writes of `AccessController` at once, and returns whether that worked. If not, the
  /// controller makes them later, or `status` says why it cannot.
  @discardableResult
  private func anticipate(_ verb: ObjectWrite.Verb, of user: KubernetesUser) async -> Bool {
    do {
      for binding in user.bindings {
        try await agent.kubernetes.perform(ObjectWrite(verb, binding))
      }
      return true
    } catch {
      logger.info("the bindings of \(user.name) have to wait: \(ChangeFailure(error))")
      return false
    }
  }

  /// Returns where clients reach the API servers that muster runs.
  package static func servers(of cluster: Cluster) -> APIServerList {
    var list = APIServerList()
    list.name = cluster.setup[\.clusterName]
    list.shared = cluster.sharedAPIAddress?.description
    for member in cluster.apiServers where member.runs(.apiserver) {
      list.nodes[member.name] = member.record.endpoints.apiserver?.description
    }
    return list
  }

  /// Ends a user's rights, and returns a sentence about it.
  package func revoke(user name: String, actor: String, reason: String) async throws -> String {
    let user = try await SettingsInstaller(agent).confirmed(to: "revoke").cluster.setup.users[name]?
      .value
    guard let user else {
      throw APIError(
        "there is no user \(quoted(name)); see: muster user list", code: .userUnknown, .refused)
    }
    try await SettingsInstaller(agent).append(
      .userRevoked(name: name), actor: actor, reason: reason)
    guard await anticipate(.delete, of: user) else {
      return "\(name) is revoked in the log, and loses the rights once an API server is ready.\n"
    }
    return "\(name) has no rights any more. Watches that are open go on until: muster restart "
      + "--all kube-apiserver\n"
      + (user.role == .view ? "" : "Tokens and bindings that \(name) has made stay valid.\n")
  }
}
