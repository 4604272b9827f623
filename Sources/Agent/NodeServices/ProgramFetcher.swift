import Logging
import Membership
import Platform
import Projections

/// Gets the programs that the log names for a node that has none, as after a restore or for a
/// former arbiter. The node is unhealthy until it has them.
struct ProgramFetcher: NodeService {
  /// Rises when the log may name other programs.
  let changes: VersionSignal
  let wanted: @Sendable () async throws -> ProgramSet?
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
  private static let askingInterval = Duration.seconds(5)

  func run() async {
    var lastError = ""
    while !Task.isCancelled {
      guard let set = await awaitPrograms() else { continue }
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

  /// Returns the programs that the log names. If there are none, returns nil after a wait.
  private func awaitPrograms() async -> ProgramSet? {
    let version = changes.version
    do {
      if let set = try await wanted() { return set }
      await changes.wait(above: version)
    } catch {
      logger.debug("the cluster's programs are not known: \(error)")
      await clock.sleep(Self.askingInterval)
    }
    return nil
  }

  private func report(_ reason: String, fix: String) {
    let text = "Kubernetes is not started on \(node): \(reason)"
    alert.replace(by: Alert(kind: Alert.kubernetes, text: text, fix: fix))
  }
}
