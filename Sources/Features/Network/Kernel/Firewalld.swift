import Membership
import Platform

/// firewalld rejects in a table of its own, which no rule of muster can override. So it is asked to
/// let the pods through. That lasts until its next reload, and changes none of its files.
///
/// Only the zone `trusted` forwards to every link, and it also opens all ports of the machine.
/// muster's own table closes those again.
enum Firewalld {
  /// Returns its rules; nil unless it runs with nftables.
  static func rules() async throws -> String? {
    guard LocalMachine.find("firewall-cmd") != nil, LocalMachine.find("nft") != nil else {
      return nil
    }
    return try await KernelNetwork.listing(ofNft: ["list", "table", "inet", "firewalld"])
  }

  /// Returns the options of firewall-cmd for all that `rules` lack.
  /// - Parameter zone: that of the node's link; nil for the default zone.
  static func additions(
    for pods: [AddressRange], ports: [Int] = [NetworkLayout.port], zone: String?, to rules: String
  ) -> [[String]] {
    let sources = pods.filter { Self.zone(after: "saddr \($0)", in: rules) == nil }
    var additions = sources.map { ["--zone=trusted", "--add-source=\($0)"] }
    // muster's own table, or WireGuard, drops what strangers send there.
    for number in ports where rules.firstRange(of: "udp dport \(number) ") == nil {
      let port = "--add-port=\(number)/udp"
      additions.append(zone.map { ["--zone=\($0)", port] } ?? [port])
    }
    return additions
  }

  /// Returns the matches of all that the zone of the node's link accepts; nil if that is
  /// everything, or if the operator has given the pods a zone.
  static func openings(to pods: [AddressRange], link: String?, in rules: String) -> [String]? {
    let zones = pods.compactMap { zone(after: "saddr \($0)", in: rules) }
    guard zones.allSatisfy({ $0.name == "trusted" }) else { return nil }
    let own = link.flatMap { zone(after: "iifname \"\($0)\"", in: rules) }
    guard let zone = own ?? zone(after: "", in: rules) else { return [] }
    guard !zone.acceptsAll, lines(of: "filter_IN_\(zone.name)", in: rules).last != "accept" else {
      return nil
    }
    // Any other rule may name a set or a helper that muster's table lacks.
    let simple =
      #/
      ((?: ip6?\ [sd]addr\ [0-9a-f.:/]+\s | (?:tcp|udp|sctp)\ dport\ [0-9\-]+\s )+)
      (?: ct\ state\ [a-z,{}\s]+ )? accept
      /#
    return ["pre", "allow", "post"].flatMap { lines(of: "filter_IN_\(zone.name)_\($0)", in: rules) }
      .compactMap { $0.wholeMatch(of: simple).map { String($0.1.dropLast()) } }
  }

  /// Returns nil also if firewalld does not run.
  static func openings(to pods: [AddressRange], link: String?) async throws -> [String]? {
    try await rules().flatMap { openings(to: pods, link: link, in: $0) }
  }

  /// Returns the zone to which a match leads; for no match, the default zone. Since firewalld 2, a
  /// zone's verdict is the next line.
  private static func zone(after match: String, in rules: String)
    -> (name: Substring, acceptsAll: Bool)?
  {
    let lines = ["ZONES_SOURCE", "ZONES", "POLICIES"].flatMap {
      Self.lines(of: "filter_INPUT_\($0)", in: rules)
    }
    for (line, next) in zip(lines, lines.dropFirst() + [""]) {
      guard let found = line.wholeMatch(of: /(?:ip6? )?(.*?) ?(?:goto|jump) filter_IN_(\S+)/),
        found.1 == match, !found.2.hasPrefix("policy_")
      else { continue }
      return (found.2, next.hasSuffix("accept"))
    }
    return nil
  }

  private static func lines(of chain: String, in rules: String) -> [Substring] {
    let all = rules.split(separator: "\n").map { $0.drop(while: \.isWhitespace) }
    return Array(all.drop { $0 != "chain \(chain) {" }.dropFirst().prefix { $0 != "}" })
  }

  /// Lets the pods and the tunnel through, and returns the options with which it did.
  static func open(for pods: [AddressRange], ports: [Int], link: String?) async throws -> [[String]]
  {
    guard let rules = try await rules(),
      !additions(for: pods, ports: ports, zone: nil, to: rules).isEmpty
    else {
      return []
    }
    let additions = additions(for: pods, ports: ports, zone: try await zone(of: link), to: rules)
    for options in additions { try await LocalMachine.run(["firewall-cmd"] + options) }
    return additions
  }

  private static func zone(of link: String?) async throws -> String? {
    guard let link, let program = LocalMachine.find("firewall-cmd") else { return nil }
    let answer = try await LocalMachine.attempt([program, "--get-zone-of-interface=\(link)"])
    // The exit code is 2 if the link is in no zone.
    if answer.code == 2 { return nil }
    guard answer.code == 0 else { throw answer.failure(of: "firewall-cmd") }
    return answer.text.split(separator: "\n").last.map(String.init)
  }

  /// Takes back what `open` has returned.
  static func close(_ additions: [[String]]) async throws {
    guard !additions.isEmpty, try await rules() != nil else { return }
    for options in additions {
      let removal = options.map { $0.replacing("--add-", with: "--remove-") }
      try await LocalMachine.run(["firewall-cmd"] + removal)
    }
  }
}
