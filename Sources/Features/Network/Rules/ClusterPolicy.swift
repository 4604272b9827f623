import Membership

/// What the NetworkPolicies allow each pod of a cluster: a pure function of `PolicyInputs`.
package struct ClusterPolicy: Sendable {
  /// What the policies of one namespace say about one direction. Its pods are known by their
  /// places.
  private struct Side {
    var restricted: Set<Int> = []
    /// Their `pods` are places in `Space.podSets`.
    var allowRules: [AllowRule] = []
  }

  /// One namespace. A rule is there once, however many pods it applies to.
  private struct Space {
    let pods: [PolicyInputs.Endpoint]
    var sides: [ParsedPolicy.Direction: Side] = [:]
    var podSets = ValueNumberer<Set<Int>>()

    mutating func add(_ policy: ParsedPolicy, _ resolver: inout RuleResolver) {
      let chosen = Set(pods.indices.filter { policy.applies(to: pods[$0]) })
      guard !chosen.isEmpty else { return }
      for direction in policy.rules.keys {
        sides[direction, default: Side()].restricted.formUnion(chosen)
      }
      for rule in policy.rules[.egress] ?? [] {
        allow(resolver.egress(by: rule, in: policy.namespace), .egress, for: chosen)
      }
      for rule in policy.rules[.ingress] ?? [] {
        let senders = resolver.senders(in: rule, of: policy.namespace)
        allow(AllowRule.list(peers: senders, ports: rule.numberedPorts), .ingress, for: chosen)
        for (port, places) in rule.namedPorts(at: pods) {
          allow(
            AllowRule.list(peers: senders, ports: [port]), .ingress,
            for: chosen.intersection(places))
        }
      }
    }

    private mutating func allow(
      _ allowRules: [AllowRule], _ direction: ParsedPolicy.Direction, for places: Set<Int>
    ) {
      for var allowRule in allowRules {
        allowRule.pods = podSets.number(of: places)
        sides[direction]?.allowRules.append(allowRule)
      }
    }
  }

  /// Numbers what one node needs.
  private struct Selection {
    var peers = ValueNumberer<Int>()
    var podSets = ValueNumberer<[String]>()
    var profiles = ValueNumberer<[AllowRule]>()

    /// Returns the profile of each of some pods that is restricted in a direction.
    mutating func profiles(of places: [Int], in space: Space, _ direction: ParsedPolicy.Direction)
      -> [Int: Int]
    {
      guard let side = space.sides[direction] else { return [:] }
      let restricted = places.filter(side.restricted.contains)
      guard !restricted.isEmpty else { return [:] }
      var distinct = ValueNumberer<AllowRule>()
      for var allowRule in side.allowRules {
        let chosen =
          allowRule.pods.map { restricted.filter(space.podSets.values[$0].contains) } ?? []
        guard !chosen.isEmpty else { continue }
        allowRule.pods =
          chosen == restricted ? nil : podSets.number(of: chosen.map { space.pods[$0].uid })
        allowRule.peers = allowRule.peers.map { peers.number(of: $0) }
        _ = distinct.number(of: allowRule)
      }
      let profile = profiles.number(of: distinct.values)
      return restricted.reduce(into: [:]) { $0[$1] = profile }
    }
  }

  private var isActive = false
  /// The namespaces that have pods on each node, with the places of those.
  private var spacesByNode: [String: [(space: Space, places: [Int])]] = [:]
  private var peers: [[AddressRange]] = []

  /// Creates that of a cluster without policies.
  package init() {}

  package init(_ inputs: PolicyInputs) {
    isActive = !inputs.policies.isEmpty
    var resolver = RuleResolver(inputs)
    let policies = Dictionary(grouping: inputs.policies, by: \.namespace)
    for (namespace, pods) in inputs.pods.sorted(by: { $0.key < $1.key }) {
      var space = Space(pods: pods)
      for policy in policies[namespace] ?? [] { space.add(policy, &resolver) }
      for (node, places) in Dictionary(grouping: pods.indices, by: { pods[$0].node }) {
        spacesByNode[node, default: []].append((space, places))
      }
    }
    peers = resolver.peers.values
  }

  /// Returns the part of one node. It changes only if that node has to do something.
  package func part(of node: String) -> NodePolicy {
    var part = NodePolicy()
    part.isActive = isActive
    var used = Selection()
    let spaces = isActive ? spacesByNode[node] ?? [] : []
    let bound = spaces.flatMap { space, places in places.map { space.pods[$0] } }
    // Any author of a pod can write the annotation of a mirror, so it must displace no other pod.
    let claims = Dictionary(grouping: bound.flatMap { Set([$0.uid, $0.localUID]) }) { $0 }
    for (space, places) in spaces {
      let ingress = used.profiles(of: places, in: space, .ingress)
      let egress = used.profiles(of: places, in: space, .egress)
      for place in places {
        let pod = space.pods[place]
        let isContested = pod.localUID != pod.uid && claims[pod.localUID]?.count != 1
        part.pods[isContested ? pod.uid : pod.localUID] = NodePolicy.BoundPod(
          namespace: pod.namespace, name: pod.name, uid: pod.uid,
          addresses: pod.addresses.compactMap { AddressRange(only: $0) },
          ingress: ingress[place], egress: egress[place],
          contestedUID: isContested ? pod.localUID : nil)
      }
    }
    part.profiles = used.profiles.values
    part.peers = used.peers.values.map { peers[$0] }
    if !used.podSets.values.isEmpty { part.podSets = used.podSets.values }
    return part
  }
}

/// Gives each different value the next number.
struct ValueNumberer<Value: Hashable & Sendable> {
  private(set) var values: [Value] = []
  private var numbers: [Value: Int] = [:]

  mutating func number(of value: Value) -> Int {
    if let number = numbers[value] { return number }
    numbers[value] = values.count
    values.append(value)
    return values.count - 1
  }
}
