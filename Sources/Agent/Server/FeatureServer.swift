import FeatureKit
import HTTPTypes
import Hummingbird
import NIOCore
import NodeKit

/// Serves the routes of the features over HTTP.
struct FeatureServer: RouteServer {
  private static let bytesType = "application/octet-stream"
  /// The plan of an undo names all of its objects.
  private static let commandLimit = 1 << 20

  let routes: Routes

  func answer<Body, Answer>(
    _ route: Route<Body, Answer>,
    _ handler: @escaping @Sendable (any RouteCall<Body>) async throws -> Answer
  ) -> ServedRoute {
    routes.serve(route) { call in
      switch try await handler(call) {
      case let text as String: AgentResponse.text(text)
      case is Nothing: AgentResponse.text("")
      // Any empty array would pass as bytes.
      case let bytes as [UInt8] where Answer.self == [UInt8].self:
        AgentResponse.bytes(bytes, type: Self.bytesType)
      case let value:
        // An answer can be large, like a node's NetworkPolicies.
        try await withTaskExecutorPreference(globalConcurrentExecutor) {
          try AgentResponse.json(value)
        }
      }
    }
  }

  func stream(
    _ route: Route<Nothing, [UInt8]>,
    _ handler: @escaping @Sendable (any RouteCall<Nothing>) async throws -> StreamedAnswer
  ) -> ServedRoute {
    routes.serve(route) { call in
      let answer = try await handler(call)
      let body = ResponseBody { writer in
        try await answer { try await writer.write(ByteBuffer(bytes: $0)) }
        try await writer.finish(nil)
      }
      return Response(status: .ok, body: body)
    }
  }

  func progress<Body>(
    _ route: Route<Body, ProgressLine>,
    _ work: @escaping @Sendable (Body, String, @escaping ProgressHandler) async throws -> Void
  ) -> ServedRoute {
    routes.progress(route, bodyLimit: Self.commandLimit, work)
  }
}

extension Call: RouteCall {
  func pathVariable(_ name: String) -> String? { context.parameters.get(name) }
}
