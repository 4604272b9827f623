package import Basics
import Membership
package import NodeKit

/// Serves the routes of features. It checks a route's access before it calls the handler.
package protocol RouteServer {
  /// A route with its handler.
  associatedtype Served

  /// Serves a route whose handler returns the answer.
  func answer<Body, Answer>(
    _ route: Route<Body, Answer>,
    _ handler: @escaping @Sendable (any RouteCall<Body>) async throws -> Answer
  ) -> Served

  /// Serves a route whose handler returns what writes the answer.
  func stream(
    _ route: Route<Nothing, [UInt8]>,
    _ handler: @escaping @Sendable (any RouteCall<Nothing>) async throws -> StreamedAnswer
  ) -> Served

  /// Serves lines of progress. `work` gets the body and the actor, and outlasts its client.
  func progress<Body>(
    _ route: Route<Body, ProgressLine>,
    _ work: @escaping @Sendable (Body, String, @escaping ProgressHandler) async throws -> Void
  ) -> Served
}

/// Passes the parts of an answer to a function that sends them.
package typealias StreamedAnswer = @Sendable (([UInt8]) async throws -> Void) async throws -> Void

/// A request, as its handler gets it.
package protocol RouteCall<Body>: Sendable {
  /// What the route takes.
  associatedtype Body

  /// The decoded body.
  var body: Body { get async throws }
  /// Returns a body that may be larger than usual.
  func body(upTo limit: Int) async throws -> Body
  /// Returns a variable of the path.
  func pathVariable(_ name: String) -> String?
  /// The parameters after the path.
  var query: Query { get }
  /// The key that the connection's handshake proved.
  var key: Digest { get throws }
  /// The member with that key. A handler that has waited asks again, since it may have left.
  var member: MemberDirectory.Entry { get throws }
}
