import Kubernetes
import Membership
import Platform

/// Asks the cluster whether this node may start its kubelet, until it may.
struct StartPermitRequester: NodeService {
  let prerequisites: Prerequisites
  /// Returns whether the kubelet waits for the answer.
  let isAwaited: @Sendable () async -> Bool
  /// Grows when the settings have changed.
  let changes: VersionSignal
  /// Throws why the kubelet may not start.
  let comeBack: @Sendable () async throws -> Void
  let clock: any ServiceClock

  private static let checkInterval = Duration.seconds(2)
  private static let retryInterval = Duration.seconds(1)

  func run() async {
    while prerequisites.comeback != .allowed {
      let version = changes.version
      guard await isAwaited() else {
        await clock.wait(for: changes, above: version, atMost: Self.checkInterval)
        guard !Task.isCancelled else { return }
        continue
      }
      do {
        try await comeBack()
        prerequisites.noteComeback(.allowed)
      } catch {
        prerequisites.noteComeback(.refused("\(error)"))
        guard await clock.sleep(Self.retryInterval) else { return }
      }
    }
  }
}
