import AgentAPI
import Components
import Membership
import NodeCommands
import NodeRuntime
import Platform
import Projections
import Replication

/// Says which Services of the type LoadBalancer lack an address. While this node leads, it also
/// gives them theirs.
struct LoadBalancerKeeper: NodeService {
  let log: any ClusterLog
  let isLeading: @Sendable () -> Bool
  let memory: FailoverMemory
  let nodes: Floating
  let api: KubernetesAccess
  let clock: any ServiceClock

  /// Without a pool, a Service has the addresses of this many nodes at most.
  private static let nodeLimit = 16

  /// What is asked of the nodes again only after a while.
  private struct Findings {
    var ports: [NodeID: (all: [String], time: Duration)] = [:]
    /// Addresses of the pool that another machine has, with the time of the probe.
    var taken: [Host: Duration] = [:]
    /// Whether Services may have addresses of muster's.
    var wasOn = true
  }

  func run() async {
    while case let index = log.applied.version, await !log.cluster().setup.balancesLoad {
      await log.applied.wait(above: index)
      guard await clock.sleep(.seconds(1)) else { return }
    }
    let list = Shared<[BalancedService]?>(nil)
    await withDiscardingTaskGroup { tasks in
      tasks.addTask {
        repeat {
          try? await api.with(watches: true) { try await $0.followBalancedServices(into: list) }
        } while await clock.sleep(.seconds(1))
      }
      var findings = Findings()
      var (settled, due): ((services: [BalancedService], index: UInt64)?, Duration) = (nil, .zero)
      while await clock.sleep(.milliseconds(500)) {
        guard let services = list.value else {
          settled = nil
          memory.wanted.replace(by: nil)
          continue
        }
        let index = log.applied.version
        guard settled?.services != services || settled?.index != index || clock.time >= due,
          (try? await balance(services, &findings)) != nil
        else { continue }
        settled = (services, index)
        due = clock.time + .seconds(services.contains(where: \.isLocal) ? 2 : 30)
      }
    }
    memory.wanted.replace(by: nil)
    memory.alerts.withLock { $0["services"] = nil }
  }

  private func balance(_ all: [BalancedService], _ findings: inout Findings) async throws {
    let cluster = await log.cluster()
    let outages = cluster.setup.failover.outages
    let members = cluster.nodes.filter { OutageWatch.watches($0) && outages[$0.id] == nil }
    let services = cluster.setup.balancesLoad ? all : []
    var homes: [String: Set<String>] = [:]
    if services.contains(where: \.isLocal) {
      try await api.with { client in
        for service in services where service.isLocal {
          homes[service.name] = try await client.nodes(of: service)
        }
      }
    }
    let plan: LoadBalancers
    var wanted: [Host: [NodeID]] = [:]
    if let pool = cluster.setup.pool {
      plan = await allocate(services, from: pool, members, cluster, &findings)
      for (name, hosts) in plan.addresses {
        let eligible = members.filter { homes[name]?.contains($0.name) != false }.map(\.id)
        for host in hosts { wanted[host] = eligible }
      }
    } else {
      let local = Set(homes.values.joined())
      let chosen =
        members.prefix(Self.nodeLimit)
        + members.dropFirst(Self.nodeLimit).filter { local.contains($0.name) }
      let isNew = services.contains { $0.addresses.isEmpty }
      let machines = await machines(services.isEmpty ? [] : Array(chosen), anew: isNew, &findings)
      plan = LoadBalancers(services, on: machines, nodes: homes)
    }
    memory.wanted.replace(by: wanted)
    let alerts = plan.problems.sorted { $0.key < $1.key }.prefix(5).map {
      Alert(
        kind: Alert.failover, text: "the Service \($0) has no address: \($1)",
        fix: "muster set \(SettingKey.pool)=FIRST-LAST")
    }
    memory.alerts.withLock { $0["services"] = alerts }
    let changed = (findings.wasOn ? all : services).filter {
      $0.addresses != plan.addresses[$0.name] ?? []
    }
    if isLeading(), !changed.isEmpty {
      try await api.with { client in
        for service in changed {
          try await client.publish(plan.addresses[service.name] ?? [], of: service)
        }
      }
    }
    findings.wasOn = cluster.setup.balancesLoad
  }

  /// Asks the link for each address before a Service gets it.
  private func allocate(
    _ services: [BalancedService], from pool: AddressPool, _ members: [Member], _ cluster: Cluster,
    _ findings: inout Findings
  ) async -> LoadBalancers {
    findings.taken = findings.taken.filter { clock.time - $0.value < .seconds(60) }
    var free = Set(services.flatMap(\.addresses) + cluster.setup.failover.holders.keys)
    while true {
      let plan = LoadBalancers(services, pool: pool, unusable: Set(findings.taken.keys))
      guard isLeading(), !Task.isCancelled,
        let host = plan.addresses.values.joined().first(where: { !free.contains($0) })
      else { return plan }
      if await nodes.probe(host, from: members) == .fit {
        free.insert(host)
      } else {
        findings.taken[host] = clock.time
      }
    }
  }

  /// A node whose agent is away keeps the ports that it had.
  private func machines(_ members: [Member], anew: Bool, _ findings: inout Findings) async
    -> [LoadBalancers.Machine]
  {
    let due = members.filter { member in
      findings.ports[member.id].map { anew || clock.time - $0.time >= .seconds(25) } ?? true
    }
    let answers = await withTaskGroup(of: (NodeID, [String]?).self) { calls in
      for member in due {
        calls.addTask {
          guard let own = await nodes.ports(of: member),
            let pods = try? await api.with({ try await $0.hostPorts(on: member.name) })
          else { return (member.id, nil) }
          return (member.id, own + pods)
        }
      }
      return await calls.reduce(into: [:]) { $0[$1.0] = $1.1 }
    }
    for (id, ports) in answers { findings.ports[id] = (ports, clock.time) }
    return members.compactMap { member in
      findings.ports[member.id].map { LoadBalancers.Machine(member, ports: $0.all) }
    }
  }
}
