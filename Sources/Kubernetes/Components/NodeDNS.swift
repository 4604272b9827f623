// CoreDNS on every node. It runs on the host, so it needs no image, and can ask a resolver there.

import Membership
import Platform

enum NodeDNS {
  static let readinessPort: UInt16 = 10253

  /// Returns the name servers in a resolv.conf.
  static func servers(in text: String) -> [Host] {
    text.split(whereSeparator: \.isNewline).compactMap { line -> Host? in
      let words = line.split(whereSeparator: \.isWhitespace)
      guard words.count > 1, words[0] == "nameserver", AddressRange("\(words[1])/0") != nil else {
        return nil
      }
      return AddressRange.host(in: String(words[1]))
    }
  }

  /// Returns CoreDNS's configuration.
  /// - Parameter zones: the operator's server blocks.
  static func configuration(_ plan: ComponentPlan, kubeconfig: String, zones: String) -> String {
    let upstream = plan.machine.resolvers.filter { $0 != plan.ranges.dnsAddress }.prefix(15).map(
      \.description)
    let clients = plan.ranges.pods.split(separator: ",").joined(separator: " ")
    // The node's own address may be a public one.
    let access =
      plan.machine.podAddress == nil
      ? "acl {\n    allow net \(clients) \(plan.node.address)\n    block\n  }" : ""
    var (blocks, depth, hasRoot) = ("", 0, false)
    for line in zones.trimmingPrefix("\u{feff}").split(whereSeparator: \.isNewline) {
      let code = line.prefix { $0 != "#" }.filter { !$0.isWhitespace }
      // Otherwise a block would listen elsewhere, and never be asked.
      let isHead = depth == 0 && code.last == "{" && code.first != "("
      blocks += isHead ? withoutUsualPort(line) + "\n  import node\n" : line + "\n"
      hasRoot = hasRoot || isHead && [".{", ".:53{"].contains(code)
      depth += code.count { $0 == "{" } - code.count { $0 == "}" }
    }
    return """
      (node) {
        bind \(plan.dnsHost)
        errors
        \(access)
      }
      \(hasRoot ? "\(plan.domain) in-addr.arpa ip6.arpa" : ".") {
        import node
        ready \(plan.node.loopback.bracketed):\(readinessPort)
        kubernetes \(plan.domain) in-addr.arpa ip6.arpa {
          kubeconfig \(kubeconfig) muster
          pods insecure
          fallthrough in-addr.arpa ip6.arpa
        }
        \(upstream.isEmpty ? "" : forwarding(to: upstream))
        cache 30
        loadbalance
      }
      \(blocks)
      """
  }

  /// The servers are asked in their order, as the machine does: a later one may know fewer names.
  private static func forwarding(to servers: [String]) -> String {
    let rule = "forward . " + servers.joined(separator: " ")
    return servers.count == 1 ? rule : rule + " {\n    policy sequential\n  }"
  }

  /// Corefiles of other clusters name port 53, at which pods reach this server's own port.
  private static func withoutUsualPort(_ head: Substring) -> String {
    [" ", "\t", ",", "{"].reduce(String(head)) { $0.replacing(":53" + $1, with: $1) }
  }
}

/// What a plan needs to know about its machine.
struct MachineFacts: Equatable, Sendable {
  /// The folder of muster's own containerd; nil if the node uses the machine's runtime.
  var ownRuntime: String?
  var usesSystemdCgroups = false
  /// The node's address among the pods; nil without muster's network.
  var podAddress: Host?
  /// The name servers in /etc/resolv.conf.
  var resolvers: [Host] = []
  /// The file with the servers behind systemd's resolver, if the machine has one.
  var upstreamFile: String?

  mutating func readResolvers() {
    let upstream = "/run/systemd/resolve/resolv.conf"
    resolvers = NodeDNS.servers(in: FileSystem.text(of: "/etc/resolv.conf"))
    upstreamFile = FileStatus(upstream) == nil ? nil : upstream
  }

  /// Whether pods reach none of the machine's name servers.
  var resolvesOnLoopback: Bool {
    upstreamFile == nil && !resolvers.isEmpty && resolvers.allSatisfy(\.isLoopback)
  }
}
