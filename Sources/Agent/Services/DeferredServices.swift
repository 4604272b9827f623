import FeatureKit
import Membership
import Platform

/// Runs services once the log says that they are needed. Until then they cost one look a second at
/// most.
struct DeferredServices: NodeService {
  let services: [any NodeService]
  let log: any ClusterLog
  let clock: any ServiceClock
  let areNeeded: @Sendable (Cluster) -> Bool

  func run() async {
    while case let index = log.applied.version, await !areNeeded(log.cluster()) {
      await log.applied.wait(above: index)
      guard await clock.sleep(.seconds(1)) else { return }
    }
    await withDiscardingTaskGroup { tasks in
      for service in services { tasks.addTask { await service.run() } }
    }
  }
}
