import Basics
import FeatureKit
import NodeKit
import Platform
import Projections
import Synchronization

/// Runs the checks of `muster health` while this node leads, so that the log records the failures.
final class HealthRecorder: NodeService {
  private let node: ControlPlane
  private let directory: DataDirectory
  private let board: ConditionBoard
  private let clock: any ServiceClock
  private let failures = Mutex(HealthFailures())

  init(
    _ node: ControlPlane, directory: DataDirectory, board: ConditionBoard, clock: any ServiceClock
  ) {
    self.node = node
    self.directory = directory
    self.board = board
    self.clock = clock
  }

  /// What the log should record.
  var alerts: [Alert] { failures.withLock { $0.alerts } }

  func run() async {
    while await clock.tick(every: HealthFailures.interval) {
      guard node.appliedState.leader == node.context.file.nodeID else {
        failures.withLock { $0 = HealthFailures() }
        continue
      }
      let health = await currentHealth()
      let (cluster, observed) = await node.observed()
      let known = board.alerts
      failures.withLock { $0.take(health, cluster, observed.observation, alerts: known) }
    }
  }

  private func currentHealth() async -> Health {
    do {
      return try await LocalClient(directory).call(API.health, timeout: .seconds(20))
    } catch {
      return Health(noAgent: "\(error)")
    }
  }
}
