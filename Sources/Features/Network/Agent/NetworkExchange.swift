import Membership
import NodeKit
import Platform
import PodNetwork
import Projections

/// What the keepers of the network, the follower of the ranges and the probes tell each other.
final class NetworkExchange: Sendable {
  /// What the probe asks of the keeper.
  struct ProbeRequests {
    /// Whether to compare everything with the kernel now.
    var repair = false
    var mtu: Int?
    /// The sandboxes whose hostPorts are dead.
    var brokenSandboxes: Set<String> = []
  }

  /// The changes of the nodes' ranges on their way to one network.
  final class Feed: Sendable {
    let ranges: PodRanges
    /// What that network began with.
    let first: RangeTable
    let pending = Shared<[RangeTable]>([])

    init(_ ranges: PodRanges, after first: RangeTable) {
      self.ranges = ranges
      self.first = first
    }
  }

  /// Nil while the node has no network.
  let feed = Shared<Feed?>(nil)
  /// They grow when the feed is replaced, and when it gets a change.
  let newFeeds = VersionSignal()
  let arrivals = VersionSignal()

  /// The nodes for which the kernel has the ways, and a signal that grows when they change.
  let applied = Shared<Set<NodeRange>>([])
  let appliedChanges = VersionSignal()

  /// One for each family; none while the probes have no places.
  let networks = Shared<[ProbedNetwork]>([])
  let probeRequests = Shared(ProbeRequests())
  /// A copy of `networks` while the probes' port is open.
  let answering = Shared<[ProbedNetwork]>([])

  /// How often the firewall was reloaded.
  let reloads = Shared(0)

  /// The probes that find a Service dead, and a signal that grows when they change.
  private let findersOfDeadServices = Shared<Set<ConditionID>>([])
  let deadServiceChanges = VersionSignal()

  var hasDeadService: Bool { !findersOfDeadServices.value.isEmpty }

  /// Notes whether a probe has a lasting failure that the rules of kube-proxy may explain.
  func note(hasDeadService: Bool, by probe: ConditionID) {
    let isNews = findersOfDeadServices.withLock {
      hasDeadService ? $0.insert(probe).inserted : $0.remove(probe) != nil
    }
    if isNews { deadServiceChanges.raise() }
  }

  /// Returns whether the probes of a node should get through to this one.
  func answers(_ node: ProbingNode) -> Bool {
    answering.value.contains { $0.isIPv6 == node.isIPv6 && $0.peers[node.id] != nil }
  }

  func note(applied nodes: Set<NodeRange>) {
    if applied.replace(by: nodes) != nodes { appliedChanges.raise() }
  }

  /// Begins or ends a network.
  func replaceFeed(by new: Feed?) {
    networks.replace(by: [])
    note(applied: [])
    feed.replace(by: new)
    newFeeds.raise()
  }
}
