import Basics
import Membership

/// A NetworkPolicy with its addresses and ports parsed. What cannot be parsed allows nothing.
struct ParsedPolicy: Equatable, Sendable {
  enum Direction: String, CaseIterable, Sendable {
    case ingress = "Ingress"
    case egress = "Egress"
  }

  /// Chooses pods by their labels, and by those of their namespace.
  struct Selection: Hashable, Sendable {
    var pods: LabelSelector?
    var namespaces: LabelSelector?
  }

  struct Block: Equatable, Sendable {
    var range: AddressRange
    var exceptions: [AddressRange]

    func excepts(_ host: Host) -> Bool { exceptions.contains { $0.contains(host) } }
    func contains(_ host: Host) -> Bool { range.contains(host) && !excepts(host) }
  }

  enum Port: Equatable, Sendable {
    case all
    case numbers(PortRange)
    case named(String, PortRange.Transport)

    /// Returns what it means at a pod that receives; a nil among them stands for all ports.
    func ranges(at pod: PolicyInputs.Endpoint?) -> [PortRange?] {
      switch self {
      case .all: return [nil]
      case .numbers(let range): return [range]
      case .named(let name, let transport):
        let numbers = pod?.namedPorts["\(transport.rawValue)/\(name)"] ?? []
        return numbers.compactMap { UInt16(exactly: $0) }.map { PortRange(transport, $0...$0) }
      }
    }
  }

  struct Rule: Equatable, Sendable {
    var allowsAllPeers: Bool
    var selections: [Selection] = []
    var blocks: [Block] = []
    var ports: [Port] = []

    /// Its ports without the named ones; a nil among them stands for all.
    var numberedPorts: [PortRange?] { ports.flatMap { $0.ranges(at: nil) } }

    /// Returns the ports that its names stand for, each with the places of the pods that have it.
    func namedPorts(at pods: [PolicyInputs.Endpoint]) -> [(key: PortRange, value: [Int])] {
      var names: [String: Port] = [:]
      for case .named(let name, let transport) in ports {
        names["\(transport.rawValue)/\(name)"] = .named(name, transport)
      }
      guard !names.isEmpty else { return [] }
      var places: [PortRange: [Int]] = [:]
      for (place, pod) in pods.enumerated() {
        let keys =
          names.count < pod.namedPorts.count ? Array(names.keys) : Array(pod.namedPorts.keys)
        for case let port? in keys.flatMap({ names[$0]?.ranges(at: pod) ?? [] }) {
          places[port, default: []].append(place)
        }
      }
      return places.sorted {
        ($0.key.first, $0.key.transport.rawValue) < ($1.key.first, $1.key.transport.rawValue)
      }
    }

    func allows(_ number: UInt16, of transport: PortRange.Transport, at pod: PolicyInputs.Endpoint?)
      -> Bool
    {
      ports.flatMap { $0.ranges(at: pod) }.contains { $0?.contains(number, of: transport) ?? true }
    }
  }

  let namespace: String
  let fullName: String
  private let selector: LabelSelector?
  /// A direction that the policy does not restrict is missing.
  private(set) var rules: [Direction: [Rule]] = [:]
  /// Why parts of it cannot be parsed.
  private(set) var faults: [String] = []

  /// The limit that it exceeds. It then restricts its pods, and allows nothing.
  let excess: String?

  /// Creates the terms of a policy that cannot be read: they close its whole namespace.
  init(unreadable policy: NetworkPolicy) {
    self.init(policy, excess: nil)
    rules = [.ingress: [], .egress: []]
  }

  init(_ policy: NetworkPolicy, excess: String?) {
    self.excess = excess
    namespace = policy.metadata.namespace
    fullName = policy.fullName
    selector = policy.spec.podSelector
    for name in policy.spec.policyTypes {
      guard let direction = Direction(rawValue: name) else {
        faults.append("muster knows no policy type \(quoted(name))")
        continue
      }
      let written = direction == .ingress ? policy.spec.ingress : policy.spec.egress
      let parsed = excess == nil ? written.map { parse($0) } : []
      rules[direction] = parsed
    }
  }

  func applies(to pod: PolicyInputs.Endpoint) -> Bool {
    pod.namespace == namespace && selector?.matches(pod.labels) ?? true
  }

  private mutating func parse(_ written: NetworkPolicy.Rule) -> Rule {
    var rule = Rule(allowsAllPeers: written.peers.isEmpty)
    for peer in written.peers {
      if let block = peer.ipBlock {
        if let parsed = parse(block) { rule.blocks.append(parsed) }
      } else if peer.podSelector != nil || peer.namespaceSelector != nil {
        rule.selections.append(
          Selection(pods: peer.podSelector, namespaces: peer.namespaceSelector))
      } else {
        faults.append("it has a kind of peer that muster does not know")
      }
    }
    rule.ports = written.ports.isEmpty ? [.all] : written.ports.compactMap { parse($0) }
    return rule
  }

  private mutating func parse(_ block: NetworkPolicy.Block) -> Block? {
    let texts = [block.cidr] + block.except
    let ranges = texts.compactMap { AddressRange($0) }
    if let wrong = texts.first(where: { AddressRange($0) == nil }) {
      faults.append("\(quoted(wrong)) is no CIDR like 10.1.0.0/16")
      return nil
    }
    return Block(range: ranges[0], exceptions: Array(ranges.dropFirst()))
  }

  private mutating func parse(_ port: NetworkPolicy.Port) -> Port? {
    guard let transport = PortRange.Transport(rawValue: port.protocol ?? "TCP") else {
      faults.append("muster knows no protocol \(quoted(port.protocol ?? ""))")
      return nil
    }
    guard let value = port.port else { return .numbers(PortRange(transport, 0...UInt16.max)) }
    if case .string(let name) = value { return .named(name, transport) }
    if case .number(let number) = value, let first = UInt16(exactly: number),
      let last = UInt16(exactly: port.endPort ?? number), first <= last
    {
      return .numbers(PortRange(transport, first...last))
    }
    faults.append("one of its ports is not from 1 to 65535")
    return nil
  }
}
