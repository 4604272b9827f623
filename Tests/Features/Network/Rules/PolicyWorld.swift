import Basics
import FoundationEssentials
import Membership

@testable import Rules

/// Pods in the namespaces `a` and `b`, on the nodes n1 and n2.
struct PolicyWorld {
  var pods: [Pod] = []
  var policies: [NetworkPolicy] = []

  private static func decode<Object: APIObject>(_ json: JSONValue) throws -> Object {
    try JSONDecoder().decode(Object.self, from: JSONEncoder().encode(json))
  }

  /// Adds a pod whose UID is its name, and whose port `http` has some number.
  mutating func addPod(
    _ name: String, in namespace: String = "a", app: String, on node: Int = 1, http: Int = 80,
    hasAddress: Bool = true
  ) throws {
    let ports: JSONValue = [["name": "http", "containerPort": .number(http)]]
    var pod: Pod = try Self.decode([
      "spec": ["nodeName": "n\(node)", "containers": [["ports": ports]]]
    ])
    pod.metadata.name = name
    pod.metadata.namespace = namespace
    pod.metadata.uid = name
    pod.metadata.labels = ["app": app]
    if hasAddress { pod.status.addresses = ["10.244.\(node).\(pods.count + 2)"] }
    pods.append(pod)
  }

  mutating func addPolicy(in namespace: String = "a", _ spec: JSONValue) throws {
    var policy: NetworkPolicy = try Self.decode(["spec": spec])
    policy.metadata.name = "p\(policies.count)"
    policy.metadata.namespace = namespace
    policies.append(policy)
  }

  var inputs: PolicyInputs {
    var setup = KubernetesSetup()
    let settings = ["pod-range": "10.244.0.0/16", "service-range": "10.96.0.0/16", "dns": "on"]
    setup.settings = settings.mapValues { .init($0, at: 1) }
    for number in 1...2 {
      let range = NodeRange(
        node: NodeID(UInt64(number)), number: number, address: "10.0.0.\(number)/24")
      setup.nodeRanges[number] = .init(range, at: 1)
    }
    let namespaces = ["a", "b", "kube-system"].map { name in
      var namespace = Namespace(named: name)
      namespace.metadata.labels = ["name": name]
      return namespace
    }
    let cluster = Cluster(
      id: ClusterID(1), incarnation: 1, formed: Timestamp(milliseconds: 0), nodes: [], setup: setup)
    return PolicyInputs(
      policies: ObjectList(policies), pods: pods, namespaces: namespaces, in: cluster)
  }
}

extension NodePolicy {
  /// Does what a node's firewall does with the first packet of a connection.
  func passes(
    _ side: KeyPath<BoundPod, Int?>, of uid: String, peer: String, port: UInt16,
    _ transport: PortRange.Transport = .tcp
  ) -> Bool {
    guard let pod = pods[uid], let host = AddressRange.host(in: peer) else { return false }
    guard let profile = pod[keyPath: side] else { return true }
    return profiles[profile].contains { allowance in
      let fitsPeer = allowance.peers.map { peers[$0].contains { $0.contains(host) } }
      let fitsPod = allowance.pods.map { podSets?[$0].contains(pod.uid) == true }
      let ports = allowance.ports.map { [$0] + (allowance.furtherPorts ?? []) }
      return ![fitsPeer, fitsPod, ports?.contains { $0.contains(port, of: transport) }].contains(
        false)
    }
  }
}
