import Basics

/// What the policies of one namespace cost the nodes. It counts only the namespace's own objects,
/// so no other one can use it up.
struct PolicyBudget {
  private static let ruleLimit = 2000
  private static let entryLimit = 50_000
  private static let labelLimit = 10_000
  private static let searchLimit = 200

  private var rules = 0
  private var entries = 0
  private var labels = 0
  /// The lists of peers that look into other namespaces. Each may have all pods of the cluster.
  private var searches: Set<[NetworkPolicy.Peer]> = []
  /// The numbers that each name of a port has among the namespace's pods.
  private var numbers: [String: Set<Int>] = [:]

  init(pods: [PolicyInputs.Endpoint]) {
    for (name, own) in pods.flatMap(\.namedPorts) { numbers[name, default: []].formUnion(own) }
  }

  /// Counts a policy if it fits, and else returns the limit that it exceeds.
  mutating func take(_ policy: NetworkPolicy) -> String? {
    var next = self
    let written = policy.spec.ingress + policy.spec.egress
    guard !written.isEmpty else { return nil }
    for rule in written { next.add(rule) }
    if next.rules > Self.ruleLimit { return "\(Self.ruleLimit) rules" }
    if next.entries > Self.entryLimit { return "\(Self.entryLimit) ranges and ports" }
    if next.labels > Self.labelLimit {
      return "\(Self.labelLimit) labels in the selectors of peers"
    }
    if next.searches.count > Self.searchLimit {
      return "\(Self.searchLimit) different lists of peers with a namespaceSelector"
    }
    self = next
    return nil
  }

  private mutating func add(_ rule: NetworkPolicy.Rule) {
    rules += 1
    entries += rule.ports.count
    for port in rule.ports {
      guard case .string(let name) = port.port else { continue }
      rules += max(1, numbers["\(port.protocol ?? "TCP")/\(name)"]?.count ?? 0)
    }
    // An exception splits a range into as many as the address has bits.
    for block in rule.peers.compactMap(\.ipBlock) {
      entries += 1 + block.except.count * (block.cidr.contains(":") ? 128 : 32)
    }
    let selecting = rule.peers.filter { $0.ipBlock == nil }
    for peer in selecting {
      labels += (peer.podSelector?.size ?? 0) + (peer.namespaceSelector?.size ?? 0)
    }
    if selecting.contains(where: { $0.namespaceSelector != nil }) { searches.insert(selecting) }
  }
}
