import Components
import Logging
import Membership
import NodeRuntime
import Platform

/// Follows what the add-ons need to know of Kubernetes. While this node leads, it also keeps their
/// objects and volumes in line with the log.
struct AddOnKeeper: NodeService {
  let log: any ClusterLog
  let watch: AddOnWatch
  let isLeading: @Sendable () async -> Bool
  let api: KubernetesAccess
  let call: VolumeCall
  let clock: any ServiceClock

  func run() async {
    while case let index = log.applied.version, case let setup = await log.cluster().setup,
      AddOn.allCases.allSatisfy({ setup.expected($0) == nil })
    {
      await log.applied.wait(above: index)
      guard await clock.sleep(.seconds(1)) else { return }
    }
    await withDiscardingTaskGroup { tasks in
      tasks.addTask {
        repeat {
          try? await api.with(watches: true, watch.follow)
        } while await clock.sleep(.seconds(1))
      }
      tasks.addTask { await keepObjects() }
      tasks.addTask { await keepVolumes() }
    }
  }

  private func keepObjects() async {
    var (applied, due, failures): (AddOnObjects?, UInt64, Int) = (nil, 0, 0)
    repeat {
      let index = log.applied.version
      watch.changes.raise()
      do {
        if await !isLeading() {
          applied = nil
        } else if let wanted = AddOnObjects(await log.cluster()),
          wanted != applied || clock.now >= due
        {
          try await api.with { try await $0.apply(wanted, after: applied) }
          (applied, due, failures) = (wanted, clock.now + Duration.seconds(30).nanoseconds, 0)
        }
        await clock.wait(for: log.applied, above: index, atMost: .seconds(30))
      } catch {
        failures += 1
        if failures == 60 { api.context.logger.warning("the add-ons lack their objects: \(error)") }
        await clock.sleep(.milliseconds(failures < 60 ? 500 : 5000))
      }
    } while await clock.sleep(.milliseconds(100))
  }

  private func keepVolumes() async {
    repeat {
      let version = watch.changes.version
      let hasWork = watch.review(await log.cluster())
      guard hasWork, await isLeading() else {
        await watch.changes.wait(above: version)
        continue
      }
      // A former leader may take a member for gone.
      if await log.confirm(within: .seconds(1)) {
        let cluster = await log.cluster()
        try? await api.with { await watch.reconcile(cluster, by: $0, call: call) }
      }
      await clock.wait(for: watch.changes, above: version, atMost: .seconds(10))
    } while await clock.sleep(.milliseconds(100))
  }
}
