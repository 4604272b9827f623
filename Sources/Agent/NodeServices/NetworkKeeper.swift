import AgentAPI
import Components
import Membership
import Platform
import PodNetwork

/// Keeps the network of the pods on this machine in line with the log, and repairs it.
struct NetworkKeeper: NodeService {
  let supervisor: Supervisor
  let node: NodeID
  let cluster: String
  /// Waits for a change of the table; nil if none comes for a while.
  let poll: @Sendable (RangeTable) async throws -> RangeTable?
  /// Asks for a number, or has a new address recorded.
  let claim: @Sendable (NodeRange?, PodRanges) async throws -> Void
  let clock: any ServiceClock

  /// Catches what the kernel sends no notice of, such as a firewall that was reloaded.
  private static let repairInterval = Duration.seconds(30)

  func run() async {
    repeat {
      let version = supervisor.changes.version
      guard let wish = await supervisor.networkWish() else {
        if await supervisor.wantsNetwork == false {
          await NodeNetwork.remove(from: supervisor.node.directory)
          await supervisor.noteNetwork(NetworkCondition())
        }
        await supervisor.changes.wait(above: version)
        continue
      }
      await withTaskGroup { tasks in
        tasks.addTask { await keep(wish) }
        var seen = version
        repeat {
          seen = await supervisor.changes.wait(above: seen)
        } while await supervisor.networkWish() == wish && !Task.isCancelled
        tasks.cancelAll()
      }
    } while !Task.isCancelled
  }

  private func keep(_ wish: NetworkWish) async {
    let directory = supervisor.node.directory
    while let obstacle = await NodeNetwork.obstacle(wish.plugins, in: directory) {
      if !Task.isCancelled { await supervisor.noteNetwork(NetworkCondition(problem: obstacle)) }
      guard await clock.sleep(.seconds(5)) else { return }
    }
    var network = NodeNetwork(wish, of: node, in: cluster, directory)
    let (changes, arrivals) = (Shared<[RangeTable]>([]), VersionSignal())
    let known = network.table
    async let follower: Void = follow(known, wish.ranges) { change in
      changes.withLock { $0.append(change) }
      arrivals.raise()
    }
    let notices = RouteNotices(isIPv6: supervisor.node.isIPv6)
    var (due, failures): (UInt64, Int) = (0, 0)
    while !Task.isCancelled {
      let version = arrivals.version
      do {
        if notices.take(of: NetworkLayout.routeProtocol, link: NetworkLayout.device) { due = 0 }
        while let change = changes.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) {
          try await network.apply(change)
          // Those of its own deletions.
          _ = notices.take(of: NetworkLayout.routeProtocol, link: NetworkLayout.device)
        }
        if clock.now >= due {
          try await network.repair()
          (due, failures) = (clock.now + Self.repairInterval.nanoseconds, 0)
        }
        if failures == 0 { await note(network, nil) }
      } catch {
        failures += 1
        due = clock.now + Duration.seconds(min(failures - 1, 10)).nanoseconds
        if failures > 2, !Task.isCancelled { await note(network, "\(error)") }
      }
      await clock.wait(for: arrivals, above: version, atMost: .seconds(1))
    }
    await follower
  }

  private func note(_ network: NodeNetwork, _ problem: String?) async {
    let address = network.layout?.addresses[0]
    await supervisor.noteNetwork(NetworkCondition(address: address, problem: problem))
  }

  private func follow(_ first: RangeTable, _ ranges: PodRanges, report: (RangeTable) -> Void) async
  {
    var (table, own) = (first, first.ranges.values.first { $0.node == node })
    var pause = Duration.zero
    while await clock.sleep(pause) {
      // The routes to the others do not wait for a majority that records a new address.
      let isClaimed = (try? await claim(own, ranges)) != nil
      guard isClaimed || own != nil, let change = try? await poll(table) else {
        pause = .milliseconds(500)
        continue
      }
      _ = table.merge(change)
      own =
        change.ranges.values.first { $0.node == node } ?? own?.number.flatMap { table.ranges[$0] }
      if own?.node != node { own = nil }
      report(change)
      pause = .zero
    }
  }
}
