import Basics
import Membership

/// Whether the NetworkPolicies allow one connection, and which of them decide that. It reads the
/// policies themselves, not the rules that nodes get.
package struct PolicyVerdict: Codable, Equatable, Sendable {
  /// What the policies of one end say.
  package struct Side: Codable, Equatable, Sendable {
    /// A pod's full name, or an address.
    package var name: String
    /// The policies that restrict it, and those of them that allow the connection.
    package var restrictedBy: [String] = []
    package var allowedBy: [String] = []
    /// One of them that allows nothing, since its namespace is past a limit.
    package var tooLarge: String?
    /// Whether it passes in any case: from a pod's node, or from the pod itself.
    package var isExempt: Bool = false

    var isOpen: Bool { restrictedBy.isEmpty || !allowedBy.isEmpty }
  }

  /// Why a question cannot be answered.
  package struct QuestionError: Error, CustomStringConvertible {
    package let description: String
  }

  /// One end of a connection.
  private struct End {
    var name: String
    var pod: PolicyInputs.Endpoint?
    var addresses: [Host]
  }

  package var schemaVersion: Int = 1
  package var isAllowed: Bool
  package var egress: Side
  package var ingress: Side
  /// Like `5432/TCP`.
  package var port: String

  /// - Parameters:
  ///   - source: a pod like `shop/web`, or an IP address.
  ///   - target: the same with a port, like `shop/db:5432` or `kube-system/kube-dns:53/udp`.
  package init(from source: String, to target: String, in inputs: PolicyInputs)
    throws(QuestionError)
  {
    let (name, number, transport) = try Self.parse(target)
    let sender = try Self.end(source, in: inputs)
    let receiver = Self.local(try Self.end(name, in: inputs), to: sender, in: inputs)
    port = "\(number)/\(transport.rawValue)"
    func side(_ own: End, _ direction: ParsedPolicy.Direction, other: End) -> Side {
      var side = Side(name: own.name)
      guard let pod = own.pod, pod != inputs.dns else { return side }
      side.isExempt =
        pod == other.pod || direction == .ingress && Self.isMachine(other, of: pod, in: inputs)
      if side.isExempt { return side }
      for policy in inputs.policies where policy.applies(to: pod) {
        guard let rules = policy.rules[direction] else { continue }
        side.restrictedBy.append(policy.fullName)
        if policy.excess != nil { side.tooLarge = policy.fullName }
        let isAllowed = rules.contains { rule in
          rule.allows(number, of: transport, at: receiver.pod)
            && Self.rule(rule, in: policy.namespace, admits: other, inputs)
        }
        if isAllowed { side.allowedBy.append(policy.fullName) }
      }
      return side
    }
    egress = side(sender, .egress, other: receiver)
    ingress = side(receiver, .ingress, other: sender)
    isAllowed = egress.isOpen && ingress.isOpen
  }

  /// The answer for people.
  package var text: String {
    func line(_ side: Side, _ direction: String) -> String {
      let reason =
        if side.isExempt {
          "a pod's node and the pod itself always reach it"
        } else if side.restrictedBy.isEmpty {
          "no policy restricts it"
        } else if side.allowedBy.isEmpty {
          "blocked, since no rule of \(joinedList(side.restrictedBy, "or")) allows it"
            + (side.tooLarge.map { "; \($0) is past a limit, see: muster status" } ?? "")
        } else {
          "allowed by \(joinedList(side.allowedBy, "and"))"
        }
      return "  \(direction) \(side.name): \(reason)\n"
    }
    return "\(egress.name) \(isAllowed ? "may" : "may not") reach \(ingress.name) at port \(port)\n"
      + line(egress, "egress from") + line(ingress, "ingress to")
  }

  private static func rule(
    _ rule: ParsedPolicy.Rule, in namespace: String, admits other: End, _ inputs: PolicyInputs
  ) -> Bool {
    if rule.allowsAllPeers { return true }
    if rule.blocks.contains(where: { other.addresses.contains(where: $0.contains) }) { return true }
    guard let pod = other.pod else { return false }
    return rule.selections.contains { inputs.peer($0, from: namespace, chooses: pod) }
  }

  /// A node always reaches its own pods.
  private static func isMachine(_ end: End, of pod: PolicyInputs.Endpoint, in inputs: PolicyInputs)
    -> Bool
  {
    guard let machine = inputs.machines.first(where: { $0.name == pod.node }) else { return false }
    return end.addresses.contains(where: ([machine.host] + machine.amongPods).contains)
  }

  /// A pod asks the DNS server of its own node.
  private static func local(_ receiver: End, to sender: End, in inputs: PolicyInputs) -> End {
    guard receiver.pod != nil, receiver.pod == inputs.dns,
      let machine = inputs.machines.first(where: { $0.name == sender.pod?.node })
    else { return receiver }
    return End(
      name: receiver.name, pod: receiver.pod, addresses: Array(machine.amongPods.prefix(1)))
  }

  private static func parse(_ target: String) throws(QuestionError)
    -> (String, UInt16, PortRange.Transport)
  {
    let colon = target.lastIndex(of: ":") ?? target.endIndex
    let words = target[colon...].dropFirst().split(separator: "/")
    guard (1...2).contains(words.count), let number = UInt16(words[0]), number > 0,
      let transport = PortRange.Transport(
        rawValue: words.count == 2 ? words[1].uppercased() : "TCP")
    else {
      throw QuestionError(
        description: "\(quoted(target)) is not like shop/db:5432 or shop/dns:53/udp")
    }
    return (String(target[..<colon]), number, transport)
  }

  private static func end(_ text: String, in inputs: PolicyInputs) throws(QuestionError) -> End {
    let pods = inputs.pods.values.joined()
    if let host = AddressRange.host(in: text), AddressRange(only: host) != nil {
      if let dns = inputs.dns, host == inputs.services.first?[10] {
        return End(name: dns.fullName, pod: dns, addresses: dns.addresses)
      }
      guard !inputs.services.contains(where: { $0.contains(host) }) else {
        throw QuestionError(
          description: "\(host) is the address of a Service, and policies judge what is behind it. "
            + "Name one of its endpoints, with that port: muster kubectl get endpointslices -A")
      }
      let pod = pods.first { $0.addresses.contains(host) }
      return End(name: pod?.fullName ?? "\(host)", pod: pod, addresses: [host])
    }
    let name = text.contains("/") ? text : "default/" + text
    let known = Array(pods) + [inputs.dns].compactMap(\.self)
    guard let pod = known.first(where: { $0.fullName == name }) else {
      let guess = nearest(name, in: known.map(\.fullName)).first.map { " Did you mean \($0)?" }
      throw QuestionError(
        description: "no pod \(quoted(name)) runs with a network of its own. For one with "
          + "hostNetwork, give its node's address.\(guess ?? "")")
    }
    return End(name: name, pod: pod, addresses: pod.addresses)
  }
}
