// Routes about the Kubernetes that muster runs, and its CA.

import Basics
import FeatureKit
import Hummingbird
import Kubernetes
import Lifecycle
import Logging
import Membership
import NodeKit
import Platform
import Projections
import Replication
import Transport

extension Routes {
  var kubernetes: [ServedRoute] {
    [
      answer(API.certificate) { call in
        let member = try call.member
        guard
          let kind = call.context.parameters.get("kind").flatMap({ CertificateKind(rawValue: $0) })
        else { throw HTTPError(.notFound) }
        let cluster = try await agent.controlPlane("sign").cluster()
        guard cluster.runsKubernetes, let record = cluster.node(member.id)?.record else {
          throw Failure("no server runs with --kubernetes; set it there", .refused)
        }
        let ca = try KubernetesFiles(agent.directory).ca()
        let addresses = try furtherAddresses(call.query[.addresses], of: member.id, cluster)
        let text = try kind.issue(by: ca, forWorker: record, addresses: addresses, now: .now)
        agent.logger.info("signed the certificate \(kind.rawValue) for \(member.name)")
        return text
      },
      answer(API.skew) { call in
        guard let release = KubernetesRelease(call.query[.release] ?? "") else {
          throw Failure("a release like 1.34.3 is expected", .usage)
        }
        return try await ComponentCluster(agent).skewViolation(
          of: release, on: call.member.id, as: call.member.role) ?? ""
      },
      perform(API.alerts) { call in
        let id = try call.member.id
        let alerts = try await call.body
        guard case .controlPlane(let node) = agent.mode, case let cluster = await node.cluster(),
          let sender = cluster.node(id)
        else { return }
        let ranges = cluster.setup.podRanges?.whole ?? []
        let stated =
          sender.isControlPlane ? alerts : alerts.map { $0.reported(by: sender, podRanges: ranges) }
        agent.board.note(stated, from: id)
      },
      perform(API.stops) { call in
        try await agent.board.note(stops: call.body, from: call.member.name)
      },
      perform(API.withdraw) { await agent.acting.setAPIServer(isWithdrawn: $0.query.flag(.on)) },
      answer(API.withdrawPods) { call in
        try await PodWithdrawal(agent).withdraw(call.member.id, call.body)
      },
      answer(API.ca) { call in
        let ca = try KubernetesFiles(agent.directory).ca()
        let key = try call.member.role == .controlPlane ? ca.privateKeyPEM : nil
        return CAAnswer(certificate: ca.certificatePEM, key: key)
      },
      // The change is finished also if the caller goes away.
      perform(API.adoptCA) { _ in
        try await uncancelled { try await CARotator(agent).adoptRotation() }
      },
    ]
  }

  /// Returns the addresses of a worker's `--node-ip`. With another member's, it could pose as that
  /// one's kubelet.
  private func furtherAddresses(_ list: String?, of id: NodeID, _ cluster: Cluster) throws -> [Host]
  {
    try (list ?? "").split(separator: ",").prefix(2).map { text in
      let host = try Host(parsing: String(text))
      if case .name = host { throw Failure("--node-ip takes IP addresses", .usage) }
      let owner = cluster.nodes.first {
        $0.id != id && $0.isActive && $0.record.endpoints.cluster.host == host
      }
      if let owner { throw Failure("--node-ip \(host) is the address of \(owner.name)", .refused) }
      return host
    }
  }

  var componentCommands: [ServedRoute] {
    let cluster = ComponentCluster(agent)
    return [
      answer(API.components) { call in
        let supervisor = try cluster.requireSupervisor()
        var answer = await supervisor.answer
        if await supervisor.mayHaveProbes { answer.probes = agent.board.probes }
        agent.board.addFailures(to: &answer, on: agent.settings.name)
        if call.query.flag(.brief) {
          if case .controlPlane(let node) = agent.mode, let own = agent.file.nodeID {
            answer.isListed = await node.driver.withReplica { $0.cluster.node(own)?.apiserverReady }
          }
        } else if let dns = await TimeLimit.run(
          // Without an answer, both fields about DNS stay unset.
          .seconds(2), { try? await cluster.askDNS(supervisor) })
          ?? nil
        {
          (answer.dnsAddress, answer.hasDNS) = dns
        }
        return answer
      },
      progress(
        API.changeComponents, requiring: { _ = try cluster.requireSupervisor() },
        { change, _, report in
          let supervisor = try cluster.requireSupervisor()
          if let note = KubeletRestart.note(before: change, of: await supervisor.answer) {
            report(ProgressLine(progress: note))
          }
          try await supervisor.change(change, report: report) { request in
            await PodWithdrawal(agent).withdrawOwn(request, report: report)
          }
        }),
      progress(API.rotateCA) {
        try await CARotator(agent).rotate($0, actor: $1, report: $2)
      },
    ]
  }
}
