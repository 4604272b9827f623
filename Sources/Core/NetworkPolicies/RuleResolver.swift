import KubernetesObjects
import Membership

/// Turns the peers of rules into numbered sets of addresses. Equal selectors are evaluated once.
struct RuleResolver {
  private struct Question: Hashable {
    var selection: PolicyTerms.Selection
    /// Empty unless the answer depends on it.
    var namespace: String
  }

  private(set) var peers = Numbering<[AddressRange]>()
  private let inputs: PolicyInputs
  private let namespaces: [String]
  private var answers: [Question: Int] = [:]

  init(_ inputs: PolicyInputs) {
    self.inputs = inputs
    namespaces = inputs.pods.keys.sorted()
  }

  /// Returns the sets from which a rule allows connections; a nil stands for all addresses.
  mutating func senders(in rule: PolicyTerms.Rule, of namespace: String) -> [Int?] {
    let blocks = rule.blocks.map(sources)
    return sets(in: rule, of: namespace, blocks: blocks)
  }

  /// Returns the connections that a rule lets a pod begin.
  mutating func egress(by rule: PolicyTerms.Rule, in namespace: String) -> [Allowance] {
    let blocks = rule.blocks.map { $0.range.subtracting($0.exceptions) }
    let receivers = sets(in: rule, of: namespace, blocks: blocks)
    var allowances: [Allowance] = []
    for port in rule.ports {
      if case .named = port {
        allowances += toNamed(port, by: rule, in: namespace)
      } else {
        for range in port.ranges(at: nil) {
          allowances += receivers.map { Allowance(peers: $0, ports: range) }
        }
      }
    }
    return allowances + toDNS(by: rule, in: namespace)
  }

  private mutating func sets(
    in rule: PolicyTerms.Rule, of namespace: String, blocks: [[AddressRange]]
  ) -> [Int?] {
    if rule.allowsAllPeers { return [nil] }
    return blocks.map { peers.number(of: $0) }
      + rule.selections.map { set(chosenBy: $0, in: namespace) }
  }

  private mutating func set(chosenBy selection: PolicyTerms.Selection, in namespace: String) -> Int
  {
    let isLocal = selection.namespaces == nil
    let question = Question(selection: selection, namespace: isLocal ? namespace : "")
    if let known = answers[question] { return known }
    var hosts: [Host] = []
    for other in namespaces where inputs.peer(selection, from: namespace, looksInto: other) {
      for pod in inputs.pods[other] ?? [] where selection.pods?.matches(pod.labels) ?? true {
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
  private func sources(in block: PolicyTerms.Block) -> [AddressRange] {
    func aliases(where isChosen: (Host) -> Bool) -> [AddressRange] {
      inputs.machines.filter { isChosen($0.host) }.flatMap(\.amongPods)
        .compactMap { AddressRange(only: $0) }.filter { $0.isIPv6 == block.range.isIPv6 }
    }
    let allowed = aliases(where: block.contains)
    let removed = block.exceptions + aliases(where: block.excepts)
    let ranges = block.range.subtracting(removed)
    return ranges + allowed.filter { alias in !ranges.contains(where: alias.overlaps) }
  }

  private func addresses(
    of pod: PolicyInputs.Endpoint, allowedBy rule: PolicyTerms.Rule, in namespace: String
  ) -> [Host] {
    let isChosen =
      rule.allowsAllPeers
      || rule.selections.contains { inputs.peer($0, from: namespace, chooses: pod) }
    return pod.addresses.filter { host in isChosen || rule.blocks.contains { $0.contains(host) } }
  }

  /// A name may stand for another number in each pod.
  private mutating func toNamed(
    _ port: PolicyTerms.Port, by rule: PolicyTerms.Rule, in namespace: String
  ) -> [Allowance] {
    var receivers: [PortRange: [Host]] = [:]
    for pod in inputs.pods.values.joined() {
      for case let range? in port.ranges(at: pod) {
        receivers[range, default: []] += addresses(of: pod, allowedBy: rule, in: namespace)
      }
    }
    return receivers.sorted { $0.key.first < $1.key.first }.map { range, hosts in
      Allowance(peers: set(of: hosts), ports: range)
    }
  }

  /// A rule about port 53 means the port at which muster's DNS servers listen.
  private mutating func toDNS(by rule: PolicyTerms.Rule, in namespace: String) -> [Allowance] {
    guard let dns = inputs.dns else { return [] }
    let hosts = addresses(of: dns, allowedBy: rule, in: namespace)
    guard !hosts.isEmpty else { return [] }
    let port = UInt16(KubernetesNames.dnsPort)
    let transports: [PortRange.Transport] = [.udp, .tcp]
    return transports.filter { rule.allows(53, of: $0, at: dns) }.map {
      Allowance(peers: set(of: hosts), ports: PortRange($0, port...port))
    }
  }
}
