// Finds the firewalls of this machine that can stop a packet, and the rules that have done so.

import Platform

/// A rule or a policy that drops or rejects packets.
struct RefusingRule: Equatable, Sendable {
  let text: String
  /// How many it has refused; nil if it has no counter.
  let packets: Int?
}

/// The rules of this machine's firewalls for one family, as their programs print them.
struct FirewallFacts: Sendable {
  /// What `iptables -S -v` and `nft list ruleset` print.
  var iptables = ""
  var nftables = ""
  /// The table `nat` of iptables.
  var translations = ""
  /// Whether only `nftables` shows the table `filter`, since iptables cannot read it.
  var isFilterOfNftables = false
  var hasUFW = false
  var hasFirewalld = false
  /// Why one of these could not be read; nil if all could.
  var problem: String?
  var isIPv6 = false
  /// The first two listings as they were some seconds earlier; nil if they were read only once.
  var earlier: (iptables: String, nftables: String)?

  /// The tables of muster and kube-proxy, and the one that `iptables` has.
  private var knownTables: [String] {
    ["inet muster", "inet muster_policy", "ip kube-proxy", "ip6 kube-proxy"]
      + (isFilterOfNftables ? [] : ["ip filter", "ip6 filter"])
  }

  /// Returns those that may have stopped packets at a hook, each with its rules that refuse. After
  /// two readings, a rule whose counter has not grown is none of them.
  /// - Parameters:
  ///   - isOfPods: whether muster's rules in iptables accept them before its policy counts.
  ///   - port: the one to which they go; nil for any.
  func suspects(at hook: Firewall.Hook, isOfPods: Bool, port: Int? = nil)
    -> [(firewall: Firewall, rules: [RefusingRule])]
  {
    let ofIptables = refusals(at: hook, isOfPods: isOfPods, port: port)
    let all = [(firewall: hasUFW ? Firewall.ufw : .iptables, rules: ofIptables)] + chains(at: hook)
    return all.compactMap { firewall, rules in
      let active = rules.filter { earlier == nil || $0.packets != 0 }
      return active.isEmpty ? nil : (firewall, active)
    }
  }

  /// Returns the rules of iptables that may have refused such packets. Firewalls fill their own
  /// chains with rules for rare cases, so a rule there counts only once it has matched a packet.
  private func refusals(at hook: Firewall.Hook, isOfPods: Bool, port: Int?) -> [RefusingRule] {
    let table = IptablesListing(iptables, since: earlier?.iptables)
    let chain = hook.rawValue.uppercased()[...]
    let first = table[chain].prefix { !isOfPods || !$0.isOfMuster }
    let rules = table.following(Array(first)).filter { rule in
      // A late packet of a connection that has ended is INVALID, on any machine.
      rule.refuses && (rule.chain == chain || rule.packets > 0) && !rule.words.contains("INVALID")
        && port.map(rule.mayMatch) != false
    }
    let policy = isOfPods ? nil : table.refusingPolicy(of: chain)
    return rules.map { RefusingRule(text: $0.text, packets: $0.packets) }
      + [policy].compactMap(\.self)
  }

  /// The firewalls that an operator would expect to guard the machine's ports.
  var guardsOfInput: [Firewall] {
    let table = IptablesListing(iptables)
    let filters =
      table.refusingPolicy(of: "INPUT") != nil
      || table.following(table["INPUT"]).contains(where: \.refuses)
    return (filters ? [hasUFW ? .ufw : .iptables] : []) + chains(at: .input).map(\.firewall)
  }

  /// Returns the chains of nftables at a hook that lead to a refusal.
  private func chains(at hook: Firewall.Hook) -> [(firewall: Firewall, rules: [RefusingRule])] {
    let ruleset = NftablesListing(nftables, since: earlier?.nftables)
    let otherFamily = isIPv6 ? "ip " : "ip6 "
    return ruleset.chains(at: hook).compactMap { chain in
      let rules = ruleset.refusals(from: chain)
      guard !knownTables.contains(chain.table), !chain.table.hasPrefix(otherFamily),
        !rules.isEmpty
      else { return nil }
      if chain.table == "inet firewalld", hasFirewalld { return (.firewalld, rules) }
      let name = "\(chain.table) \(chain.name)".split(separator: " ").map { shellQuoted("\($0)") }
      return (.nftables(name.joined(separator: " ")), rules)
    }
  }
}
