/// A firewall that drops or rejects something, and the commands that let a packet through it.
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
      commands(accepting: "-\($0) \(pods)", or: "\($0)addr \(pods)", of: pods, at: .forward)
    }
  }

  /// Returns the commands that admit the pods to a port of this machine.
  /// - Parameter transport: `tcp` or `udp`.
  func commands(admittingPods pods: String, to port: Int, _ transport: String) -> [String] {
    commands(
      accepting: "-s \(pods) -p \(transport) --dport \(port)",
      or: "saddr \(pods) \(transport) dport \(port)", of: pods, at: .input)
  }

  private func commands(accepting options: String, or match: String, of pods: String, at hook: Hook)
    -> [String]
  {
    let family = pods.contains(":") ? "ip6" : "ip"
    return switch self {
    // The rules of ufw are chains of iptables.
    case .ufw, .iptables: ["\(family)tables -I \(hook.rawValue.uppercased()) \(options) -j ACCEPT"]
    // The agent has it trust the pods.
    case .firewalld: []
    case .nftables(let chain): ["nft insert rule \(chain) \(family) \(match) accept"]
    }
  }
}
