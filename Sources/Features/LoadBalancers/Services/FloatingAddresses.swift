package import Basics
import FeatureKit
import Kubernetes
import Logging
package import Membership
import NodeKit
import Platform
import PodNetwork
package import Projections
import Rules

/// What the leader asks of nodes about floating addresses, and their answers.
package struct FloatingAddresses: NodeOperation {
  /// How long a holder waits for any control-plane node to confirm its grants.
  private static let grantLimit = Duration.seconds(3)

  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  // MARK: The holder

  private func confirmed() async throws -> Cluster {
    let node = try agent.controlPlane("grant addresses")
    guard await node.confirm(within: .seconds(1)) else {
      throw Failure("no majority confirms the addresses", .timedOut)
    }
    return await node.cluster()
  }

  package func grants(of id: NodeID) async throws -> GrantList {
    GrantList(
      try await confirmed().setup.failover.grants(of: id).map {
        .init(address: $0.address.description, index: $0.index, after: $0.after)
      })
  }

  package func renew(_ request: RenewalRequest) async throws -> RenewalAnswer {
    var answer = try await agent.failover.addresses.renew(ended: request.ended, agent.context) {
      guard case .worker(let worker) = mode else {
        let cluster = try await confirmed()
        let servers = try agent.controlPlane("grant addresses").memberDirectory.endpoints.candidates
        let own = file.nodeID.flatMap(cluster.node)?.record.endpoints.apiserver
        let ordered = servers.filter { $0 == own } + servers.filter { $0 != own }
        return .init(
          file.nodeID.map(cluster.setup.failover.grants) ?? [],
          api: cluster.sharedAPIAddress.map { ($0, ordered) }, apiHost: cluster.setup.apiAddress)
      }
      let leader = worker.endpoints.servers.first { $0.node == request.leader }
      guard let address = leader.flatMap(NodeAddress.init) else { throw APIError.forbidden }
      let list = try await client.call(
        API.grants, at: address.preferring(settings.peers), timeout: .seconds(1))
      return .init(
        list.grants.compactMap { grant in
          AddressPool.host(grant.address).map {
            .init(address: $0, index: grant.index, after: grant.after)
          }
        })
    }
    if await isStopped { answer.isResigning = true }
    return answer
  }

  /// Whether an operator has stopped Kubernetes here, so that this node serves no address.
  private var isStopped: Bool {
    get async { await agent.supervisor.value?.isStopped == true }
  }

  /// Returns whether this node could answer at an address now. That of the API needs no kube-proxy.
  private func serves(_ host: Host) async -> Bool {
    if await isStopped { return false }
    if case .controlPlane(let node) = mode, await node.cluster().setup.apiAddress == host {
      return true
    }
    guard let supervisor = agent.supervisor.value else { return agent.componentNode == nil }
    return await supervisor.forwardsServices
  }

  /// Has this node keep the addresses of Services for which no leader calls it.
  package func keepServiceAddresses() async {
    await agent.failover.addresses.keepServiceAddresses(agent.context) {
      let list = await TimeLimit.run(Self.grantLimit) { () -> GrantList? in
        do { return try await ownGrants() } catch {
          logger.debug("no majority confirms the addresses of this node's Services: \(error)")
          return nil
        }
      }
      return (list ?? nil)?.grants.compactMap { AddressPool.host($0.address) }
    }
  }

  private func ownGrants() async throws -> GrantList {
    if case .worker(let worker) = mode {
      return try await worker.ask(API.grants, timeout: .seconds(1))
    }
    guard let id = file.nodeID else { throw APIError.noLog }
    return try await grants(of: id)
  }

  /// - Parameter probes: whether to ask the link if a machine has the address.
  package func fitness(for host: Host, probes: Bool) async throws -> AddressFitness {
    guard let link = ThisMachine.link(of: host) else { return .otherLink }
    if await agent.failover.addresses.isResigning { return .stopping }
    guard probes else { return await serves(host) ? .fit : .stopping }
    if ThisMachine.addresses().contains(where: { $0.host == host }) { return .taken }
    return try await FloatingAddress(host, on: link).isAnsweredByAnother() ? .taken : .fit
  }

  // MARK: The leader

  package func renew(on member: Member, ended: [UInt64], timeout: Duration) async throws
    -> RenewalAnswer
  {
    let request = RenewalRequest(leader: file.node, ended: ended)
    return try await access.call(API.renew(request), at: member, timeout: timeout) {
      try await renew(request)
    }
  }

  /// Returns nil if the node does not answer.
  package func fitness(of member: Member, for host: Host, probes: Bool) async -> AddressFitness? {
    let route = API.fitness.with(.address, "\(host)").with(.probe, probes)
    return try? await access.call(route, at: member, timeout: .seconds(probes ? 4 : 1)) {
      try await fitness(for: host, probes: probes)
    }
  }

  /// Asks nodes in turn until one is on the link of an address, and has it ask the link.
  package func probe(_ host: Host, from members: [Member]) async -> AddressFitness {
    for member in members {
      let answer = await fitness(of: member, for: host, probes: true)
      if let answer, answer == .fit || answer == .taken { return answer }
    }
    return .otherLink
  }

  /// Returns what load balancers have to know about this machine.
  package func ownPorts() async throws -> MachinePorts {
    let isStopped = await agent.supervisor.value?.hasNoPods == true
    return try MachinePorts(
      used: ProcFiles.openPorts(), isStopped: isStopped,
      arrival: settings.arrivalAddress(among: ThisMachine.readAddresses()))
  }

  /// Returns the same about any node's machine.
  func ports(of member: Member) async throws -> MachinePorts {
    try await access.call(API.ports, at: member, timeout: .seconds(2)) {
      try await ownPorts()
    }
  }

  package func reachesAPI(at address: Address) async -> Bool {
    await MachineFencer(agent).accepts(address.host, address.port)
  }

  /// Waits until the API answers at its floating address, for some seconds.
  func awaitAPI(at address: Address) async {
    let deadline = Deadline(after: .seconds(15))
    while await !reachesAPI(at: address), !deadline.hasPassed {
      guard (try? await Task.sleep(for: .milliseconds(250))) != nil else { return }
    }
  }

  /// Refuses settings with addresses that no node could hold, or that a machine has.
  func requireFree(_ changes: [Setting], in cluster: Cluster) async throws {
    let holders = cluster.setup.failover.holders
    for change in changes where [SettingKey.apiAddress, SettingKey.pool].contains(change.key) {
      let component: Component = change.key == SettingKey.pool ? .kubelet : .apiserver
      let members = cluster.nodes.filter {
        $0.runs(component) && OutageJudge.watches($0)
          && cluster.setup.failover.outages[$0.id] == nil
      }
      let hosts = change.value.flatMap(AddressPool.init)?.hosts.filter { holders[$0] == nil } ?? []
      let answers = await withTaskGroup(of: (Host, AddressFitness).self) { probes in
        var answers: [Host: AddressFitness] = [:]
        for (place, host) in hosts.enumerated() {
          if place >= 32, let (host, answer) = await probes.next() { answers[host] = answer }
          probes.addTask { (host, await probe(host, from: members)) }
        }
        return await probes.reduce(into: answers) { $0[$1.0] = $1.1 }
      }
      guard let host = hosts.first(where: { answers[$0] != .fit }) else { continue }
      throw Failure(
        "nothing was changed: "
          + (answers[host] == .taken
            ? "a machine answers for \(host). Choose a free address. For one that keepalived or "
              + "kube-vip moves: muster set api-names=\(host)"
            : "\(host) is on the link of no node that could hold it, or names a whole network. "
              + "Choose a free address in the nodes' own network"),
        .refused)
    }
  }
}
