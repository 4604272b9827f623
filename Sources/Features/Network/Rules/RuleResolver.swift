import Basics
import Membership

/// Turns the peers of rules into numbered sets of addresses. Equal selectors are evaluated once.
struct RuleResolver {
  private struct Question: Hashable {
    var selections: [ParsedPolicy.Selection]
    var namespace: String
  }

  private(set) var peers = ValueNumberer<[AddressRange]>()
  private let inputs: PolicyInputs
  private let namespaces: [String]
  private let pods: [PolicyInputs.Endpoint]
  private var answers: [Question: Int] = [:]

  init(_ inputs: PolicyInputs) {
    self.inputs = inputs
    namespaces = inputs.pods.keys.sorted()
    pods = Array(inputs.pods.values.joined())
  }

  /// Returns the sets from which a rule allows connections; a nil stands for all addresses.
  mutating func senders(in rule: ParsedPolicy.Rule, of namespace: String) -> [Int?] {
    let blocks = rule.blocks.map(sources)
    return sets(in: rule, of: namespace, blocks: blocks)
  }

  /// Returns the connections that a rule lets a pod begin.
  mutating func egress(by rule: ParsedPolicy.Rule, in namespace: String) -> [AllowRule] {
    let blocks = rule.blocks.map { $0.range.subtracting($0.exceptions) }
    let receivers = sets(in: rule, of: namespace, blocks: blocks)
    return AllowRule.list(peers: receivers, ports: rule.numberedPorts)
      + toNamedPorts(by: rule, in: namespace) + toDNS(by: rule, in: namespace)
  }

  /// Returns one set for all blocks of a rule, one for the pods that it chooses in its own
  /// namespace, and one for those of any namespace. Rules of all namespaces share the last one.
  private mutating func sets(
    in rule: ParsedPolicy.Rule, of namespace: String, blocks: [[AddressRange]]
  ) -> [Int?] {
    if rule.allowsAllPeers { return [nil] }
    var sets: [Int?] = []
    if !blocks.isEmpty { sets.append(peers.number(of: AddressRange.union(blocks.flatMap(\.self)))) }
    let local = rule.selections.filter { $0.namespaces == nil }
    let global = rule.selections.filter { $0.namespaces != nil }
    if !local.isEmpty { sets.append(set(chosenBy: local, in: namespace)) }
    if !global.isEmpty { sets.append(set(chosenBy: global, in: "")) }
    return sets
  }

  /// - Parameter namespace: empty unless the selections depend on it.
  private mutating func set(chosenBy selections: [ParsedPolicy.Selection], in namespace: String)
    -> Int
  {
    let question = Question(selections: selections, namespace: namespace)
    if let known = answers[question] { return known }
    var hosts: [Host] = []
    for other in namespace.isEmpty ? namespaces : [namespace] {
      let looking = selections.filter { inputs.peer($0, from: namespace, looksInto: other) }
      guard !looking.isEmpty else { continue }
      for pod in inputs.pods[other] ?? []
      where looking.contains(where: { $0.pods?.matches(pod.labels) ?? true }) {
        hosts += pod.addresses
      }
    }
    let number = set(of: hosts)
    answers[question] = number
    return number
  }

  private mutating func set(of hosts: [Host]) -> Int {
    peers.number(of: Set(hosts).sorted().compactMap { AddressRange(only: $0) })
  }

  /// A block treats a node's address among the pods as it treats the node's own.
  private func sources(in block: ParsedPolicy.Block) -> [AddressRange] {
    func aliases(where isChosen: (Host) -> Bool) -> [AddressRange] {
      inputs.machines.filter { isChosen($0.host) }.flatMap(\.amongPods)
        .compactMap { AddressRange(only: $0) }.filter { $0.isIPv6 == block.range.isIPv6 }
    }
    let allowed = aliases(where: block.contains)
    let removed = block.exceptions + aliases(where: block.excepts)
    let ranges = block.range.subtracting(removed)
    return ranges + allowed
  }

  private func addresses(
    of pod: PolicyInputs.Endpoint, allowedBy rule: ParsedPolicy.Rule, in namespace: String
  ) -> [Host] {
    let isChosen =
      rule.allowsAllPeers
      || rule.selections.contains { inputs.peer($0, from: namespace, chooses: pod) }
    return pod.addresses.filter { host in isChosen || rule.blocks.contains { $0.contains(host) } }
  }

  /// A name may stand for another number in each pod.
  private mutating func toNamedPorts(by rule: ParsedPolicy.Rule, in namespace: String)
    -> [AllowRule]
  {
    rule.namedPorts(at: pods).compactMap { port, places in
      let hosts = places.flatMap { addresses(of: pods[$0], allowedBy: rule, in: namespace) }
      return hosts.isEmpty ? nil : AllowRule(peers: set(of: hosts), ports: port)
    }
  }

  /// A rule about port 53 means the port at which muster's DNS servers listen.
  private mutating func toDNS(by rule: ParsedPolicy.Rule, in namespace: String) -> [AllowRule] {
    guard let dns = inputs.dns else { return [] }
    let hosts = addresses(of: dns, allowedBy: rule, in: namespace)
    guard !hosts.isEmpty else { return [] }
    let port = UInt16(KubernetesNames.dnsPort)
    let transports: [PortRange.Transport] = [.udp, .tcp]
    return transports.filter { rule.allows(53, of: $0, at: dns) }.map {
      AllowRule(peers: set(of: hosts), ports: PortRange($0, port...port))
    }
  }
}
