// Reads the rules of this machine's firewalls.

import Platform

extension FirewallFacts {
  /// A probe that fails is repeated within this time.
  static let watchTime = Duration.seconds(10)

  /// Returns those of IPv4, and those of IPv6 if the kernel has it. What cannot be read stays
  /// empty, and `problem` says why.
  static func ofMachine() async -> [FirewallFacts] {
    async let ruleset = listing(["nft", "--terse", "list", "ruleset"])
    async let ipv4 = ofIptables(isIPv6: false)
    async let ipv6 = ProcFiles.text("/proc/net/if_inet6") == nil ? nil : ofIptables(isIPv6: true)
    let nftables = await ruleset
    return await [ipv4, ipv6].compactMap(\.self).map { family in
      var facts = family
      facts.nftables = nftables.text
      facts.problem = facts.problem ?? nftables.problem
      facts.hasFirewalld = LocalMachine.find("firewall-cmd") != nil
      return facts
    }
  }

  /// Reads them again after `watchTime`, to see which counters grow.
  static func watched(since first: [FirewallFacts]) async -> [FirewallFacts] {
    guard await SystemClock().sleep(watchTime) else { return first }
    return zip(first, await ofMachine()).map { before, after in
      var facts = after
      if before.problem == nil { facts.earlier = (before.iptables, before.nftables) }
      return facts
    }
  }

  private static func ofIptables(isIPv6: Bool) async -> FirewallFacts {
    let program = isIPv6 ? "ip6tables" : "iptables"
    async let filter = listing([program, "--wait", "-S", "-v"])
    async let nat = translations(of: program)
    let all = await [filter, nat]
    var facts = FirewallFacts(iptables: all[0].text, translations: all[1].text, isIPv6: isIPv6)
    facts.isFilterOfNftables = isOfNftables(all[0].problem)
    facts.problem = all.compactMap(\.problem).first { !isOfNftables($0) }
    // `ufw disable` leaves its chains behind, empty.
    let rule = isIPv6 ? "-A ufw6-before-input " : "-A ufw-before-input "
    facts.hasUFW = facts.iptables.firstRange(of: rule) != nil
    return facts
  }

  /// Returns the table `nat`, or else those of its chains that lead to pods.
  private static func translations(of program: String) async -> (text: String, problem: String?) {
    let command = [program, "--wait", "-t", "nat", "-S"]
    let whole = await listing(command)
    guard isOfNftables(whole.problem) else { return whole }
    var text = ""
    // A chain that is missing has no ports.
    for chain in ["KUBE-NODEPORTS", "KUBE-SERVICES", "CNI-HOSTPORT-DNAT"] {
      text += await listing(command + [chain]).text
    }
    return (text, nil)
  }

  /// Returns whether iptables has refused a whole table, since `nft` has written a rule into it.
  private static func isOfNftables(_ problem: String?) -> Bool {
    problem?.firstRange(of: "is incompatible") != nil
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
