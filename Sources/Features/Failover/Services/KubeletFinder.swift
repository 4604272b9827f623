import FeatureKit
import Membership
import Platform
import Rules

/// Connects once to the kubelet of each member, so that its silence means something later.
struct KubeletFinder: NodeService {
  let log: any ClusterLog
  let signs: Shared<LastContacts>
  let reaches: @Sendable (Member) async -> Bool
  let clock: any ServiceClock

  func run() async {
    var pause = 1
    while await clock.sleep(.seconds(1)) {
      let index = log.applied.version
      let open = OutageJudge.unreached(in: await log.cluster(), signs.value)
      await withTaskGroup(of: Void.self) { probes in
        for (place, member) in open.enumerated() {
          if place >= 64 { await probes.next() }
          probes.addTask {
            if await reaches(member) { signs.withLock { _ = $0.reachable.insert(member.id) } }
          }
        }
      }
      await clock.wait(for: log.applied, above: index, atMost: .seconds(open.isEmpty ? 600 : pause))
      pause = log.applied.version > index ? 1 : min(pause + 1, 30)
    }
  }
}
