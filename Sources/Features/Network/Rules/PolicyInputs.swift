import Basics
package import Membership

/// All that decides which pod may reach which. Most changes of a pod leave it as it is.
package struct PolicyInputs: Equatable, Sendable {
  /// A pod with a network of its own that has not finished.
  struct Endpoint: Equatable, Sendable {
    var namespace: String
    var name: String
    var labels: [String: String]
    var addresses: [Host]
    var namedPorts: [String: [Int]]
    var node = ""
    var uid = ""
    var localUID = ""

    var fullName: String { "\(namespace)/\(name)" }
  }

  /// A node, whose packets come from its address among the pods if they take the tunnel.
  struct Machine: Equatable, Sendable {
    var name: String
    var host: Host
    var amongPods: [Host]
  }

  /// Sorted, by namespace.
  let pods: [String: [Endpoint]]
  let namespaceLabels: [String: [String: String]]
  let policies: [ParsedPolicy]
  let machines: [Machine]
  /// muster's DNS servers, as the pod that policies for other clusters expect; nil without them.
  let dns: Endpoint?
  /// The ranges of Services.
  let services: [AddressRange]

  /// A pod that cannot be read is missing from `pods`. No rule names it then, which closes it.
  package init(
    policies: ObjectList<NetworkPolicy>, pods: [Pod], namespaces: [Namespace], in cluster: Cluster
  ) {
    let setup = cluster.setup
    var ranges: [String: [AddressRange]] = [:]
    for (node, number) in setup.numbers {
      ranges[cluster.name(of: node)] = setup.podRanges?[number]
    }
    let endpoints = pods.filter { !$0.spec.hostNetwork && !$0.hasFinished }.map {
      Endpoint($0, in: ranges[$0.spec.nodeName])
    }
    self.pods = Dictionary(grouping: endpoints, by: \.namespace).mapValues { pods in
      pods.sorted { $0.name < $1.name }
    }
    namespaceLabels = namespaces.reduce(into: [:]) { $0[$1.metadata.name] = $1.metadata.labels }
    self.policies = Self.terms(of: policies, for: self.pods)
    machines = setup.nodeRanges.sorted { $0.key < $1.key }.compactMap { number, range in
      guard let host = range.value.host, let parts = setup.podRanges?[number] else { return nil }
      return Machine(
        name: cluster.name(of: range.value.node), host: host, amongPods: parts.map { $0[0] })
    }
    services = setup[\.serviceRange]
    let servers = Endpoint(
      namespace: "kube-system", name: "kube-dns", labels: ["k8s-app": "kube-dns"],
      addresses: machines.compactMap(\.amongPods.first),
      namedPorts: ["UDP/dns": [53], "TCP/dns-tcp": [53]])
    dns = setup.expected(.dns) == true ? servers : nil
  }

  /// The older policies of a namespace come first within its limits.
  private static func terms(of policies: ObjectList<NetworkPolicy>, for pods: [String: [Endpoint]])
    -> [ParsedPolicy]
  {
    var terms = policies.unreadable.values.map(ParsedPolicy.init(unreadable:))
    for (namespace, own) in Dictionary(grouping: policies, by: \.metadata.namespace) {
      var budget = PolicyBudget(pods: pods[namespace] ?? [])
      for policy in own.sorted(by: { $0.metadata.creationTimestamp < $1.metadata.creationTimestamp }
      ) {
        terms.append(ParsedPolicy(policy, excess: budget.take(policy)))
      }
    }
    return terms.sorted { $0.fullName < $1.fullName }
  }

  /// For each namespace that has one, a sentence about a policy that allows less than it says.
  package var faults: [(policy: String, text: String)] {
    var seen: Set<String> = []
    return policies.compactMap { policy in
      let start = "the NetworkPolicy \(policy.fullName) allows nothing"
      let text =
        policy.excess.map { "\(start): the policies of one namespace may have \($0)" }
        ?? policy.faults.first.map { "a part of \(start): \($0)" }
      guard let text, seen.insert(policy.namespace).inserted else { return nil }
      return (policy.fullName, text)
    }
  }

  /// Returns whether a peer of a policy in some namespace chooses a pod by labels.
  func peer(_ peer: ParsedPolicy.Selection, from namespace: String, chooses pod: Endpoint) -> Bool {
    self.peer(peer, from: namespace, looksInto: pod.namespace)
      && peer.pods?.matches(pod.labels) ?? true
  }

  func peer(_ peer: ParsedPolicy.Selection, from namespace: String, looksInto other: String) -> Bool
  {
    guard let selector = peer.namespaces else { return other == namespace }
    return namespaceLabels[other].map(selector.matches) ?? false
  }
}

extension PolicyInputs.Endpoint {
  /// - Parameter ranges: those of its node. A kubelet reports the addresses, and speaks for no
  ///   others.
  fileprivate init(_ pod: Pod, in ranges: [AddressRange]?) {
    let addresses = pod.status.addresses.compactMap(AddressRange.host).filter { host in
      ranges?.contains { $0.contains(host) } ?? true
    }
    self.init(
      namespace: pod.metadata.namespace, name: pod.metadata.name, labels: pod.metadata.labels,
      addresses: addresses, namedPorts: pod.namedPorts,
      node: pod.spec.nodeName, uid: pod.metadata.uid,
      // An annotation can be far longer than a UID, and goes to the node.
      localUID: pod.localUID.utf8.count <= 128 ? pod.localUID : pod.metadata.uid)
  }
}
