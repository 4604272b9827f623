import Logging
import Membership
import Platform

/// Keeps this node's settings of Kubernetes and their files current. In a rollout the leader says
/// when a node's turn has come; this is for nodes that join, return or were left out.
struct SettingsFollower: NodeService {
  /// Grows when the settings may have changed.
  let changes: VersionSignal
  /// Returns a number that changes with them; nil if only `refresh` can tell.
  let index: @Sendable () async -> UInt64?
  /// Fetches and stores them. Returns false if it has to be called again soon.
  let refresh: @Sendable () async throws -> Bool
  let clock: any ServiceClock
  let logger: Logger

  func run() async {
    var (known, failures, lastError): (UInt64?, Int, String) = (nil, 0, "")
    repeat {
      let (version, current) = (changes.version, await index())
      do {
        if current == nil || current != known, try await !refresh() {
          await clock.sleep(.seconds(5))
          continue
        }
        (known, failures) = (current, 0)
        await clock.wait(for: changes, above: version, atMost: .seconds(60))
      } catch {
        failures += 1
        if failures > 3, "\(error)" != lastError, !Task.isCancelled {
          lastError = "\(error)"
          logger.warning("the settings of Kubernetes may be outdated here: \(error)")
        }
        await clock.sleep(.milliseconds(min(250 * failures, 5000)))
      }
    } while await clock.sleep(.milliseconds(200))
  }
}

/// Has the log record which flags this node has of its own, so that every node can show them.
struct OwnFlagsReporter: NodeService {
  let changes: VersionSignal
  /// Returns nil while the cluster has no settings.
  let flags: @Sendable () async -> [Setting]?
  let report: @Sendable ([Setting]) async throws -> Void
  let clock: any ServiceClock

  func run() async {
    var reported: [Setting]?
    // Components come up one after another, and one event is enough for all.
    while await clock.sleep(.seconds(3)) {
      let version = changes.version
      if let current = await flags(), current != reported {
        guard (try? await report(current)) != nil else { continue }
        reported = current
      }
      await changes.wait(above: version)
    }
  }
}
