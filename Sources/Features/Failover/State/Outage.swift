// A machine is up, down, or fenced: known to be off. The log decides in which order that happens.
// A node starts its kubelet only once the log has it as up, and a fenced node is up again only once
// its pods are gone. So a pod that has moved never runs on its old machine as well.

package import Basics

/// The time in which a machine is down.
package struct Outage: Hashable, Sendable {
  /// The time between two heartbeats of a machine, and so the precision of `since`.
  package static let heartbeatInterval: Duration = .seconds(1)

  /// Its last sign of life.
  package var since: Timestamp
  /// The index of `node.down`.
  package var index: UInt64
  /// The index of `node.fenced`; nil while the machine may still run.
  package var fence: UInt64?

  package init(since: Timestamp, index: UInt64) {
    self.since = since
    self.index = index
  }
}

/// Who may hold a floating address.
package struct AddressHolder: Hashable, Sendable {
  package var address: Host
  /// Nil if the address is not needed any more.
  package var node: NodeID?
  /// The index of the previous event about this address; 0 if it had no holder.
  package var after: UInt64

  package init(address: Host, node: NodeID?, after: UInt64) {
    self.address = address
    self.node = node
    self.after = after
  }
}

/// An event about a dead machine, or about an address that leaves one.
package enum FailoverEvent: Hashable, Sendable {
  case down(NodeID, since: Timestamp)
  /// It names its outage, since a machine that was off then may run again in a later one.
  case fenced(NodeID, outage: UInt64)
  /// `fence` is the index of the fence whose pods are gone; 0 if there is none.
  case up(NodeID, fence: UInt64)
  case addressAssigned(AddressHolder)

  var type: EventType {
    switch self {
    case .down: .nodeDown
    case .fenced: .nodeFenced
    case .up: .nodeUp
    case .addressAssigned: .addressAssigned
    }
  }

  var node: NodeID? {
    switch self {
    case .down(let node, _), .fenced(let node, _), .up(let node, _): node
    case .addressAssigned(let holder): holder.node
    }
  }
}

/// What the log says about dead machines and floating addresses.
package struct FailoverState: Hashable, Sendable {
  package private(set) var outages: [NodeID: Outage] = [:]
  package private(set) var holders: [Host: KubernetesSetup.Indexed<AddressHolder>] = [:]

  package init() {}

  func contradiction(_ event: FailoverEvent) -> String? {
    switch event {
    case .down(let node, _): outages[node] == nil ? nil : "the node is down already"
    case .fenced(let node, let index):
      outages[node]?.index != index
        ? "the node has come back meanwhile" : outages[node]?.fence.map { _ in "it is fenced" }
    case .up(let node, let fence):
      outages[node] == nil
        ? "the node is not down"
        : outages[node]?.fence ?? 0 == fence ? nil : "the node is fenced until its pods are gone"
    case .addressAssigned(let holder):
      holders[holder.address]?.index ?? 0 == holder.after ? nil : "the address has moved meanwhile"
    }
  }

  package mutating func apply(_ event: FailoverEvent, at index: UInt64) {
    switch event {
    case .down(let node, let since): outages[node] = Outage(since: since, index: index)
    case .fenced(let node, _): outages[node]?.fence = index
    case .up(let node, _): forget(node)
    case .addressAssigned(let holder):
      holders[holder.address] = holder.node.map { _ in .init(holder, at: index) }
    }
  }

  mutating func forget(_ node: NodeID) {
    if outages[node] != nil { outages[node] = nil }
  }

  /// The fewest events that lead to this state, each with its index.
  package var events: [(index: UInt64, event: FailoverEvent)] {
    let machines = outages.sorted { $0.key < $1.key }.flatMap { node, outage in
      [(outage.index, FailoverEvent.down(node, since: outage.since))]
        + (outage.fence.map { [($0, .fenced(node, outage: outage.index))] } ?? [])
    }
    return machines
      + holders.sorted { $0.key < $1.key }.map { ($1.index, .addressAssigned($1.value)) }
  }
}

extension KubernetesSetup {
  /// Whether muster moves traffic and pods off a machine that is down.
  package var failsOver: Bool { self[\.failover] }

  /// The floating address of the API.
  package var apiAddress: Host? { self[\.apiAddress] }
  /// The floating addresses for Services.
  package var pool: AddressPool? { self[\.pool] }

  /// Whether muster gives Services of the type LoadBalancer their addresses.
  package var balancesLoad: Bool { self[\.loadBalancer] }

  func requirePossible(_ event: FailoverEvent, in cluster: Cluster) throws(Refusal) {
    if let why = event.node.flatMap(cluster.inactiveReason) { throw .requestInvalid(why) }
    guard case .fenced(_, let outage) = event else { return }
    // A node that was down before has not learnt of the setting.
    guard failsOver, settings[SettingKey.failover]?.index ?? 0 < outage else {
      throw .setupRefused(Self.noFailover)
    }
  }

  /// Why a cluster without the setting cannot fence a node.
  package static let noFailover: String =
    "nothing would keep a fenced node from starting its old pods, since failover was off. Remove "
    + "the node, and for the next time: muster set failover=on"

  /// Returns why floating addresses cannot be as a change says; nil if they can.
  func floatingObstacle(to changes: [Setting], in cluster: Cluster) -> String? {
    let keys = [SettingKey.apiAddress, SettingKey.pool]
    guard changes.contains(where: { keys.contains($0.key) && $0.value != nil }) else { return nil }
    let pools = keys.compactMap { key in
      (changes.first { $0.key == key } ?? Setting(key, self[key])).value.flatMap(AddressPool.init)
    }
    let ranges = self[\.podRange] + self[\.serviceRange]
    var taken: [Host: String] = [:]
    for member in cluster.nodes where member.isActive {
      for address in member.record.endpoints.all { taken[address.host] = member.name }
    }
    for host in pools.flatMap(\.hosts) {
      if let range = ranges.first(where: { $0.contains(host) }) {
        return "\(host) is in \(range), which the pods or services have. Choose a free address"
      }
      if let owner = taken.updateValue(SettingKey.apiAddress, forKey: host) {
        return "\(host) belongs to \(owner). Choose a free address"
      }
    }
    return nil
  }
}

extension Cluster {
  /// The floating address of the API, with the port of the first API server.
  package var sharedAPIAddress: Address? {
    let port = apiServers.first { $0.runs(.apiserver) }?.record.endpoints.apiserver?.port
    return setup.apiAddress.flatMap { Address(host: $0, port: port ?? 6443) }
  }
}
