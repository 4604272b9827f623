// Checks of the Kubernetes that muster runs, and of what it needs beside muster.

import FoundationEssentials
import LocalNode
import Membership
import Projections

/// What the doctor knows about the Kubernetes that muster runs on this node.
struct ComponentFacts: Sendable {
  var answer: ComponentsAnswer
  var hasRuntime = true
  var hasNetworkConfiguration = true

  static let networkFolder = "/etc/cni/net.d"
  var runtime: String { answer.runtime ?? "/run/containerd/containerd.sock" }

  /// Returns nil if the agent does not answer, or runs no Kubernetes.
  static func gather(_ directory: DataDirectory) async -> ComponentFacts? {
    guard
      let answer: ComponentsAnswer = try? await LocalClient(directory).call(
        "GET", "/v1/kubernetes", timeout: .milliseconds(2500))
    else { return nil }
    var facts = ComponentFacts(answer: answer)
    facts.hasRuntime = directory.exists(facts.runtime)
    let files = (try? FileManager.default.contentsOfDirectory(atPath: networkFolder)) ?? []
    facts.hasNetworkConfiguration = files.contains { name in
      [".conf", ".conflist", ".json"].contains(where: name.hasSuffix)
    }
    return facts
  }
}

extension DoctorCheck {
  private static let flannel =
    "https://github.com/flannel-io/flannel/releases/latest/download/kube-flannel.yml"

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
    componentCheck("K8S-05", "container runtime") { _, found in
      found.hasRuntime
        ? .pass(found.runtime)
        : .fail(
          "there is none at \(found.runtime), so no pod runs here",
          fix: "apt-get install containerd")
    },
    componentCheck("K8S-06", "network plugin") { facts, found in
      found.hasNetworkConfiguration
        ? .pass("configured in \(ComponentFacts.networkFolder)")
        : .warn(
          "\(ComponentFacts.networkFolder) has no configuration, so this Node stays NotReady; "
            + "install a plugin once, on a control-plane node",
          fix: facts.muster("kubectl apply -f \(flannel)"))
    },
    componentCheck("K8S-07", "cluster DNS") { facts, found in
      guard let hasDNS = found.answer.hasDNS else { return .skip("no API server is ready here") }
      return hasDNS
        ? .pass("its service exists")
        : .warn(
          "there is none, so pods cannot resolve names",
          fix: facts.muster("kubectl apply -f /usr/share/doc/muster/examples/dns.yaml"))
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
