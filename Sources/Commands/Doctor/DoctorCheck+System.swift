// Checks of the agent's process and of a worker's proxy.

import Basics
import Kubernetes
import Membership
import NodeKit
import Platform

extension DoctorCheck {
  static let system = [
    onFiles("SYS-01", "agent") { facts in
      if let agent = facts.agent { return .pass("it runs (pid \(agent.pid))") }
      if facts.isFresh {
        return .fail("no node was started here; \(DoctorFacts.firstSteps)", next: facts.initCommand)
      }
      return .fail("it does not run", fix: facts.startCommand)
    },
    DoctorCheck("SYS-02", "open files") { facts in
      guard let agent = facts.agent else { return .skip("the agent does not run") }
      guard let limit = agent.openFileLimit else { return .skip("its limits cannot be read") }
      // Each proxied connection needs three; links to other nodes need some, too.
      return limit >= 4096
        ? .pass("\(limit) allowed")
        : .warn(
          "\(limit) allowed, too few for a proxy or a large cluster",
          next: agent.unit.map {
            "systemctl edit \($0)  # [Service] LimitNOFILE=65536, then restart it"
          } ?? "ulimit -Hn  # raise it to 65536 where the agent is started, then restart it")
    },
    DoctorCheck("SYS-03", "service manager") { facts in
      guard facts.hasServiceManager else { return .skip("no systemd here") }
      if let agent = facts.agent {
        return agent.unit.map { .pass("the agent runs as \($0)") } ?? unmanaged(facts)
      }
      if facts.isFresh { return .skip("there is no node yet") }
      if let verdict = facts.noAccessVerdict { return verdict }
      return facts.hasUnitFile
        ? .warn("muster.service is installed, but no agent runs", fix: facts.startCommand)
        : .skip("there is no muster.service")
    },
    DoctorCheck("SYS-04", "the agent's program") { facts in
      guard let agent = facts.agent else { return .skip("the agent does not run") }
      return agent.isProgramReplaced
        ? .warn(
          "it was replaced, but the agent still runs the old version", fix: facts.restartCommand)
        : .pass("muster \(Version.program)")
    },
    onState("SYS-05", "versions of the cluster") { facts, state in
      // A MicroK8s worker does not run muster.
      let nodes = state.nodes.filter { $0.isActive && !$0.record.hasNoNodeKey }
      let others = nodes.filter { $0.record.reported.release != Version.program }
      guard let first = others.first else { return .pass("all have \(Version.program)") }
      return .warn(
        "\(first.name) has \(first.record.reported.release), this program is \(Version.program)"
          + (others.count > 1 ? ", and \(others.count - 1) more differ" : ""),
        next: facts.muster("nodes"))
    },
    DoctorCheck("SYS-06", "permissions") { facts in
      guard let root = facts.file("") else { return .skip("there is no data dir") }
      if facts.accessProblem != nil, !facts.isHung {
        return .warn(
          "uid \(facts.user) cannot read the data dir, so most checks were skipped",
          fix: "sudo \(facts.muster("doctor"))")
      }
      if let agent = facts.agent, agent.owner != root.owner {
        return .fail(
          "the agent runs as uid \(agent.owner), but the data dir belongs to uid \(root.owner)",
          fix: "chown -R \(agent.owner) \(facts.path())")
      }
      return .pass("uid \(facts.user)")
    },
  ]

  private static func unmanaged(_ facts: DoctorFacts) -> Verdict {
    let finding =
      "the agent was not started by systemd, so it will not start when the machine does"
    let installation =
      facts.installer == .apt
      ? "apt install ./muster_*.deb" : "tar -C /usr/local -xzf muster-*-linux-*.tar.gz"
    return facts.hasUnitFile
      ? .warn(finding, fix: facts.afterStop("systemctl enable --now muster"))
      : .warn(finding + "; the package has a muster.service", next: installation)
  }

  static let proxy = [
    onWorker("PRX-01", "provider.yaml") { facts in
      switch facts.provider {
      case .value(let servers): return .pass("\(servers.count) API servers")
      case .absent:
        return .fail(
          "it is missing; the agent writes it when it starts", fix: facts.restartCommand)
      case .unusable(let reason), .unreadable(let reason):
        let finding = "\(reason); the agent keeps using the last valid list"
        return facts.isPinned
          ? .fail(finding, next: "${EDITOR:-vi} \(facts.path("args/traefik/provider.yaml"))")
          : .fail(finding, fix: facts.restartCommand)
      }
    },
    onWorker("PRX-02", "API servers of provider.yaml") { facts in
      guard let listed = facts.provider.value else { return .skip("it cannot be read") }
      if facts.isPinned { return pinned(facts, listed) }
      guard let worker = facts.worker.value else { return .skip("no list was ever received") }
      let known = Set(worker.list.addresses)
      let unwatched = worker.list.servers.compactMap(\.unwatched)
      return Set(listed.map(\.description)).subtracting(unwatched) == known
        ? .pass("as of index \(worker.list.index)")
        : .warn(
          "it lists \(listed.map(\.description).joined(separator: " ")), but the control plane has"
            + " \(known.sorted().joined(separator: " ")) at index \(worker.list.index); the agent"
            + " corrects this at each refresh and when it starts", fix: facts.restartCommand)
    },
    onWorker("PRX-03", "args/apiserver-proxy") { facts in
      switch facts.proxyArguments {
      case .value(let arguments) where !arguments.unknownFlags.isEmpty:
        return .warn(
          arguments.unknownFlags.joined(separator: "; "),
          next: "${EDITOR:-vi} \(facts.path("args/apiserver-proxy"))")
      case .value(let arguments) where arguments.isPinned:
        return .pass("--refresh-interval 0: you maintain provider.yaml, the agent does not")
      case .value(let arguments):
        return .pass("refreshed every \(arguments.refreshInterval.wholeSeconds) s")
      case .absent: return .pass("not there, so defaults apply")
      case .unusable(let reason), .unreadable(let reason):
        return .fail(
          "\(reason). A running agent keeps its last valid flags",
          next: "${EDITOR:-vi} \(facts.path("args/apiserver-proxy"))")
      }
    },
    onWorker("PRX-04", "worker.json") { facts in
      switch facts.worker {
      case .value(let worker):
        return .pass("\(worker.list.servers.count) servers as of \(worker.list.index)")
      case .absent:
        return .fail(
          "it is missing; the agent rebuilds it when it starts", fix: facts.restartCommand)
      case .unusable(let reason), .unreadable(let reason):
        return .fail(
          "\(reason); the agent rebuilds it when it starts", fix: facts.restartCommand)
      }
    },
  ]

  /// Checks a list that the operator maintains. It may name servers outside the cluster, such as a
  /// load balancer. A server is gone if it is not one of the cluster's, and does not answer or has
  /// left. A server that has left still answers, for another cluster.
  private static func pinned(_ facts: DoctorFacts, _ listed: [Address]) -> Verdict {
    let known = facts.worker.value?.list
    let servers = Set(known?.addresses ?? [])
    let former = facts.worker.value?.formerAPIServers ?? []
    let gone = facts.apiservers.filter {
      !servers.contains($0.address) && ($0.problem != nil || former.contains($0.address))
    }
    let next = "${EDITOR:-vi} \(facts.path("args/traefik/provider.yaml"))"
    let lacking = servers.subtracting(listed.map(\.description)).sorted()
    let additions = "\(lacking.joined(separator: " ")), which the control plane has at index "
    guard !gone.isEmpty else {
      // A list without any of the cluster's servers names a load balancer: it lacks nothing.
      guard !lacking.isEmpty, lacking.count < servers.count else {
        return .pass("pinned (--refresh-interval 0): you maintain it")
      }
      return .warn(
        "it is pinned (--refresh-interval 0), and lacks \(additions)\(known?.index ?? 0)",
        next: next)
    }
    let finding =
      "it is pinned (--refresh-interval 0), and \(gone.count) of the \(facts.apiservers.count)"
      + " that it lists \(gone.count == 1 ? "is" : "are") gone: "
      + gone.map(\.address).joined(separator: " ")
      + (lacking.isEmpty ? "" : "; it lacks \(additions)\(known?.index ?? 0)")
    return .problem(finding, fails: gone.count == facts.apiservers.count, next: next)
  }
}
