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
  /// What `iptables -S -v` and `nft list ruleset` print.
  var iptables = ""
  var nftables = ""
  /// The table `nat` of iptables.
  var translations = ""
  var hasUFW = false
  var hasFirewalld = false
  /// Why one of these could not be read; nil if all could.
  var problem: String?

  /// The tables of muster, kube-proxy and iptables.
  private static let knownTables: Set<Substring> = [
    "inet muster", "ip kube-proxy", "ip6 kube-proxy", "ip filter", "ip6 filter",
  ]

  /// Returns those that can stop packets at a hook.
  /// - Parameters:
  ///   - isOfPods: whether muster's rules in iptables accept them before its policy counts.
  ///   - port: the one to which they go; nil for any.
  func firewalls(at hook: Firewall.Hook, isOfPods: Bool, port: Int? = nil) -> [Firewall] {
    let stops =
      !isOfPods && IptablesListing(iptables).dropsByDefault(in: hook.rawValue.uppercased()[...])
      || !refusals(at: hook, isOfPods: isOfPods, port: port).isEmpty
    return (stops ? [hasUFW ? .ufw : .iptables] : []) + chains(at: hook)
  }

  /// Returns the rules of iptables that may have refused such packets. Firewalls fill their own
  /// chains with rules for rare cases, so a rule there counts only once it has matched a packet.
  func refusals(at hook: Firewall.Hook, isOfPods: Bool, port: Int?) -> [IptablesListing.Rule] {
    let (table, chain) = (IptablesListing(iptables), hook.rawValue.uppercased()[...])
    let first = table[chain].prefix { !isOfPods || !$0.isOfMuster }
    return table.following(Array(first)).filter { rule in
      // A late packet of a connection that has ended is INVALID, on any machine.
      rule.refuses && (rule.chain == chain || rule.packets > 0) && !rule.words.contains("INVALID")
        && port.map(rule.mayMatch) != false
    }
  }

  /// Those that an operator would expect to guard the machine's ports.
  var guardsOfInput: [Firewall] {
    let table = IptablesListing(iptables)
    let filters =
      table.dropsByDefault(in: "INPUT")
      || table.following(table["INPUT"]).contains(where: \.refuses)
    return (filters ? [hasUFW ? .ufw : .iptables] : []) + chains(at: .input)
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

  /// Reads them. What cannot be read stays empty, and `problem` says why.
  static func ofMachine() async -> FirewallFacts {
    async let filter = listing(["iptables", "--wait", "-S", "-v"])
    async let nat = listing(["iptables", "--wait", "-t", "nat", "-S"])
    async let ruleset = listing(["nft", "--terse", "list", "ruleset"])
    let all = await [filter, ruleset, nat]
    var facts = FirewallFacts(
      iptables: all[0].text, nftables: all[1].text, translations: all[2].text)
    facts.problem = all.compactMap(\.problem).first
    // `ufw disable` leaves its chains behind, empty.
    facts.hasUFW = facts.iptables.firstRange(of: "-A ufw-before-input ") != nil
    facts.hasFirewalld = LocalMachine.find("firewall-cmd") != nil
    return facts
  }

  private static func listing(_ words: [String]) async -> (text: String, problem: String?) {
    guard LocalMachine.find(words[0]) != nil else { return ("", nil) }
    do {
      return (try await LocalMachine.run(words, ProgramOptions(limit: .milliseconds(2500))), nil)
    } catch {
      return ("", "\(error)")
    }
  }
}
