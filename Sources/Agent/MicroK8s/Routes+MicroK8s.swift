// The API of MicroK8s's client on the cluster port. The client joins as a worker and then requests
// two certificates. It has no client certificate: the secret of an invitation and the address of
// the connection authenticate it. Replies are the same as MicroK8s's, including the content type.

import Basics
import Hummingbird
import Membership
import NIOCore
import NIOHTTP1
import NodeKit
import Replay

extension Routes {
  var microK8s: [ServedRoute] {
    let admission = MicroK8sAdmission(agent)
    return [
      reply(API.microK8sHealth) { _, _ in .object([("status", .string("OK"))]) },
      reply(API.microK8sJoin) { body, source in
        let request = try MicroK8sJoinRequest(body: body)
        do { return try await admission.admit(request, from: source) } catch {
          noteRefusal("admit \(request.name), \(Self.clientAddress(source))", error)
          throw error
        }
      },
      reply(API.microK8sSign) { body, source in
        do {
          return try await admission.sign(MicroK8sSigningRequest(body: body), for: source)
        } catch {
          noteRefusal("sign a certificate for \(Self.clientAddress(source))", error)
          throw error
        }
      },
      reply(API.microK8sOldJoin) { _, _ in
        throw MicroK8sRefusal(
          501, "not possible to join this way: this is not a MicroK8s cluster with etcd")
      },
    ] + microK8sRefusals
  }

  /// Other methods and paths below /cluster are refused as MicroK8s does.
  private var microK8sRefusals: [ServedRoute] {
    let paths = [API.microK8sJoin, API.microK8sSign, API.microK8sOldJoin].map(\.path)
    return [HTTPMethod.GET, .PUT, .PATCH, .DELETE, .POST].flatMap { method in
      func route(_ path: String) -> API.Get<String> { .init(method, path, .anyone, on: .cluster) }
      return (method == .POST ? [] : paths).map {
        serve(route($0)) { _ in Response(status: .notFound) }
      }
        + [reply(route("/cluster/**")) { _, _ in throw MicroK8sRefusal.unknownPath }]
    }
  }

  /// Returns the address from which a request comes, for the log.
  private static func clientAddress(_ channel: any Channel) -> String {
    channel.remoteAddress?.ipAddress ?? "an unknown address"
  }

  /// Serves a route whose replies and errors have MicroK8s's format.
  private func reply(
    _ route: Route<some Any, String>,
    _ body: @escaping @Sendable ([UInt8], _ source: any Channel) async throws -> JSONValue
  ) -> ServedRoute {
    serve(route) { call in
      do {
        return AgentResponse.text(try await body(call.bytes, call.context.channel).line)
      } catch {
        let refusal = Self.refusal(error)
        return AgentResponse.text(refusal.document.line, status: .init(code: refusal.code))
      }
    }
  }

  private static func refusal(_ error: any Error) -> MicroK8sRefusal {
    switch error {
    case let refusal as MicroK8sRefusal: refusal
    case let error as HTTPError:
      MicroK8sRefusal(error.status.code, error.body ?? error.status.reasonPhrase)
    // This node cannot answer the request, but another one can.
    case let error as APIError: MicroK8sRefusal(501, error.error)
    default: MicroK8sRefusal(500, "\(error)")
    }
  }

}
