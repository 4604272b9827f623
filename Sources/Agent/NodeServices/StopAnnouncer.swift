import AgentAPI
import Basics
import Logging
import Membership
import NodeKit
package import NodeRuntime
import Platform

/// Tells the servers when this agent stops in order, and when it runs again. They keep that in
/// memory, so it needs no quorum, and a quick restart leaves no event.
package struct StopAnnouncer: NodeService {
  private let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Withdraws the last announcement from each server that may remember it.
  package func run() async {
    let deadline = Deadline(after: Trouble.absenceLimit)
    var waiting = agent.otherServers
    repeat {
      waiting = await tell(waiting, stops: false)
      if waiting.isEmpty || deadline.hasPassed { return }
    } while await SystemClock().sleep(ConditionBoard.reportInterval)
  }

  /// Announces the stop. A server that misses it takes the absence for a failure.
  package func announce() async { _ = await tell(agent.otherServers, stops: true) }

  /// Returns the servers that were not reached.
  private func tell(_ servers: [NodeAddress], stops: Bool) async -> [NodeAddress] {
    await withTaskGroup(of: NodeAddress?.self) { calls in
      for server in servers {
        calls.addTask {
          do {
            _ = try await agent.client.call(API.stops(stops), at: server, timeout: .seconds(1))
            return nil
          } catch {
            agent.logger.debug("\(server.address) does not know whether this node runs: \(error)")
            return error is APIError ? nil : server
          }
        }
      }
      return await calls.reduce(into: []) { if let server = $1 { $0.append(server) } }
    }
  }
}
