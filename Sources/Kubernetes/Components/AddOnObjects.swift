// The objects of Kubernetes that the add-ons need: a projection of the log.

package import Membership
import NIOHTTP1
import PodNetwork

/// What Kubernetes should have.
package struct AddOnObjects: Equatable, Sendable {
  struct DNSService: Equatable, Sendable {
    var address: Host
    /// By the names of the nodes.
    var servers: [String: Host]
    /// Whether every node has a server, so that none asks a machine that may be dead.
    var isLocal: Bool
  }

  var dns: DNSService?
  var hasStorage: Bool

  /// Returns nil for a cluster that never had these add-ons.
  package init?(_ cluster: Cluster) {
    let setup = cluster.setup
    guard setup.expected(.dns) ?? setup.expected(.storage) != nil else { return nil }
    hasStorage = setup.has(.storage)
    // A CoreDNS gets ready only with its rights.
    guard setup.expected(.dns) == "on", let address = setup.ranges?.dnsAddress else { return }
    let members = cluster.nodes.filter { $0.runs(.kubelet) || $0.isActive && $0.record.isKeyless }
    let (numbers, ranges) = (setup.numbers, setup.podRanges)
    var servers: [String: Host] = [:]
    for member in members where member.runs(.dns) && member.record.reported.hasSettings {
      guard AddOn.dns.isOn(in: setup.settings(of: .dns, on: member)) else { continue }
      let hasNetwork = AddOn.network.isOn(in: setup.settings(of: .kubelet, on: member))
      let host =
        (hasNetwork ? numbers[member.id] : nil).flatMap { ranges?[$0][0][0] }
        ?? member.record.endpoints.cluster.host.resolved
      if AddressRange("\(host)/0") != nil, !host.isLoopback { servers[member.name] = host }
    }
    dns = DNSService(address: address, servers: servers, isLocal: servers.count == members.count)
  }

  static let managed = "app.kubernetes.io/managed-by: muster"
  private static let service = "/api/v1/namespaces/kube-system/services/kube-dns"
  private static let slice =
    "/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices/kube-dns"
  static let classes = "/apis/storage.k8s.io/v1/storageclasses"
  static let storageClass = classes + "/hostpath"
  static let paths = [
    service, slice, KubernetesClient.roles + "/muster:dns",
    KubernetesClient.bindings + "/muster:dns",
    storageClass,
  ]

  /// The objects in YAML, by their paths.
  var documents: [String: String] {
    var documents = Dictionary(uniqueKeysWithValues: zip(Self.paths, dns.map(Self.documents) ?? []))
    if hasStorage {
      documents[Self.storageClass] = """
        apiVersion: storage.k8s.io/v1
        kind: StorageClass
        metadata:
          name: hostpath
          labels: {\(Self.managed)}
          annotations: {storageclass.kubernetes.io/is-default-class: "true"}
        provisioner: \(LocalVolumes.provisioner)
        volumeBindingMode: WaitForFirstConsumer
        """
    }
    return documents
  }

  private static func documents(of dns: DNSService) -> [String] {
    func ports(_ number: Int) -> String {
      "[{name: dns, protocol: UDP, port: \(number)}, "
        + "{name: dns-tcp, protocol: TCP, port: \(number)}]"
    }
    let endpoints = dns.servers.sorted { $0.key < $1.key }.map { node, host in
      "{addresses: [\(quoted(host))], nodeName: \(quoted(node)), conditions: {ready: true}}"
    }
    let rbac =
      "apiVersion: rbac.authorization.k8s.io/v1\n"
      + "metadata: {name: 'muster:dns', labels: {\(managed)}}"
    return [
      """
      apiVersion: v1
      kind: Service
      metadata: {name: kube-dns, labels: {k8s-app: kube-dns, \(managed)}}
      spec:
        clusterIP: \(quoted(dns.address))
        internalTrafficPolicy: \(dns.isLocal ? "Local" : "Cluster")
        ports: \(ports(53))
      """,
      """
      apiVersion: discovery.k8s.io/v1
      kind: EndpointSlice
      metadata:
        name: kube-dns
        labels: {kubernetes.io/service-name: kube-dns, \(managed)}
      addressType: IPv\(dns.address.isIPv6 ? 6 : 4)
      ports: \(ports(NetworkLayout.dnsPort))
      endpoints: [\(endpoints.joined(separator: ", "))]
      """,
      // CoreDNS acts as kube-proxy, which may read the rest.
      """
      \(rbac)
      kind: ClusterRole
      rules: [{apiGroups: [""], resources: [namespaces], verbs: [list, watch]}]
      """,
      """
      \(rbac)
      kind: ClusterRoleBinding
      roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: 'muster:dns'}
      subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: 'system:kube-proxy'}]
      """,
    ]
  }
}

extension KubernetesClient {
  /// Makes the objects that are missing or differ from `earlier`, and deletes those of muster that
  /// are not wanted. It never changes the storage class, whose default the operator may move.
  package func apply(_ objects: AddOnObjects, after earlier: AddOnObjects?) async throws {
    let (wanted, applied) = (objects.documents, earlier?.documents)
    for path in AddOnObjects.paths {
      let found: Head? = try await get(path)
      guard found == nil || found?.metadata.labels?["app.kubernetes.io/managed-by"] == "muster"
      else { continue }
      if let text = wanted[path] {
        guard found == nil || text != applied?[path] && path != AddOnObjects.storageClass else {
          continue
        }
        try await send(.PATCH, path + "?fieldManager=muster&force=true", YAMLBody(text: text))
      } else if found != nil {
        try await send(.DELETE, path, tolerating: [404])
      }
    }
  }
}
