import FeatureKit
import Membership
import Platform
import Projections
import Rules

/// Tells the controllers which nodes report a dead disk, and whose agents were only stopped.
struct DeadDiskReporter: NodeService {
  let node: NodeID
  let board: ConditionBoard
  let memory: FailoverObservations
  let clock: any ServiceClock

  func run() async {
    while await clock.tick(every: .seconds(1)) {
      let stopped = board.stoppedAgents
      memory.signs.withLock { $0.stoppedAgents = stopped }
      let nodes = board.nodes(reporting: .deadDisk, ownID: node)
      let earlier = memory.signs.withLock { exchange(&$0.deadDisks, with: nodes) }
      if nodes != earlier { memory.newlyMissing.raise() }
    }
  }
}
