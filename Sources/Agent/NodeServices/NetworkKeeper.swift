import AgentAPI
import Components
import Logging
import Membership
import Platform
import PodNetwork

/// Keeps the network of the pods on this machine in line with the log, and repairs it.
struct NetworkKeeper: NodeService {
  let node: ComponentNode
  let cluster: String
  /// As in `NetworkDemand`.
  let isWanted: @Sendable () async -> Bool?
  let wish: @Sendable () async -> NetworkWish?
  /// Grows when one of those two may have changed.
  let changes: VersionSignal
  let ranges: RangeFollower
  let conditions: LocalConditions
  var desk = NetworkDesk()
  /// Keeps the NetworkPolicies in force, or removes their rules.
  var keepPolicies: @Sendable (NetworkWish) async -> Void = { _ in }
  let clock: any ServiceClock
  let logger: Logger

  /// Catches what the kernel sends no notice of, such as a firewall that was reloaded.
  private static let repairInterval = Duration.seconds(30)
  private static let noticeInterval = Duration.seconds(1)
  private static let obstacleInterval = Duration.seconds(5)
  private static let longestBackoff = Duration.seconds(10)
  private static let toleratedFailures = 2

  func run() async {
    repeat {
      let version = changes.version
      guard let current = await wish() else {
        if await isWanted() == false {
          await NodeNetwork.remove(from: node.directory) { logger.warning("\($0)") }
          conditions.noteNetwork(NetworkCondition())
        }
        await changes.wait(above: version)
        continue
      }
      await withTaskGroup { tasks in
        tasks.addTask { await keep(current) }
        tasks.addTask { await keepPolicies(current) }
        var seen = version
        repeat {
          seen = await changes.wait(above: seen)
        } while await wish() == current && !Task.isCancelled
        tasks.cancelAll()
      }
    } while !Task.isCancelled
  }

  private func keep(_ wish: NetworkWish) async {
    while let obstacle = await NodeNetwork.obstacle(wish.plugins, in: node.directory) {
      if !Task.isCancelled { conditions.noteNetwork(NetworkCondition(problem: obstacle)) }
      guard await clock.sleep(Self.obstacleInterval) else { return }
    }
    var network = NodeNetwork(wish, of: ranges.node, in: cluster, node.directory)
    let pending = Shared<[RangeTable]>([])
    let arrivals = VersionSignal()
    let known = network.table
    async let follower: Void = ranges.follow(known, in: wish.ranges) { change in
      pending.withLock { $0.append(change) }
      arrivals.raise()
    }
    let notices = RouteNotices(isIPv6: node.isIPv6)
    var nextRepair: UInt64 = 0
    var failures = 0
    while !Task.isCancelled {
      let version = arrivals.version
      do {
        let isDisturbed = notices.take(of: NetworkLayout.routeProtocol, link: NetworkLayout.device)
        let orders = desk.orders.replace(by: NetworkDesk.Orders())
        if let mtu = orders.mtu { network.limitPackets(to: mtu) }
        if isDisturbed || orders.repair { nextRepair = 0 }
        while let change = pending.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) {
          try await network.apply(change)
          desk.network.replace(by: network.probed)
          // The routes that this change has deleted need no repair.
          _ = notices.take(of: NetworkLayout.routeProtocol, link: NetworkLayout.device)
        }
        if clock.now >= nextRepair {
          try await network.repair()
          desk.network.replace(by: network.probed)
          let pause = network.conflict == nil ? Self.repairInterval : Self.obstacleInterval
          nextRepair = clock.now + pause.nanoseconds
          failures = 0
        }
        if failures == 0 { note(network, problem: network.conflict) }
      } catch {
        logger.debug("the network of the pods is not repaired: \(error)")
        let backoff = min(Duration.seconds(failures), Self.longestBackoff)
        nextRepair = clock.now + backoff.nanoseconds
        failures += 1
        if failures > Self.toleratedFailures, !Task.isCancelled {
          note(network, problem: "\(error)")
        }
      }
      await clock.wait(for: arrivals, above: version, atMost: Self.noticeInterval)
    }
    desk.network.replace(by: nil)
    await follower
  }

  private func note(_ network: NodeNetwork, problem: String?) {
    conditions.noteNetwork(NetworkCondition(address: network.address, problem: problem))
  }
}
