import Basics
import FoundationEssentials
import Hummingbird
import Membership
import NIOCore
import NodeKit
import Platform

/// A request whose access has been checked, as its handler gets it.
struct Call<Body: Decodable>: Sendable {
  let request: Request
  let context: AgentRequestContext
  let client: ClientIdentity
  let access: Access
  let routes: Routes

  var query: Query { Query(request) }

  var bytes: [UInt8] {
    get async throws { try await bytes(upTo: context.maxUploadSize) }
  }

  /// Returns the bytes of a body that may be larger than usual.
  func bytes(upTo limit: Int) async throws -> [UInt8] {
    do {
      return Array(buffer: try await request.body.collect(upTo: limit))
    } catch is NIOTooManyBytesError {
      // That error has the room that was left, and not the limit.
      throw HTTPError(.contentTooLarge, message: "the request is larger than \(limit) bytes")
    }
  }

  var body: Body {
    get async throws { try await body(upTo: context.maxUploadSize) }
  }

  /// Returns a body that may be larger than usual.
  func body(upTo limit: Int) async throws -> Body {
    let data = Data(try await bytes(upTo: limit))
    do { return try JSONDecoder().decode(Body.self, from: data) } catch {
      throw Failure("the body is not a \(Body.self): \(error)", .usage)
    }
  }

  /// The key that the connection's handshake proved.
  var key: Digest {
    get throws { if case .key(let key) = client { key } else { throw APIError.forbidden } }
  }

  var member: MemberDirectory.Entry {
    get throws { try routes.agent.member(try key) }
  }

  /// Who is recorded as the cause of an event.
  var actor: String {
    get throws {
      if case .local(let user) = client {
        "\(user)@\(routes.agent.settings.name)"
      } else {
        try member.name
      }
    }
  }

  /// Refuses a worker whose release precedes `OldestPeer`.
  func requireCurrentRelease() throws {
    guard case .key = client, case let caller = try member, caller.role == .worker else { return }
    try routes.agent.controlPlane("answer for the cluster").appliedState
      .requireCurrentRelease(of: caller)
  }

  /// Checks the route's access, or another one. A handler that has waited checks again, since a
  /// membership may have ended meanwhile.
  func check(_ other: Access? = nil) throws {
    switch (other ?? access, client) {
    case (.anyone, _), (.anyKey, .key), (.newcomer, .key): return
    case (.newcomer, _):
      throw APIError(
        "cannot join: the request has no client certificate; join with the command muster join",
        code: .noKey, .refused)
    case (.anyKey, _), (.local, .key): throw APIError.forbidden
    case (_, .local): return
    case (.reader, _):
      if (try? member)?.role == .controlPlane || routes.hasSession(request) { return }
      throw APIError(
        "not allowed: this page opens with a link that works once. On the node, run: muster ui",
        code: .notAllowed, .refused)
    case (_, .anonymous): throw APIError.forbidden
    case (.member, .key): _ = try member
    case (.controlPlane, .key):
      guard try member.role == .controlPlane else { throw APIError.forbidden }
    case (.peer, .key(let key)): try routes.agent.requirePeer(key)
    }
  }
}
