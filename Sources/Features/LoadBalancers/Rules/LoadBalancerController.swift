package import Basics
package import Membership
import Projections

/// Gives Services of the type LoadBalancer an address of the pool, or else those of the nodes.
package struct LoadBalancerController: Controller {
  static let services = ObjectQuery<Service>(fields: ["spec.type": "LoadBalancer"])
  /// Without a pool, a Service has the addresses of this many nodes at most.
  private static let nodeLimit = 16
  private static let alertLimit = 5
  private static let exclusionLabel = "node.kubernetes.io/exclude-from-external-load-balancers"
  /// How often a node is asked for its ports, and the link about an address that is taken.
  private static let portInterval = Duration.seconds(30)
  private static let probeInterval = Duration.seconds(60)
  /// A program that restarts within this time finds its port as it left it.
  private static let portMemory = Duration.seconds(600)

  package let name: String = "load-balancers"
  /// The nodes that could hold each address of the pool that is in use; nil while that is not
  /// known. `AddressAssigner` chooses among them.
  package private(set) var candidates: [Host: [NodeID]]?
  /// The addresses that each Service may have from muster.
  private var given: [String: Set<Host>] = [:]
  private var rivalries: [String: LoadBalancerConflict] = [:]
  /// The Services without an address, and when the last of them was first seen.
  private var unserved: Set<String> = []
  private var lastArrival = Instant.zero
  /// When a program of each machine last had a port.
  private var portUses: [NodeID: [String: Instant]] = [:]

  package mutating func plan(_ pass: inout ControllerPass) {
    guard pass.cluster.setup.balancesLoad else { return takeAddressesBack(&pass) }
    guard let list = pass.list(Self.services) else {
      candidates = nil
      return
    }
    let ranked = list.filter(\.isBalanced).map { ($0.rank, $0) }.sorted { $0.0 < $1.0 }.map(\.1)
    given = given.filter { list[$0.key] != nil }
    rivalries = rivalries.filter { list[$0.key] != nil }
    let services = ranked.filter { !yields($0, &pass) }
    Service.closeNodePorts(of: services, &pass)
    guard let homes = homes(of: services, &pass), let nodes = pass.list(Node.all) else { return }
    let excluded = Set(
      nodes.unsorted.filter { $0.metadata.labels[Self.exclusionLabel] != nil }.map(\.fullName))
    if let pool = pass.cluster.setup.pool {
      serve(services, from: pool, homes: homes, avoiding: excluded, &pass)
    } else {
      serveFromNodes(services, homes: homes, without: excluded, &pass)
    }
  }

  /// Returns whether a Service is left to another load balancer, and then says so.
  private mutating func yields(_ service: Service, _ pass: inout ControllerPass) -> Bool {
    let name = service.fullName
    guard service.isYielded || rivalries[name]?.isLost(service) == true else { return false }
    if service.isYielded { rivalries[name] = nil }
    given[name] = nil
    let now = pass.situation.wallTime
    pass.updateStatus(of: service, to: "mark the Service \(name) as another load balancer's") {
      $0.record($0.addresses, .yielded, at: now)
    }
    guard pass.alerts.count < Self.alertLimit else { return true }
    pass.alerts.append(
      Alert(
        ConditionID("service-address", kind: Alert.failover), of: name,
        text: "another load balancer sets the address of the Service \(name), so muster does not",
        fix: "muster set \(SettingKey.loadBalancer)=off"))
    return true
  }

  /// Returns the members that can serve an address.
  package static func servingMembers(of cluster: Cluster) -> [Member] {
    let outages = cluster.setup.failover.outages
    return cluster.nodes.filter { OutageJudge.watches($0) && outages[$0.id] == nil }
  }

  /// Returns the names of the nodes with a ready pod, for each local Service.
  private func homes(of services: [Service], _ pass: inout ControllerPass)
    -> [String: Set<String>]?
  {
    var homes: [String: Set<String>] = [:]
    for service in services where service.isLocal { homes[service.fullName] = [] }
    guard !homes.isEmpty else { return [:] }
    guard let slices = pass.list(EndpointSlice.all) else { return nil }
    for slice in slices.unsorted {
      guard let service = slice.metadata.labels[EndpointSlice.serviceLabel] else { continue }
      let ready = slice.endpoints.filter { $0.conditions["ready"] != false }
      homes["\(slice.metadata.namespace)/\(service)"]?.formUnion(ready.compactMap(\.nodeName))
    }
    return homes
  }

  // MARK: With a pool

  /// The leader asks the link about each address before a Service gets it.
  private mutating func serve(
    _ services: [Service], from pool: AddressPool, homes: [String: Set<String>],
    avoiding excluded: Set<String>, _ pass: inout ControllerPass
  ) {
    let own = Set(services.flatMap(\.addresses) + pass.cluster.setup.failover.holders.keys)
    var unproven: Set<Host> = []
    let plan = ServiceAddresses(services, pool: pool) { host in
      if own.contains(host) { return true }
      if pass.situation.isLeading {
        let reply = pass.ask(
          "probe \(host)", LoadBalancerErrand.probe(host), every: Self.probeInterval)
        if case .addressIsFree(let isFree) = reply?.result { return isFree }
      }
      unproven.insert(host)
      return true
    }
    let members = Self.servingMembers(of: pass.cluster)
    var holders: [Host: [Member]] = [:]
    for service in services {
      let hosts = plan.addresses[service.fullName] ?? []
      // A Service that waits for its second family keeps its first.
      let proven = hosts.filter { !unproven.contains($0) }
      guard proven.count == hosts.count || !proven.isEmpty else { continue }
      let eligible = members.filter { homes[service.fullName]?.contains($0.name) ?? true }
      for host in proven {
        // The holder of a shared address should have a pod of each Service.
        let earlier = holders[host] ?? []
        holders[host] = earlier.isEmpty ? eligible : earlier.preferring(eligible.contains)
      }
      publish(proven, of: service, &pass)
    }
    // A node in maintenance may go off at any time, but is better than none.
    candidates = holders.mapValues { members in
      members.preferring { !excluded.contains($0.name) }.preferring { $0.maintenance == nil }
        .map(\.id)
    }
    report(plan, &pass)
  }

  // MARK: Without a pool

  private mutating func serveFromNodes(
    _ services: [Service], homes: [String: Set<String>], without excluded: Set<String>,
    _ pass: inout ControllerPass
  ) {
    candidates = [:]
    // A new Service must not get a port that a program has opened since the last question.
    let waiting = Set(services.filter(\.addresses.isEmpty).map(\.metadata.uid))
    if !waiting.isSubset(of: unserved) { lastArrival = pass.now }
    unserved = waiting

    let members = Self.servingMembers(of: pass.cluster).filter { !excluded.contains($0.name) }
    if members.isEmpty, !excluded.isEmpty, !services.isEmpty {
      pass.alerts.append(
        Alert(
          ConditionID("service-address", kind: Alert.failover),
          text: "no Service has an address, since the nodes are excluded from load balancers",
          fix: "\(pass.kubectl) label node \(excluded.sorted()[0]) \(Self.exclusionLabel)-"))
    }
    let allHomes = Set(homes.values.joined())
    let further = members.dropFirst(Self.nodeLimit).filter { allHomes.contains($0.name) }
    guard !services.isEmpty,
      let machines = machines(Array(members.prefix(Self.nodeLimit)) + further, &pass)
    else { return }
    let plan = ServiceAddresses(services, on: machines, homes: homes)
    for service in services {
      let name = service.fullName
      if let request = service.spec.loadBalancerIP, let own = plan.addresses[name], !own.isEmpty,
        !own.map(\.description).contains(request)
      {
        warn(ofIgnored: request, of: name, &pass)
      }
      publish(
        plan.addresses[name] ?? [], of: service,
        else: plan.problems[name] == nil ? .idle : .refused, &pass)
    }
    report(plan, &pass)
  }

  private func warn(ofIgnored request: String, of service: String, _ pass: inout ControllerPass) {
    guard pass.alerts.count < Self.alertLimit else { return }
    let pool = AddressPool.host(request)?.description ?? "FIRST-LAST"
    pass.alerts.append(
      Alert(
        ConditionID("service-address", kind: Alert.failover), of: service,
        text:
          "the Service \(service) has the nodes' addresses, since a loadBalancerIP needs a pool",
        fix: "with an address for each LoadBalancer: muster set \(SettingKey.pool)=\(pool)"))
  }

  /// Returns nil until each member was asked. One whose agent is away keeps the ports that it had.
  private mutating func machines(_ members: [Member], _ pass: inout ControllerPass)
    -> [ServiceAddresses.Machine]?
  {
    let replies = members.compactMap { member in
      pass.ask(
        "ask \(member.name) for its ports", LoadBalancerErrand.listPorts(of: member.id),
        every: Self.portInterval,
        since: lastArrival)
    }
    guard let pods = pass.list(Pod.all), replies.count == members.count else { return nil }
    // No program listens at these.
    var hostPorts: [String: [String]] = [:]
    for pod in pods.unsorted where !pod.hasFinished {
      hostPorts[pod.spec.nodeName, default: []] += pod.hostPorts
    }
    return zip(members, replies).compactMap { member, reply in
      guard case .ports(let ports) = reply.result, !ports.isStopped else { return nil }
      var uses = (portUses[member.id] ?? [:]).filter {
        $0.value >= max(lastArrival, reply.time - Self.portMemory)
      }
      for port in ports.used { uses[port] = reply.time }
      portUses[member.id] = uses
      var machine = ServiceAddresses.Machine(member, ports: ports)
      machine.recentPorts = Set(uses.keys)
      machine.podPorts = Set(hostPorts[member.name] ?? [])
      return machine
    }
  }

  // MARK: The result

  /// - Parameter state: the state of a Service that gets no address.
  private mutating func publish(
    _ hosts: [Host], of service: Service, else state: Service.AddressState = .refused,
    _ pass: inout ControllerPass
  ) {
    given[service.fullName] = Set(hosts + service.addresses)
    rivalries[service.fullName, default: LoadBalancerConflict()].own.formUnion(hosts)
    let now = pass.situation.wallTime
    pass.updateStatus(of: service, to: "set the addresses of the Service \(service.fullName)") {
      $0.record(hosts, hosts.isEmpty ? state : .served, at: now)
    }
  }

  private func report(_ plan: ServiceAddresses, _ pass: inout ControllerPass) {
    for (name, problem) in plan.problems.sorted(by: { $0.key < $1.key }).prefix(Self.alertLimit) {
      pass.alerts.append(
        Alert(
          ConditionID("service-address", kind: Alert.failover), of: name,
          text: "the Service \(name) \(problem)",
          fix: "muster set \(SettingKey.pool)=FIRST-LAST"))
    }
  }

  /// After the setting was turned off. Addresses that another load balancer has given stay.
  private mutating func takeAddressesBack(_ pass: inout ControllerPass) {
    candidates = [:]
    guard !given.isEmpty, let services = pass.list(Self.services) else { return }
    let before = exchange(&given, with: [:])
    for service in services where !service.addresses.isEmpty {
      guard before[service.fullName]?.isSuperset(of: service.addresses) == true else { continue }
      publish([], of: service, &pass)
    }
  }
}

extension [Member] {
  /// Returns those that meet a condition, or all if none does.
  fileprivate func preferring(_ isBetter: (Member) -> Bool) -> [Member] {
    contains(where: isBetter) ? filter(isBetter) : self
  }
}
