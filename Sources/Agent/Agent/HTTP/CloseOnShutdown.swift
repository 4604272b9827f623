// Adds `Connection: close` to every response while the agent stops. Otherwise a client could send
// its next request just as the connection closes, and would not know whether it was handled.

import HTTPTypes
import Hummingbird

struct CloseOnShutdown: RouterMiddleware {
  typealias Context = AgentRequestContext

  let daemon: Daemon

  func handle(
    _ request: Request, context: Context,
    next: (Request, Context) async throws -> Response
  ) async throws -> Response {
    var response = try await next(request, context)
    if daemon.isStopping { response.headers[.connection] = "close" }
    return response
  }
}
