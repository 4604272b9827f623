// Identifies the client of a request. Permissions depend only on this, never on the request's
// content.

import Basics
import Hummingbird
import Membership
import NIOCore
import NIOSSL
import NodeKit
import Platform
import Transport

/// The client of a request.
enum ClientIdentity: Sendable {
  /// A local user, over the admin socket. Only root and the agent's owner can open it.
  case local(user: String)
  /// The owner of a key, proven by the TLS handshake.
  case key(Digest)
  case anonymous
}

struct AgentRequestContext: RequestContext {
  var coreContext: CoreRequestContextStorage
  let channel: any Channel

  init(source: ApplicationRequestContextSource) {
    coreContext = .init(source: source)
    channel = source.channel
  }

  /// Larger bodies are refused without reading them.
  var maxUploadSize: Int { 64 << 10 }

  /// Returns the key of the client's certificate; nil without a certificate.
  func clientKey() async -> Digest? {
    @Sendable func key() -> Digest? { channel.pipeline.syncOperations.clientKey }
    // Usually the request is handled on the event loop of its connection.
    if channel.eventLoop.inEventLoop { return key() }
    // This fails only if the event loop has shut down. Without a key, the client is anonymous.
    return try? await channel.eventLoop.submit { key() }.get()
  }
}

/// Caches the key of a connection's client. Parsing the certificate costs more than the rest of a
/// small request. The key cannot change, since the TLS library does not renegotiate.
final class ClientKey: ChannelInboundHandler, RemovableChannelHandler {
  typealias InboundIn = Never

  private var known: Digest??

  /// Returns the key that the handshake proved; nil without a certificate. Call it on the
  /// connection's event loop.
  func digest(in pipeline: ChannelPipeline.SynchronousOperations) throws -> Digest? {
    if let known { return known }
    let digest = try pipeline.nioSSL_peerCertificate().flatMap {
      Digest(bytes: try TLSSettings.keyDigest(of: $0))
    }
    known = .some(digest)
    return digest
  }
}

extension ChannelPipeline.SynchronousOperations {
  /// The key of the client's certificate; nil without a certificate.
  var clientKey: Digest? { try? handler(type: ClientKey.self).digest(in: self) }
}

/// Creates responses. Errors are JSON with the exit code for the command line.
enum AgentResponse {
  static func bytes(_ bytes: some Sequence<UInt8>, type: String, status: HTTPResponse.Status = .ok)
    -> Response
  {
    let body = ResponseBody(byteBuffer: ByteBuffer(bytes: bytes))
    return Response(status: status, headers: [.contentType: type], body: body)
  }

  static func json(_ value: some Encodable) throws -> Response {
    bytes(try JSON.encode(value), type: "application/json")
  }

  static func text(_ text: String, status: HTTPResponse.Status = .ok) -> Response {
    bytes(text.utf8, type: "text/plain; charset=utf-8", status: status)
  }

  static func error(_ error: any Error) -> Response {
    let described: APIError =
      switch error {
      case let error as HTTPError:
        APIError(error.body ?? "\(error.status)", code: .http, .usage)
      default: APIError(describing: error)
      }
    let status: HTTPResponse.Status =
      switch described.exitCode {
      case .usage: .badRequest
      case .dangerous: .conflict
      case .unreachable, .timedOut: .serviceUnavailable
      case .refused: described.code == .nodeUnknown ? .notFound : .forbidden
      default: .internalServerError
      }
    let body = (try? JSON.encode(described)) ?? []
    // Only MicroK8s's routes answer 413.
    let given = (error as? HTTPError).flatMap { $0.status == .contentTooLarge ? nil : $0.status }
    return bytes(body, type: "application/json", status: given ?? status)
  }
}
