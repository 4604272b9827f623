// Checks of the Kubernetes that muster runs, and of what it needs beside muster.

import Basics
import Membership
import NIOCore
import NIOPosix
import NodeKit
import Platform
import Projections

/// What the doctor knows about the Kubernetes that muster runs on this node.
struct ComponentFacts: Sendable {
  var answer: ComponentsAnswer
  var hasRuntime = true
  var hasConntrack = true

  var runtime: String { answer.runtime ?? "/run/containerd/containerd.sock" }

}

extension DoctorFactCollector {
  /// Returns nil if the agent does not answer, or runs no Kubernetes.
  func componentFacts() async -> ComponentFacts? {
    guard let answer = await askAgent(API.components) else { return nil }
    var facts = ComponentFacts(answer: answer)
    let bootstrap = ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup)
    // A failed connection is the finding. A failed close does not change it.
    let runtime = try? await bootstrap.connectTimeout(.seconds(1))
      .connect(unixDomainSocketPath: facts.runtime).get()
    try? await runtime?.close()
    facts.hasRuntime = runtime != nil
    facts.hasConntrack = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin"]
      .contains { directory.exists($0 + "/conntrack") }
    return facts
  }
}

extension DoctorCheck {
  static let components = [
    componentCheck("K8S-04", "Kubernetes components") { facts, found in
      let next = facts.muster("kubernetes status")
      let alerts = found.answer.alerts(on: facts.node.value?.name ?? "this node")
      guard alerts.isEmpty else {
        return .fail(alerts.map(\.text).joined(separator: "\n  "), next: next)
      }
      let open = found.answer.components.filter { $0.state != .ready }.map(\.name)
      return open.isEmpty
        ? .pass("all of Kubernetes \(found.answer.version ?? "") are ready")
        : .warn("not ready yet: \(joinedList(open, "and"))", next: next)
    },
    componentCheck("K8S-05", "container runtime") { facts, found in
      found.hasRuntime
        ? .pass(found.runtime)
        : .fail(
          "none answers at \(found.runtime), so no pod runs here",
          fix: "systemctl start containerd || "
            + facts.installer.command(installing: [.containerd]))
    },
    componentCheck("K8S-06", "network plugin") { facts, _ in
      guard let own = facts.ownNode else { return .skip("the agent reports no status") }
      guard let reason = own.reason else { return .pass("the kubelet reports a ready network") }
      guard NodeRow.isLackOfNetwork(reason) else { return .skip("the Node is not Ready") }
      return .warn(
        "this Node stays NotReady: \(reason). Install a plugin, or take muster's",
        fix: facts.muster("enable network"))
    },
    componentCheck("K8S-07", "cluster DNS") { facts, found in
      guard let hasDNS = found.answer.hasDNS else { return .skip("no API server answers") }
      guard let address = found.answer.dnsAddress else {
        return .warn(
          "there is none, so pods cannot resolve names",
          fix: facts.muster("enable dns"))
      }
      return hasDNS
        ? .pass("\(address) answers")
        : .warn(
          "no answer from \(address), so pods here cannot resolve names",
          next: facts.muster("kubectl -n kube-system describe service kube-dns"))
    },
    componentCheck("K8S-08", "this node in Kubernetes") { facts, _ in
      guard let own = facts.ownNode else { return .skip("the agent reports no status") }
      guard let reason = own.reason else { return .pass("its Node is Ready") }
      if NodeRow.isLackOfNetwork(reason) { return .skip("it waits for a network plugin") }
      return .fail("it is not Ready: \(reason)", next: facts.muster("status"))
    },
    componentCheck("K8S-09", "conntrack") { facts, found in
      guard found.answer.components.contains(where: { $0.name == "kube-proxy" }) else {
        return .skip("muster runs no kube-proxy here")
      }
      return found.hasConntrack
        ? .pass("installed")
        : .warn(
          "it is missing, so pods here keep their connections to an API server that fails",
          fix: facts.installer.command(installing: [.conntrack]))
    },
    componentCheck("K8S-10", "safe defaults") { facts, found in
      guard let isHardened = found.answer.isHardened else {
        return .skip("this is a worker, or the cluster has no settings yet")
      }
      guard isHardened else {
        return .warn(
          "this cluster lacks what new ones have: encrypted Secrets, an audit log and more",
          fix: facts.muster("set hardening=on"))
      }
      return found.answer.encryptsSecrets == true
        ? .pass("Secrets are encrypted, and requests are audited")
        : .warn("Secrets are not encrypted", fix: facts.muster("kubernetes rotate-secrets-key"))
    },
    componentCheck("K8S-11", "the same flags on all nodes") { facts, _ in
      guard let status = facts.agentStatus else { return .skip("the agent reports no status") }
      guard let differences = status.differences else { return .pass("no node differs") }
      return .warn(
        "nodes differ by their args/: \(differences.joined(separator: "; ")). What all should have "
          + "belongs in muster set", next: facts.muster("get"))
    },
    componentCheck("K8S-12", "the machine's runtime, resolver and addresses") { facts, found in
      guard let notes = found.answer.notes, !notes.isEmpty else { return .pass("they fit") }
      return .warn(notes.joined(separator: "\n  "), next: facts.muster("kubernetes status"))
    },
    componentCheck("K8S-13", "network policies") { facts, _ in
      let own = facts.ownAlerts.first { $0.isOne(of: .policyRules, .policyUpdates) }
      if let own { return .fail(own.text, next: "nft list ruleset") }
      return facts.alerts.first { $0.kind == Alert.networkPolicy }
        .map { .warn($0.text, fix: $0.fix) } ?? .pass("none is known to be ignored")
    },
    componentCheck("K8S-14", "fences and virtual IPs") { facts, _ in
      facts.alerts.first { $0.kind == Alert.failover }.map { .warn($0.text, fix: $0.fix) }
        ?? .pass("nothing is known to wait")
    },
    componentCheck("K8S-16", "support of the release") { facts, found in
      guard let release = found.answer.version.flatMap({ KubernetesRelease($0) }),
        let sentence = ReleaseSupport(release).sentence(at: facts.now)
      else { return .skip("its end is not known") }
      guard ReleaseSupport(release).hasEnded(at: facts.now) else { return .pass(sentence) }
      return .warn(
        sentence + ". Upgrade on a server",
        next: facts.muster("upgrade 1.\(release.minor + 1) --dry-run"))
    },
  ]

  private static func componentCheck(
    _ id: String, _ title: String,
    _ evaluate: @escaping @Sendable (DoctorFacts, ComponentFacts) -> Verdict
  ) -> DoctorCheck {
    DoctorCheck(id, title) { facts in
      facts.components.map { evaluate(facts, $0) } ?? .skip("no agent runs Kubernetes here")
    }
  }
}

extension DoctorFacts {
  /// This node as `muster status` shows it; nil unless that knows of its Node.
  fileprivate var ownNode: StatusAnswer.Node? {
    agentStatus?.nodes.first {
      $0.name == node.value?.name && ($0.status == "Ready" || $0.reason != nil)
    }
  }
}
