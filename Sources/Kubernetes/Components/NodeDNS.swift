// CoreDNS on every node. It runs on the host, so it needs no image, and can ask a resolver there.

import Basics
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
    let clients = [plan.ranges.pods, plan.settings[SettingTable.rows.dnsClients.name] ?? ""].flatMap
    { $0.split(separator: ",") }.joined(separator: " ")
    // The node's own address may be a public one.
    let access =
      plan.machine.podAddress == nil
      ? "acl {\n    allow net \(clients) \(plan.node.address)\n    block\n  }" : ""
    var blocks = ""
    var depth = 0
    var hasRoot = false
    // Releases before 0.5.0 stored the file with its byte-order mark.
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
        \(forwarding(to: plan.machine.resolvers, plan))
        cache 30
        loadbalance
      }
      \(hasRoot ? "" : bypass(plan, zones: zones))\(blocks)
      """
  }

  /// Returns the block for the machine's private names, except those that another block may serve.
  private static func bypass(_ plan: ComponentPlan, zones: String) -> String {
    let words = zones.lowercased().split { !$0.isLetter && !$0.isNumber && !".-".contains($0) }
    let served = (words + [plan.domain[...]]).map { $0.split(separator: ".").reversed() }
    let names = plan.machine.privateNames.filter { name in
      let labels = name.split(separator: ".").reversed()
      return !served.contains {
        !$0.isEmpty && (labels.starts(with: $0) || $0.starts(with: labels))
      }
    }
    let rule = forwarding(to: plan.machine.upstream, plan)
    guard !names.isEmpty, !rule.isEmpty else { return "" }
    return "\(names.joined(separator: " ")) {\n  import node\n  \(rule)\n  cache 30\n}\n"
  }

  /// Replaces a line number of the generated file in a message by that of the operator's zones.
  static func locating(_ message: String, in configuration: String, zones: String) -> String {
    guard let mark = message.firstRange(of: "/Corefile:") else { return message }
    let digits = message[mark.upperBound...].prefix(while: \.isNumber)
    let later = configuration.split(separator: "\n", omittingEmptySubsequences: false).dropFirst(
      Int(digits) ?? 0
    ).count { !$0.isEmpty && $0 != "  import node" }
    let own = zones.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
    guard let index = own.indices.filter({ !own[$0].isEmpty }).dropLast(later).last else {
      return message
    }
    let start =
      message[..<mark.lowerBound].lastIndex(of: " ").map(message.index(after:))
      ?? message.startIndex
    return message[..<start] + "\(SettingKey.dnsZones), line \(index + 1)"
      + message[digits.endIndex...]
  }

  /// The servers are asked in their order, as the machine does: a later one may know fewer names.
  private static func forwarding(to hosts: [Host], _ plan: ComponentPlan) -> String {
    let servers = hosts.filter { $0 != plan.ranges.dnsAddress }.prefix(15).map(\.description)
    guard !servers.isEmpty else { return "" }
    let rule = "forward . " + servers.joined(separator: " ")
    return servers.count == 1 ? rule : rule + " {\n    policy sequential\n  }"
  }

  /// Corefiles of other clusters name port 53, at which pods reach this server's own port.
  private static func withoutUsualPort(_ head: Substring) -> String {
    [" ", "\t", ",", "{"].reduce(String(head)) { $0.replacing(":53" + $1, with: $1) }
  }
}
