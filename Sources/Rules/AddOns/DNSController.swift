import Basics
import Membership
import Projections

/// Leads the Service `kube-dns` to the CoreDNS on each node, and gives CoreDNS its rights.
struct DNSController: Controller {
  private static let service = "kube-dns"
  private static let namespace = "kube-system"
  private static let role = "muster:dns"

  let name = "dns"

  func plan(_ pass: inout ControllerPass) {
    let setup = pass.cluster.setup
    guard setup.hasHadAddOns, let address = setup.ranges?.dnsAddress else { return }
    // A CoreDNS gets ready only with its rights, so they cannot wait for the end of the rollout.
    let isOn = setup.expected(.dns) == true

    // CoreDNS acts as kube-proxy, which may read the rest.
    pass.keep(ClusterRole.self, named: Self.role, if: isOn) {
      $0.rules = [.init(["list", "watch"], on: "namespaces")]
    }
    pass.keep(ClusterRoleBinding.self, named: Self.role, if: isOn) {
      $0.bind(user: "system:kube-proxy", toRole: Self.role)
    }

    if isOn, !setup.has(.network) { warnOfRefusedPods(&pass) }
    let members = pass.cluster.nodes.filter {
      $0.runs(.kubelet) || ($0.isActive && $0.record.hasNoNodeKey)
    }
    guard let endpoints = endpoints(on: members, &pass) else { return }
    pass.keep(Service.self, named: Self.service, in: Self.namespace, if: isOn) {
      $0.metadata.labels["k8s-app"] = Self.service
      $0.spec.clusterIP = address.description
      // If every node has a server, none asks a machine that may be dead.
      $0.spec.internalTrafficPolicy = endpoints.count == members.count ? "Local" : "Cluster"
      // The operator may have added further ports.
      if !ports(53).allSatisfy($0.spec.ports.contains) { $0.spec.ports = ports(53) }
    }
    pass.keep(EndpointSlice.self, named: Self.service, in: Self.namespace, if: isOn) {
      $0.metadata.labels[EndpointSlice.serviceLabel] = Self.service
      $0.addressType = address.isIPv6 ? "IPv6" : "IPv4"
      $0.ports = ports(KubernetesNames.dnsPort)
      $0.endpoints = endpoints
    }
  }

  /// Without muster's network, CoreDNS listens at the node's address, and answers only known
  /// ranges.
  private func warnOfRefusedPods(_ pass: inout ControllerPass) {
    let setup = pass.cluster.setup
    guard let pods = pass.listIfKnown(Pod.all), let isIPv6 = setup.ranges?.dnsAddress?.isIPv6 else {
      return
    }
    let allowed = setup[\.podRange] + setup[\.dnsClients]
    let addresses = pods.unsorted.filter { !$0.spec.hostNetwork && !$0.hasFinished }.flatMap(
      \.status.addresses
    ).compactMap(AddressRange.host)
    let foreign = addresses.filter { host in
      host.isIPv6 == isIPv6 && !setup[\.podRange].contains { $0.contains(host) }
    }
    guard
      let refused = foreign.filter({ host in !allowed.contains { $0.contains(host) } }).map(
        \.description
      ).min()
    else { return }
    let ranges = (isIPv6 ? [48, 32, 16] : [16, 12, 8]).compactMap {
      AddressRange("\(refused)/\($0)")
    }
    let range = ranges.first { foreign.allSatisfy($0.contains) }?.description ?? "RANGE"
    pass.alerts.append(
      Alert(
        ConditionID("dns-clients", kind: Alert.failover),
        text: "DNS refuses the pod at \(refused), which is outside of the pod-range",
        fix: "name the pod CIDR of your network plugin: muster set dns.clients=\(range)"))
  }

  private func ports(_ number: Int) -> [ServicePort] {
    [
      ServicePort(name: "dns", protocol: "UDP", port: number),
      ServicePort(name: "dns-tcp", protocol: "TCP", port: number),
    ]
  }

  /// Returns an endpoint for each member with a server; nil while a name is being resolved.
  private func endpoints(on members: [Member], _ pass: inout ControllerPass)
    -> [EndpointSlice.Endpoint]?
  {
    let setup = pass.cluster.setup
    let numbers = setup.numbers
    var endpoints: [EndpointSlice.Endpoint] = []
    var isResolved = true
    for member in members.sorted(by: { $0.name < $1.name }) {
      guard member.runs(.dns), AddOn.dns.isOn(in: setup.settings(of: .dns, on: member))
      else { continue }
      var host = member.record.endpoints.cluster.host
      let hasNetwork = AddOn.network.isOn(in: setup.settings(of: .kubelet, on: member))
      if hasNetwork, let number = numbers[member.id], let range = setup.podRanges?[number].first {
        host = range[0]
      }
      guard let address = pass.resolve(host) else {
        isResolved = false
        continue
      }
      if case .name = address { continue }
      guard !address.isLoopback else { continue }
      var endpoint = EndpointSlice.Endpoint()
      endpoint.addresses = [address.description]
      endpoint.nodeName = member.name
      endpoint.conditions = ["ready": true]
      endpoints.append(endpoint)
    }
    return isResolved ? endpoints : nil
  }
}
