// A packet for a NodePort, a LoadBalancer or a hostPort gets a pod's address before any firewall
// filters it. So it never meets the rules that guard the machine's own ports.

import Basics
import Membership
import NodeKit

extension DoctorCheck {
  static let openPorts = [
    DoctorCheck("NET-08", "ports that are open past a firewall") { facts in
      guard facts.components != nil, !facts.firewalls.isEmpty else {
        return .skip("no pod can have a port here")
      }
      let readable = facts.firewalls.filter { $0.problem == nil }
      let firewalls = Set(readable.flatMap(\.guardsOfInput).map(\.name)).sorted()
      let open = readable.flatMap { rules in
        (rules.forwardedPorts ?? []).filter { !rules.admitsAll(to: $0) }.map(\.text)
      }
      guard !firewalls.isEmpty, !open.isEmpty else {
        return facts.verdictWithoutOpenPorts(hasFirewall: !firewalls.isEmpty)
      }
      return .warn(
        "these lead to pods past \(joinedList(firewalls, "and")), whatever it denies: "
          + "\(open.joined(separator: ", ")). The manual's page Security says what closes them",
        next: facts.muster("kubectl get services --all-namespaces"))
    }
  ]
}

extension DoctorFacts {
  fileprivate func verdictWithoutOpenPorts(hasFirewall: Bool) -> DoctorCheck.Verdict {
    if let problem = firewalls.compactMap(\.problem).first {
      return .skip("the firewall cannot be read: \(problem)")
    }
    guard hasFirewall else { return .skip("this machine has no firewall") }
    guard firewalls.contains(where: { $0.forwardedPorts != nil }) else {
      return .skip("kube-proxy has no rules in iptables, so the ports of Services are not known")
    }
    return .pass("the firewall admits all that lead to pods")
  }
}

/// A port of this machine that the kernel translates to a pod's.
struct ForwardedPort: Hashable, Sendable {
  /// `tcp` or `udp`.
  let transport: Substring
  let number: Int
  /// Like `NodePort of shop/db`.
  let purpose: String
  let isIPv6: Bool

  var text: String {
    "\(number)/\(transport)\(isIPv6 ? " with IPv6" : "") (\(escapedForDisplay(purpose)))"
  }
}

extension FirewallFacts {
  /// Nil if kube-proxy keeps no rules in iptables.
  var forwardedPorts: [ForwardedPort]? {
    let table = IptablesListing(translations)
    guard table.has(chain: "KUBE-NODEPORTS") else { return nil }
    func service(_ rule: IptablesListing.Rule) -> String {
      // The comment begins with `NAMESPACE/NAME:PORT`.
      let name = (rule.value(of: "--comment") ?? "").drop { $0 == "\"" }
      return String(name.prefix { $0 != ":" && $0 != "\"" })
    }
    // A Service with loadBalancerSourceRanges has a chain KUBE-FW in between.
    func leadsIn(_ rule: IptablesListing.Rule) -> Bool {
      rule.target?.hasPrefix("KUBE-EXT-") == true && rule.value(of: "-d") != "127.0.0.0/8"
    }
    var found: [(rule: IptablesListing.Rule, purpose: String)] = []
    found += table["KUBE-NODEPORTS"].filter(leadsIn).map { ($0, "NodePort of \(service($0))") }
    found += table["KUBE-SERVICES"].filter(leadsIn).map { ($0, "Service \(service($0))") }
    found += table["CNI-HOSTPORT-DNAT"].map { ($0, "hostPort") }
    let ports = found.flatMap { rule, purpose in
      (rule.ports ?? []).map {
        ForwardedPort(
          transport: rule.value(of: "-p") ?? "", number: $0.lowerBound, purpose: purpose,
          isIPv6: isIPv6)
      }
    }
    return Set(ports).sorted { ($0.number, $0.text) < ($1.number, $1.text) }
  }

  /// Returns whether the operator has opened a port to everybody, so that it surprises nobody.
  func admitsAll(to port: ForwardedPort) -> Bool {
    let table = IptablesListing(iptables)
    let conditions: Set<Substring> = ["-s", "-d", "-i", "!"]
    let isInIptables = table.following(table["INPUT"]).contains { rule in
      rule.target == "ACCEPT" && rule.value(of: "-p") == port.transport && rule.ports != nil
        && rule.mayMatch(port: port.number) && conditions.isDisjoint(with: rule.words)
    }
    return isInIptables
      || nftables.split(separator: "\n").contains { line in
        let words = line.split(whereSeparator: \.isWhitespace)
        return words.starts(with: [port.transport, "dport", "\(port.number)"[...]])
          && words.last == "accept"
      }
  }
}
