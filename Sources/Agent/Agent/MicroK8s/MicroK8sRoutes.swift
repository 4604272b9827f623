// The API of MicroK8s's client on the cluster port. The client joins as a worker and then requests
// two certificates. It has no client certificate: the secret of an invitation and the address of
// the connection authenticate it. Replies are the same as MicroK8s's, including the content type.

import AgentAPI
import HTTPTypes
import History
import Hummingbird
import Membership
import MicroK8s
import NIOCore

extension Routes {
  func microK8s(_ router: AgentRouter) {
    guard !isLocal else { return }
    addRoute(router, .get, "/health") { _, _ in .object([("status", .text("OK"))]) }
    addRoute(router, .post, "/cluster/api/v2.0/join") { body, source in
      let request = try MicroK8sJoinRequest(body: body)
      do {
        return try await daemon.admit(request, from: source)
      } catch {
        daemon.noteRefusal("admit \(request.name), \(Self.clientAddress(source))", error)
        throw error
      }
    }
    addRoute(router, .post, "/cluster/api/v1.0/sign-cert") { body, source in
      do {
        return try await daemon.sign(MicroK8sSigningRequest(body: body), for: source)
      } catch {
        daemon.noteRefusal("sign a certificate for \(Self.clientAddress(source))", error)
        throw error
      }
    }
    addRoute(router, .post, "/cluster/api/v1.0/join") { _, _ in
      throw MicroK8sRefusal(
        501, "not possible to join this way: this is not a MicroK8s cluster with etcd")
    }
    for method in [HTTPRequest.Method.get, .put, .patch, .delete] {
      for path in ["v2.0/join", "v1.0/sign-cert", "v1.0/join"] {
        router.on("/cluster/api/\(path)", method: method) { _, _ in Response(status: .notFound) }
      }
    }
    for method in [HTTPRequest.Method.get, .put, .patch, .delete, .post] {
      addRoute(router, method, "/cluster/**") { _, _ in throw MicroK8sRefusal.unknownPath }
    }
  }

  /// Returns the address from which a request comes, for the log.
  private static func clientAddress(_ channel: any Channel) -> String {
    channel.remoteAddress?.ipAddress ?? "an unknown address"
  }

  /// Adds a route whose replies and errors have MicroK8s's format.
  private func addRoute(
    _ router: AgentRouter, _ method: HTTPRequest.Method, _ path: RouterPath,
    _ body: @escaping @Sendable ([UInt8], _ source: any Channel) async throws -> Document
  ) {
    router.on(path, method: method) { request, context in
      do {
        let bytes = Array(
          buffer: try await request.body.collect(upTo: context.maxUploadSize))
        return Self.answer(try await body(bytes, context.channel), status: .ok)
      } catch {
        let refusal = Self.refusal(error)
        return Self.answer(refusal.document, status: .init(code: refusal.code))
      }
    }
  }

  private static func refusal(_ error: any Error) -> MicroK8sRefusal {
    switch error {
    case let refusal as MicroK8sRefusal: refusal
    case let error as HTTPError:
      MicroK8sRefusal(error.status.code, error.body ?? error.status.reasonPhrase)
    case let error as NIOTooManyBytesError:
      MicroK8sRefusal(
        413, "the request is larger than \(error.maxBytes.map(String.init) ?? "that") bytes")
    // This node cannot answer the request, but another one can.
    case let error as APIError: MicroK8sRefusal(501, error.error)
    default: MicroK8sRefusal(500, "\(error)")
    }
  }

  private static func answer(_ document: Document, status: HTTPResponse.Status) -> Response {
    Response(
      status: status, headers: [.contentType: "text/plain; charset=utf-8"],
      body: .init(byteBuffer: ByteBuffer(string: document.line)))
  }
}
