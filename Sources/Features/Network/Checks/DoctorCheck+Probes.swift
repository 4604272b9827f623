// Looks on this machine for the cause of a probe that fails.

import Basics
import Membership
import NodeKit
import Projections

extension DoctorCheck {
  static let probes = [
    DoctorCheck("K8S-15", "what a pod does") { facts in
      guard let answer = facts.components?.answer else {
        return .skip("no agent runs Kubernetes here")
      }
      let failures = facts.failedProbes
      guard failures.isEmpty else { return facts.verdict(on: failures) }
      guard let probes = answer.probes else {
        return .skip("nothing is tried; for that: \(facts.muster("set probes=on"))")
      }
      return probes.isPending ? .skip("not all was tried yet") : .pass("it was tried, and works")
    }
  ]
}

extension FailedProbe {
  fileprivate var isIPv6: Bool { source?.contains(":") == true }
}

extension DoctorFacts {
  /// The alerts of the probes of which this node is one end.
  var failedProbes: [Alert] {
    let all = (components?.answer.probes?.failures ?? []) + alerts
    let name = node.value?.name
    return all.distinct.filter { alert in
      alert.probe.map { $0.isWellFormed && ($0.from == name || $0.to == name) } ?? false
    }
  }

  /// Whether a firewall of this machine may be what fails a probe.
  var suspectsFirewall: Bool { !failedProbes.compactMap(\.probe).flatMap(cures).isEmpty }

  fileprivate func verdict(on failures: [Alert]) -> DoctorCheck.Verdict {
    var finding = failures.map(\.text).joined(separator: "\n  ")
    if let problem = failures.compactMap({ $0.probe.flatMap(firewall)?.problem }).first {
      finding += "\n  The firewall cannot be read: \(problem)"
    }
    let cures = failures.compactMap(\.probe).flatMap(cures)
    guard !cures.isEmpty else {
      let (hint, next) = failures[0].probe.map(nextStep) ?? ("", muster("status"))
      return .fail(hint.isEmpty ? finding : "\(finding)\n  \(hint)", next: next)
    }
    let names = Set(cures.map(\.firewall.name)).sorted()
    var seen: Set<String> = []
    let commands = cures.flatMap(\.commands).filter { seen.insert($0).inserted }
    let isLasting = commands.allSatisfy { $0.hasPrefix("ufw") || $0.hasPrefix("firewall-cmd") }
    finding += "\n  A firewall of this machine drops packets: \(joinedList(names, "and"))"
    if !isLasting {
      finding += ". Add the rules below to its own files too, or they end at a reboot"
    }
    finding += evidence(in: cures.flatMap(\.rules))
    return .fail(finding, fix: commands.joined(separator: " && "))
  }

  /// Returns a line with the rule that has refused the most packets, or with one that cannot tell.
  private func evidence(in rules: [RefusingRule]) -> String {
    let busiest = rules.max { $0.packets ?? 0 < $1.packets ?? 0 }
    if let busiest, let packets = busiest.packets, packets > 0 {
      let isWatched = firewalls.contains { $0.earlier != nil }
      let time = isWatched ? " in \(FirewallFacts.watchTime.wholeSeconds) s" : ""
      return "\n  This rule has refused \(counted(packets, "packet"))\(time): "
        + escapedForDisplay(busiest.text)
    }
    guard let uncounted = rules.first(where: { $0.packets == nil }) else { return "" }
    return "\n  This rule may be the cause, but has no counter: "
      + escapedForDisplay(uncounted.text)
  }

  /// Returns the rules for the family of a probe.
  private func firewall(of probe: FailedProbe) -> FirewallFacts? {
    firewalls.first { $0.isIPv6 == probe.isIPv6 }
  }

  private struct Remedy {
    let firewall: Firewall
    let commands: [String]
    /// Its rules that may be in the way.
    let rules: [RefusingRule]
  }

  private func cures(of probe: FailedProbe) -> [Remedy] {
    guard let source = probe.source, let firewall = firewall(of: probe) else { return [] }
    func cures(
      at hook: Firewall.Hook, isOfPods: Bool = true, port: Int? = nil,
      _ commands: (Firewall) -> [String]
    ) -> [Remedy] {
      firewall.suspects(at: hook, isOfPods: isOfPods, port: port)
        .map { Remedy(firewall: $0.firewall, commands: commands($0.firewall), rules: $0.rules) }
        .filter { !$0.commands.isEmpty }
    }
    let forwarding = cures(at: .forward) { $0.commands(forwarding: source) }
    switch ProbeStep(rawValue: probe.step) {
    case .kubelet, .agent:
      guard probe.to == node.value?.name, let port = probe.port else { return [] }
      return cures(at: .input, isOfPods: false, port: Int(port)) {
        $0.commands(admitting: source, to: port)
      }
    case .dns:
      return cures(at: .input, port: KubernetesNames.dnsPort) { firewall in
        ["udp", "tcp"].flatMap {
          firewall.commands(admittingPods: source, to: KubernetesNames.dnsPort, $0)
        }
      }
    case .service:
      guard !isWorker else { return forwarding }
      return forwarding
        + cures(at: .input, port: 6443) { $0.commands(admittingPods: source, to: 6443, "tcp") }
    case .outside, .pods, .machineToPods: return forwarding
    case .start, .fullSize, .ownPods, .visitor, nil: return []
    }
  }

  private static let behindNAT =
    "A machine behind a NAT that passes nothing in needs a VPN, such as WireGuard, and its address "
    + "in the VPN as `address:` in agent.yaml"

  /// Returns what to do if no firewall of this machine is the cause.
  private func nextStep(after probe: FailedProbe) -> (hint: String, command: String) {
    let isOtherEnd = probe.to != node.value?.name
    let elsewhere = "Run muster doctor on \(isOtherEnd ? probe.to : probe.from), too"
    switch ProbeStep(rawValue: probe.step) {
    case .start: return ("", "tail \(path("components/containerd.log"))")
    case .dns: return ("", muster("kubectl -n kube-system describe service kube-dns"))
    case .service: return ("", muster("kubernetes restart kube-proxy"))
    case .outside: return ("", "nft list ruleset; ip rule")
    case .ownPods:
      let hint = "Look at that pod's device, or delete the pod: its successor gets a new one"
      return (hint, "ip route; tc qdisc")
    case .visitor:
      let hint = "The Service answers inside the cluster. Look for a rule that takes or drops this"
      return (hint + " address, or for one that is missing", "iptables-save -c; nft list ruleset")
    case .fullSize:
      // IPv6 needs 1280 bytes.
      let size = probe.isIPv6 ? 1280 : 1200
      return ("The path takes only smaller ones", muster("set pod-mtu=\(size)"))
    case .machineToPods: return (elsewhere, muster("set network=tunnel"))
    case .pods:
      let hint =
        "\(elsewhere). The network between the two has to pass UDP port 8473, or 8474 for WireGuard"
      return ("\(hint). \(Self.behindNAT)", "ip route show proto 77")
    case .kubelet, .agent:
      let hint = "No firewall of this machine drops that. The network has to pass it, too"
      return ("\(isOtherEnd ? elsewhere : hint). \(Self.behindNAT)", "ss -ltn")
    case nil: return ("", muster("status"))
    }
  }
}
