import Basics
import FeatureKit
import Logging
import Membership
import NodeKit
import Platform

/// Tells the servers when this agent stops in order, and when it runs again. They keep that in
/// memory, so it needs no quorum, and a quick restart leaves no event.
struct StopAnnouncer: NodeService {
  /// Returns the other control-plane nodes.
  let servers: @Sendable () -> [NodeAddress]
  /// Returns the client with the node's present key.
  let client: @Sendable () -> any NodeCaller
  let clock: any ServiceClock
  let logger: Logger

  /// Withdraws the last announcement from each server that may remember it.
  func run() async {
    let deadline = clock.now + Trouble.absenceLimit
    var waiting = servers()
    repeat {
      waiting = await tell(waiting, stops: false)
      if waiting.isEmpty || clock.now >= deadline { return }
    } while await clock.sleep(ConditionBoard.reportInterval)
  }

  /// Announces the stop. A server that misses it takes the absence for a failure.
  func announce() async { _ = await tell(servers(), stops: true) }

  /// Returns the servers that were not reached.
  private func tell(_ servers: [NodeAddress], stops: Bool) async -> [NodeAddress] {
    await withTaskGroup(of: NodeAddress?.self) { calls in
      for server in servers {
        calls.addTask {
          do {
            _ = try await client().call(API.stops(stops), at: server, timeout: .seconds(1))
            return nil
          } catch {
            logger.debug("\(server.address) does not know whether this node runs: \(error)")
            return error is APIError ? nil : server
          }
        }
      }
      return await calls.reduce(into: []) { if let server = $1 { $0.append(server) } }
    }
  }
}
