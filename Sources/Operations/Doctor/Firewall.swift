// Finds the firewalls of this machine that can stop a packet, and the commands that let it through.

import Platform

/// A firewall that drops or rejects something.
enum Firewall: Equatable, Sendable {
  case ufw, firewalld, iptables
  /// A chain of nftables, as `FAMILY TABLE CHAIN`.
  case nftables(String)

  /// Where a packet meets a firewall: on its way to the machine itself, or through it.
  enum Hook: String, Sendable { case input, forward }

  var name: String {
    switch self {
    case .ufw: "ufw"
    case .firewalld: "firewalld"
    case .iptables: "iptables"
    case .nftables(let chain): "the chain \(chain) of nftables"
    }
  }

  /// Returns the commands that admit an address to a TCP port of this machine.
  func commands(admitting source: String, to port: UInt16) -> [String] {
    let isIPv6 = source.contains(":")
    switch self {
    case .ufw: return ["ufw prepend allow from \(source) to any port \(port) proto tcp"]
    case .firewalld:
      let rule =
        "rule family=ipv\(isIPv6 ? 6 : 4) source address=\(source) port port=\(port) "
        + "protocol=tcp accept"
      return ["", " --permanent"].map { "firewall-cmd\($0) --add-rich-rule='\(rule)'" }
    case .iptables:
      return ["ip\(isIPv6 ? "6" : "")tables -I INPUT -s \(source) -p tcp --dport \(port) -j ACCEPT"]
    case .nftables(let chain):
      let family = isIPv6 ? "ip6" : "ip"
      return ["nft insert rule \(chain) \(family) saddr \(source) tcp dport \(port) accept"]
    }
  }

  /// Returns the commands that let the pods' packets through the machine.
  func commands(forwarding pods: String) -> [String] {
    ["s", "d"].flatMap {
      commands(accepting: "-\($0) \(pods)", or: "ip \($0)addr \(pods)", at: .forward)
    }
  }

  /// Returns the commands that admit the pods to a port of this machine.
  /// - Parameter transport: `tcp` or `udp`.
  func commands(admittingPods pods: String, to port: Int, _ transport: String) -> [String] {
    commands(
      accepting: "-s \(pods) -p \(transport) --dport \(port)",
      or: "ip saddr \(pods) \(transport) dport \(port)", at: .input)
  }

  private func commands(accepting options: String, or match: String, at hook: Hook) -> [String] {
    switch self {
    // The rules of ufw are chains of iptables.
    case .ufw, .iptables: ["iptables -I \(hook.rawValue.uppercased()) \(options) -j ACCEPT"]
    // The agent has it trust the pods.
    case .firewalld: []
    case .nftables(let chain): ["nft insert rule \(chain) \(match) accept"]
    }
  }
}

/// The rules of this machine's firewalls, as their programs print them.
struct FirewallFacts: Sendable {
  /// What `iptables -S` and `nft list ruleset` print.
  var iptables = ""
  var nftables = ""
  var hasUFW = false
  var hasFirewalld = false

  /// The tables of muster, kube-proxy and iptables.
  private static let knownTables: Set<Substring> = [
    "inet muster", "ip kube-proxy", "ip6 kube-proxy", "ip filter", "ip6 filter",
  ]

  /// Returns those that can stop packets at a hook.
  /// - Parameter isOfPods: whether muster's rules in iptables accept them before its policy counts.
  func firewalls(at hook: Firewall.Hook, isOfPods: Bool) -> [Firewall] {
    let chain = hook.rawValue.uppercased()
    let stops = iptables.split(separator: "\n").contains { line in
      let words = line.split(separator: " ")
      guard words.count > 2, words[1] == chain else { return false }
      return (words[0] == "-A" || !isOfPods) && words.contains { $0 == "DROP" || $0 == "REJECT" }
    }
    return (stops ? [hasUFW ? .ufw : .iptables] : []) + chains(at: hook)
  }

  private func chains(at hook: Firewall.Hook) -> [Firewall] {
    var found: [Firewall] = []
    var table: Substring = ""
    var chain: Substring = ""
    var isHooked = false
    for line in nftables.split(separator: "\n") {
      let words = line.split { $0.isWhitespace || $0 == ";" }
      if words.first == "table", words.count > 2 { table = words[1] + " " + words[2] }
      if words.first == "chain", words.count > 1 {
        chain = words[1]
        isHooked = false
      }
      if words.starts(with: ["type", "filter", "hook", hook.rawValue[...]]) { isHooked = true }
      guard isHooked, !Self.knownTables.contains(table),
        words.contains(where: { $0 == "drop" || $0 == "reject" })
      else { continue }
      isHooked = false
      let name = "\(table) \(chain)".split(separator: " ").map { shellQuoted(String($0)) }
      let isFirewalld = table == "inet firewalld" && hasFirewalld
      found.append(isFirewalld ? .firewalld : .nftables(name.joined(separator: " ")))
    }
    return found
  }

  /// Reads them. What cannot be read stays empty, and the doctor then names no firewall.
  static func ofMachine() async -> FirewallFacts {
    let quick = ProgramOptions(limit: .seconds(1))
    // Without a listing, the doctor still reports the failed probe, but names no firewall.
    async let iptables = try? LocalMachine.run(["iptables", "--wait", "-S"], quick)
    async let nftables = try? LocalMachine.run(["nft", "--terse", "list", "ruleset"], quick)
    var facts = FirewallFacts(iptables: await iptables ?? "", nftables: await nftables ?? "")
    facts.hasUFW = facts.iptables.firstRange(of: "-A INPUT -j ufw-before-input") != nil
    facts.hasFirewalld = LocalMachine.find("firewall-cmd") != nil
    return facts
  }
}
