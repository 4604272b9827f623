package import KubernetesObjects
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
  let policies: [PolicyTerms]
  let machines: [Machine]
  /// muster's DNS servers, as the pod that policies for other clusters expect; nil without them.
  let dns: Endpoint?
  /// The ranges of Services.
  let services: [AddressRange]

  package init(policies: [NetworkPolicy], pods: [Pod], namespaces: [Namespace], in cluster: Cluster)
  {
    let endpoints = pods.filter { !$0.spec.hostNetwork && !$0.hasFinished }.map(Endpoint.init)
    self.pods = Dictionary(grouping: endpoints, by: \.namespace).mapValues { pods in
      pods.sorted { $0.name < $1.name }
    }
    namespaceLabels = namespaces.reduce(into: [:]) { $0[$1.metadata.name] = $1.metadata.labels }
    self.policies = policies.map(PolicyTerms.init).sorted { $0.fullName < $1.fullName }
    let setup = cluster.setup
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
    dns = setup.expected(.dns) == "on" ? servers : nil
  }

  /// Sentences about the parts of policies that allow nothing, since they cannot be read.
  package var faults: [(policy: String, reason: String)] {
    policies.compactMap { policy in policy.faults.first.map { (policy.fullName, $0) } }
  }

  /// Returns whether a peer of a policy in some namespace chooses a pod by labels.
  func peer(_ peer: PolicyTerms.Selection, from namespace: String, chooses pod: Endpoint) -> Bool {
    self.peer(peer, from: namespace, looksInto: pod.namespace)
      && peer.pods?.matches(pod.labels) ?? true
  }

  func peer(_ peer: PolicyTerms.Selection, from namespace: String, looksInto other: String) -> Bool
  {
    guard let selector = peer.namespaces else { return other == namespace }
    return namespaceLabels[other].map(selector.matches) ?? false
  }
}

extension PolicyInputs.Endpoint {
  fileprivate init(_ pod: Pod) {
    self.init(
      namespace: pod.metadata.namespace, name: pod.metadata.name, labels: pod.metadata.labels,
      addresses: pod.status.addresses.compactMap(AddressRange.host), namedPorts: pod.namedPorts,
      node: pod.spec.nodeName, uid: pod.metadata.uid, localUID: pod.localUID)
  }
}
