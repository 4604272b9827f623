import Basics
import FeatureKit
import Kubernetes
import Membership
import NodeKit
import Platform
import PodNetwork
import Projections

/// Keeps the network of the pods on this machine in line with the log, and repairs it.
struct NetworkKeeper: Keeper {
  /// Catches what no notice tells of, such as a reload of iptables' rules.
  private static let repairInterval = Duration.seconds(30)
  private static let noticeInterval = Duration.seconds(1)
  private static let obstacleInterval = Duration.seconds(5)

  let condition = ConditionID.podNetwork
  let duty = "keep the network of the pods"
  private let node: NodeID
  private let cluster: String
  private let components: any ComponentAccess
  private let shared: NetworkExchange
  private let watch = TableWatch(of: "muster")

  /// What the settings of one version ask for.
  private var version: UInt64?
  private var spec: NetworkSpec?
  /// Nil until the machine is known to be fit for that.
  private var network: NodeNetwork?
  /// The last one that was given up, and not removed.
  private var former: NodeNetwork?
  private var notices: RouteNotices?
  private var nextRepair = Instant.zero

  init(node: NodeID, cluster: String, components: any ComponentAccess, shared: NetworkExchange) {
    self.node = node
    self.cluster = cluster
    self.components = components
    self.shared = shared
  }

  var signals: [VersionSignal] { [components.changes, shared.arrivals, watch.changes] }
  private var directory: DataDirectory { components.node.directory }

  func alert(about reason: String, on node: String) -> Alert {
    .trouble(condition, on: node, "the network of the pods: \(reason)")
  }

  func stop() async { shared.replaceFeed(by: nil) }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    do {
      try await followSettings()
      guard let spec else { return pass.skip() }
      let problem = try await keep(spec, &pass)
      if let problem { pass.report(alert(about: problem, on: pass.node)) }
      note(problem)
    } catch {
      nextRepair = .zero
      // The kubelet and DNS wait for the network until then.
      if pass.hasLastingFailure { note("\(error)") }
      throw error
    }
  }

  private func note(_ problem: String?) {
    components.prerequisites.noteNetwork(
      NetworkProgress(address: network?.address, problem: problem))
  }

  /// Reads the settings after a change, and removes the network if they turn it off.
  private mutating func followSettings() async throws {
    let current = components.changes.version
    guard current != version else { return }
    let requirements = await components.networkRequirements
    if case let new = try await requirements.spec(), new != spec {
      spec = new
      shared.replaceFeed(by: nil)
      former = exchange(&network, with: nil) ?? former
    }
    if requirements.isWanted == false {
      try await former?.remove()
      former = nil
      try await NodeNetwork.remove(from: directory)
      note(nil)
    }
    version = current
  }

  /// Returns what only the operator can mend.
  private mutating func keep(_ spec: NetworkSpec, _ pass: inout KeeperPass) async throws -> String?
  {
    if network == nil {
      pass.again(after: Self.obstacleInterval)
      let obstacle = try await NodeNetwork.obstacle(
        spec.plugins, needsIptables: spec.needsIptables, in: directory)
      if let obstacle { return obstacle }
      let new = try NodeNetwork(spec, of: node, in: cluster, directory, watch: watch)
      network = new
      notices = RouteNotices(isIPv6: components.node.isIPv6)
      nextRepair = .zero
      shared.replaceFeed(by: NetworkExchange.Feed(spec.ranges, after: new.table))
    }
    pass.again(after: Self.noticeInterval)
    defer { shared.note(applied: Set(network?.applied ?? [])) }

    let probeRequests = shared.probeRequests.replace(by: NetworkExchange.ProbeRequests())
    if let mtu = probeRequests.mtu { network?.limitPackets(to: mtu) }
    network?.rewriteHostPorts(of: probeRequests.brokenSandboxes)
    if takeNotices() || probeRequests.repair || watch.damage != nil { nextRepair = .zero }
    while let change = shared.feed.value?.pending.withLock({ $0.isEmpty ? nil : $0.removeFirst() })
    {
      try await network?.apply(change)
      shared.networks.replace(by: network?.probed ?? [])
      // The routes that this change has deleted need no repair.
      _ = takeNotices()
    }
    if pass.clock.now >= nextRepair {
      try await network?.repair()
      shared.networks.replace(by: network?.probed ?? [])
      nextRepair =
        pass.clock.now + (network?.conflict == nil ? Self.repairInterval : Self.obstacleInterval)
    }
    return network?.conflict
  }

  private func takeNotices() -> Bool {
    notices?.take(of: NetworkLayout.routeProtocol, link: NetworkLayout.devicePrefix) == true
  }
}
