import KubernetesObjects
import Membership

/// What the NetworkPolicies allow each pod of a cluster: a pure function of `PolicyInputs`.
package struct ClusterPolicy: Sendable {
  private struct Rights {
    let pod: PolicyInputs.Endpoint
    var allowances: [PolicyTerms.Direction: [Allowance]] = [:]
  }

  private var isActive = false
  private var rightsByNode: [String: [Rights]] = [:]
  private var peers: [[AddressRange]] = []

  /// Creates that of a cluster without policies.
  package init() {}

  package init(_ inputs: PolicyInputs) {
    isActive = !inputs.policies.isEmpty
    var resolver = RuleResolver(inputs)
    let policies = Dictionary(grouping: inputs.policies, by: \.namespace)
    for (namespace, pods) in inputs.pods.sorted(by: { $0.key < $1.key }) {
      var all = pods.map { Rights(pod: $0) }
      for policy in policies[namespace] ?? [] {
        let chosen = pods.indices.filter { policy.applies(to: pods[$0]) }
        guard !chosen.isEmpty else { continue }
        if let rules = policy.rules[.egress] {
          let allowances = rules.flatMap { resolver.egress(by: $0, in: namespace) }
          for place in chosen { all[place].allowances[.egress, default: []] += allowances }
        }
        if let rules = policy.rules[.ingress] {
          let senders = rules.map { resolver.senders(in: $0, of: namespace) }
          for place in chosen {
            all[place].allowances[.ingress, default: []] +=
              zip(rules, senders).flatMap { Self.ingress(by: $0, from: $1, to: pods[place]) }
          }
        }
      }
      for rights in all { rightsByNode[rights.pod.node, default: []].append(rights) }
    }
    peers = resolver.peers.values
  }

  private static func ingress(
    by rule: PolicyTerms.Rule, from senders: [Int?], to pod: PolicyInputs.Endpoint
  ) -> [Allowance] {
    let ports = rule.ports.flatMap { $0.ranges(at: pod) }
    return senders.flatMap { peers in ports.map { Allowance(peers: peers, ports: $0) } }
  }

  /// Returns the part of one node. It changes only if that node has to do something.
  package func part(of node: String) -> NodePolicy {
    var part = NodePolicy()
    part.isActive = isActive
    var usedPeers = Numbering<Int>()
    var profiles = Numbering<[Allowance]>()
    func profile(_ allowances: [Allowance]?) -> Int? {
      guard let allowances else { return nil }
      var distinct = Numbering<Allowance>()
      for var allowance in allowances {
        allowance.peers = allowance.peers.map { usedPeers.number(of: $0) }
        _ = distinct.number(of: allowance)
      }
      return profiles.number(of: distinct.values)
    }
    let bound = isActive ? rightsByNode[node] ?? [] : []
    // Any author of a pod can write the annotation of a mirror, so it must displace no other pod.
    let claims = Dictionary(grouping: bound.flatMap { Set([$0.pod.uid, $0.pod.localUID]) }) { $0 }
    for rights in bound {
      let pod = rights.pod
      let isContested = pod.localUID != pod.uid && claims[pod.localUID]?.count != 1
      part.pods[isContested ? pod.uid : pod.localUID] = NodePolicy.BoundPod(
        namespace: pod.namespace, name: pod.name, uid: pod.uid,
        addresses: pod.addresses.compactMap { AddressRange(only: $0) },
        ingress: profile(rights.allowances[.ingress]), egress: profile(rights.allowances[.egress]),
        contestedUID: isContested ? pod.localUID : nil)
    }
    part.profiles = profiles.values
    part.peers = usedPeers.values.map { peers[$0] }
    return part
  }
}

/// Gives each different value the next number.
struct Numbering<Value: Hashable> {
  private(set) var values: [Value] = []
  private var numbers: [Value: Int] = [:]

  mutating func number(of value: Value) -> Int {
    if let number = numbers[value] { return number }
    numbers[value] = values.count
    values.append(value)
    return values.count - 1
  }
}
