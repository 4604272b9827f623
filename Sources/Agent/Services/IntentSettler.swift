import Basics
import Lifecycle
import Logging
import Membership
import NodeKit
import Platform

/// The joins and leaves that have a file: `PendingIntents` in the agent.
protocol IntentSource: Sendable {
  /// Returns whether it has a file, and no change is in progress.
  func isWaiting(_ kind: PendingIntent) -> Bool
  /// Repeats the request, and returns whether the command had time left for that.
  func resume(_ kind: PendingIntent) async throws -> Bool
  /// Returns whether the cluster's log has the change; nil if that is unknown at present.
  func isAccepted(_ kind: PendingIntent) async throws -> Bool?
  func finish(_ kind: PendingIntent) async throws
  /// Removes its file, unless the cluster has decided it.
  func drop(_ kind: PendingIntent) throws
}

extension PendingIntents: IntentSource {}

/// Finishes or drops a join or a leave that a timeout, a failure or a restart left without an end.
///
/// Until the command's timeout, the node repeats the request to the cluster, also after a restart
/// of the agent. After the timeout, or a reboot, it finishes what the cluster's log contains and
/// drops the rest, so that no node joins or leaves long after its operator gave up.
struct IntentSettler: NodeService {
  let intents: any IntentSource
  /// Grows when a change ends.
  let changed: VersionSignal
  let clock: any ServiceClock
  let logger: Logger

  /// How long an intent must be missing from the cluster's log before it is dropped. A leader may
  /// hold a request back for ten seconds.
  private static let gracePeriod = Duration.seconds(15)

  func run() async {
    var missingSince: [PendingIntent: Instant] = [:]
    var warnings: [PendingIntent: String] = [:]
    repeat {
      let version = changed.version
      for kind in PendingIntent.allCases {
        do {
          try await settle(kind, &missingSince[kind])
        } catch  where !error.exitStatus.mayPass && !Task.isCancelled {
          let error = APIError(describing: error)
          if warnings.updateValue(error.error, forKey: kind) != error.error {
            logger.warning("\(kind.noun) cannot be finished: \(error)")
          }
          // A problem of this machine, such as a full disk, may end; a refusal is final.
          // A file that stays is dropped at the next refusal.
          if error.exitCode != .failed { try? intents.drop(kind) }
        } catch {}
      }
      if !PendingIntent.allCases.contains(where: intents.isWaiting) {
        await changed.wait(above: version)
      }
    } while await clock.sleep(.seconds(1))
  }

  private func settle(_ kind: PendingIntent, _ missingSince: inout Instant?) async throws {
    guard intents.isWaiting(kind) else { return missingSince = nil }
    if try await intents.resume(kind) { return }
    switch try await intents.isAccepted(kind) {
    case true?: try await intents.finish(kind)
    case nil: missingSince = nil
    case false?:
      let since = missingSince ?? clock.now
      missingSince = since
      guard clock.now - since >= Self.gracePeriod, intents.isWaiting(kind) else { return }
      try intents.drop(kind)
      let advice = kind == .leave ? ". If its drain had begun: kubectl uncordon NODE" : ""
      logger.notice("dropped \(kind.noun) that the cluster never accepted\(advice)")
    }
  }
}
