// Serves the routes of `API`. A handler is only reached through `serve`, which checks the access.

import FeatureKit
import HTTPTypes
import Hummingbird
import Membership
import NIOCore
import NIOHTTP1
import NodeKit
import Platform
import Projections

/// A route with its handler.
struct ServedRoute: Sendable {
  let method: HTTPRequest.Method?
  let path: String
  let ports: Ports
  let respond: @Sendable (Request, AgentRequestContext) async throws -> Response
}

/// The routes of the admin socket or of the cluster port.
struct Routes: Sendable {
  let agent: RunningNode
  let features: [any AgentFeature]
  /// Browsers that may open the history page.
  let pages: Shared<PageAccess>
  /// Whether these routes serve the admin socket.
  let isLocal: Bool

  var all: [ServedRoute] {
    let groups = [
      health, status, state, history, page, clusterCommands, nodeCommands, backups, membership,
      recovery,
      kubernetes, componentCommands, setup, failover, microK8s,
      features.flatMap { $0.routes(on: FeatureServer(routes: self)) },
    ]
    return groups.joined().filter { $0.ports != (isLocal ? .cluster : .socket) }
  }

  func responder(for routes: [ServedRoute]? = nil) -> some HTTPResponder<AgentRequestContext> {
    let router = Router(context: AgentRequestContext.self, options: .autoGenerateHeadEndpoints)
    for route in routes ?? all {
      guard let method = route.method else { preconditionFailure("\(route.path) has no method") }
      router.on(RouterPath(route.path), method: method) { request, context in
        var response: Response
        do { response = try await route.respond(request, context) } catch {
          response = AgentResponse.error(error)
        }
        // The command line warns if the cluster cannot lose another node.
        if isLocal, request.headers[.musterWarn] != nil, case .controlPlane(let node) = agent.mode {
          response.headers[.musterWarning] = await node.settledAvailability()?.warning
        }
        // Otherwise a client could send its next request just as the connection closes, and would
        // not know whether it was handled.
        if agent.isStopping { response.headers[.connection] = "close" }
        return response
      }
    }
    return router.buildResponder()
  }

  /// Serves a route whose handler makes the response itself.
  func serve<Body>(
    _ route: Route<Body, some Any>,
    _ handler: @escaping @Sendable (Call<Body>) async throws -> Response
  ) -> ServedRoute {
    ServedRoute(method: .init(route.method.rawValue), path: route.path, ports: route.ports) {
      [access = route.access, path = route.path] request, context in
      let client = await client(request, context)
      let call = Call<Body>(
        request: request, context: context, client: client, access: access, routes: self)
      try call.check()
      // A worker reports its upgrade by a command.
      if access == .member, path != API.commands.path { try call.requireCurrentRelease() }
      return try await handler(call)
    }
  }

  /// Serves a route whose handler returns the answer.
  func answer<Body, Answer>(
    _ route: Route<Body, Answer>, _ handler: @escaping @Sendable (Call<Body>) async throws -> Answer
  ) -> ServedRoute {
    serve(route) { call in
      let answer = try await handler(call)
      return try (answer as? String).map { AgentResponse.text($0) } ?? AgentResponse.json(answer)
    }
  }

  /// Serves a route without an answer.
  func perform<Body>(
    _ route: Route<Body, Nothing>, _ handler: @escaping @Sendable (Call<Body>) async throws -> Void
  ) -> ServedRoute {
    serve(route) { call in
      try await handler(call)
      return AgentResponse.text("")
    }
  }

  /// Serves lines of progress while `work` runs, and its result as the last line. The work goes on
  /// if the client goes away.
  /// - Parameter work: gets the body, the actor, and where to report.
  func progress<Body>(
    _ route: Route<Body, ProgressLine>, bodyLimit: Int? = nil,
    requiring check: @escaping @Sendable () throws -> Void = {},
    _ work: @escaping @Sendable (Body, String, @escaping ProgressHandler) async throws -> Void
  ) -> ServedRoute {
    serve(route) { call in
      let body = try await call.body(upTo: bodyLimit ?? call.context.maxUploadSize)
      let actor = try call.actor
      try check()
      let content = ResponseBody { writer in
        let (lines, feed) = AsyncStream<ProgressLine>.makeStream(
          bufferingPolicy: .bufferingNewest(256))
        agent.tasks.start {
          do {
            try await work(body, actor) { feed.yield($0) }
            feed.yield(ProgressLine(done: true))
          } catch {
            feed.yield(ProgressLine(failed: APIError(describing: error)))
          }
          feed.finish()
        }
        for await line in lines {
          try await writer.write(ByteBuffer(bytes: try JSON.encode(line) + [UInt8(ascii: "\n")]))
        }
        try await writer.finish(nil)
      }
      return Response(status: .ok, headers: [.contentType: "application/x-ndjson"], body: content)
    }
  }

  private func client(_ request: Request, _ context: AgentRequestContext) async -> ClientIdentity {
    guard isLocal else { return await context.clientKey().map(ClientIdentity.key) ?? .anonymous }
    return .local(user: request.headers[.musterUser].map(Self.sanitized) ?? "unknown")
  }

  /// Returns at most 32 printable characters, for the actor of an event.
  private static func sanitized(_ text: String) -> String {
    String(
      text.unicodeScalars.filter { $0.value > 32 && $0.value < 127 && $0 != "@" }.prefix(32)
        .map(Character.init))
  }
}

extension HTTPField.Name {
  // Constants that are valid names.
  fileprivate static let musterUser = HTTPField.Name("muster-user")!
  fileprivate static let musterWarn = HTTPField.Name("muster-warn")!
  fileprivate static let musterWarning = HTTPField.Name("muster-warning")!
}
