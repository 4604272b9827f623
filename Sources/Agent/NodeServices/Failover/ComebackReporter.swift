import Components
import Membership
import Platform

/// Asks the cluster whether this node may start its kubelet.
struct ComebackReporter: NodeService {
  let supervisor: Supervisor
  let comeBack: @Sendable () async throws -> Void
  let clock: any ServiceClock

  func run() async {
    while case let version = supervisor.changes.version, await !supervisor.isBack {
      guard await supervisor.awaitsComeback else {
        await clock.wait(for: supervisor.changes, above: version, atMost: .seconds(2))
        guard !Task.isCancelled else { return }
        continue
      }
      do {
        try await comeBack()
        await supervisor.note(.allowed)
      } catch {
        await supervisor.note(.refused("\(error)"))
        guard await clock.sleep(.seconds(1)) else { return }
      }
    }
  }
}
