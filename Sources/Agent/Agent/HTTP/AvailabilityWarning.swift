// Adds a header to every answer to the command line if the cluster cannot lose another node. This
// reads only the local replica and needs no network request.

import HTTPTypes
import Hummingbird
import Projections
import Replication

struct AvailabilityWarning: RouterMiddleware {
  typealias Context = AgentRequestContext

  let daemon: Daemon

  func handle(
    _ request: Request, context: Context,
    next: (Request, Context) async throws -> Response
  ) async throws -> Response {
    var response = try await next(request, context)
    guard request.headers[.musterWarn] != nil, case .controlPlane(let node) = daemon.mode else {
      return response
    }
    let availability = await node.driver.withReplica { replica in
      // Until the leader has reported on the other nodes, the warning could be false.
      replica.awaitsLeaderReport
        ? nil : HighAvailability(replica.cluster, observedHealth: replica.observedHealth)
    }
    response.headers[.musterWarning] = availability?.warning
    return response
  }
}

extension HTTPField.Name {
  /// Requests the warning.
  static let musterWarn = HTTPField.Name("muster-warn")!  // a constant that is a valid name
  static let musterWarning = HTTPField.Name("muster-warning")!  // a constant that is a valid name
}
