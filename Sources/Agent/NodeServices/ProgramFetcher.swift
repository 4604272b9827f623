import Logging
import Membership
import NodeRuntime
import Platform
import Projections

/// Gets the programs that the log names for a control-plane node that has none, as after a restore
/// or for a former arbiter. The node is unhealthy until it has them.
struct ProgramFetcher: NodeService {
  let log: any ClusterLog
  let node: String
  /// What commands on this node need to find its data directory.
  let directoryOption: String
  /// Returns the folder with the programs.
  let fetch: @Sendable (ProgramSet) async throws -> String
  /// Has the node run Kubernetes from a folder, which ends this service.
  let begin: @Sendable (String) -> Void
  let alert: Shared<Alert?>
  let clock: any ServiceClock
  let logger: Logger

  /// Between two attempts, `muster init` can fetch the programs from another source.
  private static let retryInterval = Duration.seconds(30)

  func run() async {
    var lastError = ""
    while !Task.isCancelled {
      let version = log.applied.version
      guard let set = await log.cluster().setup.programs else {
        await log.applied.wait(above: version)
        continue
      }
      if lastError.isEmpty {
        logger.info("fetching the programs of Kubernetes \(set.release)")
        report("it is fetching the programs", fix: "wait until \(node) has them: muster status")
      }
      do {
        begin(try await fetch(set))
      } catch {
        guard !Task.isCancelled else { return }
        if "\(error)" != lastError { logger.warning("the programs are not fetched: \(error)") }
        lastError = "\(error)"
        let command = "muster init\(directoryOption) --version \(set.release) --from SOURCE"
        report(
          lastError, fix: "on \(node), name a mirror or a folder with the programs: \(command)")
      }
      await clock.sleep(Self.retryInterval)
    }
  }

  private func report(_ reason: String, fix: String) {
    let text = "Kubernetes is not started on \(node): \(reason)"
    alert.replace(by: Alert(kind: Alert.kubernetes, text: text, fix: fix))
  }
}
