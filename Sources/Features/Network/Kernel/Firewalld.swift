import Membership
import Platform

/// firewalld rejects in a table of its own, which no rule of muster can override. So it is asked to
/// let the pods through. That lasts until its next reload, and changes none of its files.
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
    let sources = pods.filter { rules.firstRange(of: "saddr \($0) ") == nil }
    var additions = sources.map { ["--zone=trusted", "--add-source=\($0)"] }
    // muster's own table, or WireGuard, drops what strangers send there.
    for number in ports where rules.firstRange(of: "udp dport \(number) ") == nil {
      let port = "--add-port=\(number)/udp"
      additions.append(zone.map { ["--zone=\($0)", port] } ?? [port])
    }
    return additions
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
