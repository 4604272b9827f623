import Logging
import Membership
import NodeKit
import Platform
import Projections

/// While this node leads, tells the workers that are out of contact where the control plane is. All
/// servers that one of them knows may have been replaced, or have moved, while it was off.
struct WorkerFinder: NodeService {
  private static let interval = Duration.seconds(10)
  private static let callsAtOnce = 16

  /// Returns nil unless this node leads.
  let leading: @Sendable () async -> (Cluster, ObservedHealth)?
  let notice: @Sendable (Cluster) throws -> ServerNotice
  let client: any NodeCaller
  let clock: any ServiceClock
  let logger: Logger

  func run() async {
    while await clock.sleep(Self.interval) {
      guard let (cluster, health) = await leading() else { continue }
      let absent = cluster.nodes.filter {
        $0.isActive && !$0.isControlPlane && !$0.record.hasNoNodeKey
          && health.observations[$0.id]?.ready != true
      }
      guard !absent.isEmpty else { continue }
      do { await send(try notice(cluster), to: absent) } catch {
        logger.warning("cannot look for the workers that are out of contact: \(error)")
      }
    }
  }

  private func send(_ notice: ServerNotice, to workers: [Member]) async {
    await withTaskGroup(of: Void.self) { calls in
      for (place, worker) in workers.enumerated() {
        if place >= Self.callsAtOnce { await calls.next() }
        calls.addTask {
          do {
            try await client.call(
              API.serverNotice(notice), at: NodeAddress(worker), timeout: .seconds(3))
          } catch {
            logger.debug("\(worker.name) takes no list of the servers: \(error)")
          }
        }
      }
    }
  }
}
