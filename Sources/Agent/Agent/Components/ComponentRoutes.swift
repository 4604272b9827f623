// Routes about the Kubernetes that muster runs.

import AgentAPI
import Components
import Hummingbird
import Logging
import Membership
import NodeFiles
import NodeOptions
import Platform
import Projections
import Replication
import Synchronization

extension Routes {
  func components(_ router: AgentRouter) {
    if isLocal { componentCommands(router) } else { componentRequests(router) }
  }

  /// Adds the routes for other members.
  private func componentRequests(_ router: AgentRouter) {
    route(router, .post, "/v1/kubernetes/certificates/:kind") { _, context in
      let member = try daemon.member(await requireKey(context))
      guard let kind = context.parameters.get("kind").flatMap({ CertificateKind(rawValue: $0) })
      else { throw HTTPError(.notFound) }
      let cluster = try await daemon.controlPlane("sign").driver.withReplica { $0.cluster }
      guard cluster.runsKubernetes, let record = cluster.node(member.id)?.record else {
        throw Failure("no control-plane node runs with --kubernetes; set it there", .refused)
      }
      let authority = try KubernetesFiles(daemon.directory).authority()
      let text = try kind.issue(by: authority, forWorker: record, now: .now)
      daemon.logger.info("signed the certificate \(kind.rawValue) for \(member.name)")
      return AgentResponse.text(text)
    }
    route(router, .get, "/v1/kubernetes/skew") { request, context in
      let member = try daemon.member(await requireKey(context))
      guard let release = KubernetesRelease(Query(request).text("release") ?? "") else {
        throw Failure("a release like 1.34.3 is expected", .usage)
      }
      return AgentResponse.text(
        try await daemon.skewViolation(of: release, on: member.id, as: member.role) ?? "")
    }
    route(router, .post, "/v1/kubernetes/alerts") { request, context in
      let member = try daemon.member(await requireKey(context))
      let alerts = try await decode([Alert].self, request, context)
      daemon.componentAlerts.withLock { $0.note(alerts, from: member.id, at: MonotonicClock.now()) }
      return AgentResponse.text("")
    }
    route(router, .post, "/v1/kubernetes/withdraw") { request, context in
      try daemon.requirePeer(await requireKey(context))
      await daemon.setWithdrawn(Query(request).flag("on"))
      return AgentResponse.text("")
    }
    route(router, .post, "/v1/arbiter") { request, context in
      try daemon.requirePeer(await requireKey(context))
      let isArbiter = Query(request).flag("on")
      // The change is finished also if the caller goes away.
      try await Task { try await daemon.setArbiter(isArbiter) }.value
      return AgentResponse.text("")
    }
  }

  private func componentCommands(_ router: AgentRouter) {
    route(router, .get, "/v1/kubernetes") { request, _ in
      let supervisor = try daemon.requireSupervisor()
      var answer = await supervisor.answer
      if Query(request).flag("brief") {
        if case .controlPlane(let node) = daemon.mode, let own = daemon.file.nodeID {
          answer.isListed = await node.driver.withReplica { $0.cluster.node(own)?.apiserverReady }
        }
      } else if let dns = await TimeLimit.run(.seconds(2), { try? await daemon.askDNS(supervisor) })
        ?? nil
      {
        (answer.dnsAddress, answer.hasDNS) = dns
      }
      return try AgentResponse.json(answer)
    }
    route(router, .post, "/v1/node/kubernetes") { request, context in
      let change = try await decode(ComponentsChange.self, request, context)
      let supervisor = try daemon.requireSupervisor()
      return progress { report in try await supervisor.change(change, report: report) }
    }
  }
}

extension Daemon {
  /// Returns the address of the cluster's DNS Service, and whether it answers this machine.
  fileprivate func askDNS(_ supervisor: Supervisor) async throws -> (String?, Bool)? {
    guard let server = supervisor.node.anyAPIServer else { return nil }
    let address = try await KubernetesClient.with(
      server, as: file.role == .worker ? .kubelet(supervisor.node.name) : .administrator, directory,
      group: httpGroup
    ) { try await $0.dnsAddress() }
    guard let address else { return (nil, false) }
    let domain = await supervisor.flag("cluster-domain", of: .kubelet) ?? "cluster.local"
    return (address, await ClusterDNS.answers(at: address, domain: domain, group: httpGroup))
  }

  fileprivate func requireSupervisor() throws -> Supervisor {
    if let supervisor { return supervisor }
    if case .departed(let departure) = mode { throw Self.departed(departure) }
    guard componentNode == nil else {
      throw APIError("the node is starting; try again", code: "starting", .timedOut)
    }
    throw APIError(
      settings.isArbiter
        ? "\(settings.name) is an arbiter and runs no Kubernetes; run the command on another node"
        : "muster runs no Kubernetes on \(settings.name). To run it, write `kubernetes: FOLDER` "
          + "into \(directory.configFile), and restart the agent",
      code: "no-kubernetes", .refused)
  }
}
