// POST /v1/commands: a request in Protobuf, as workers send theirs to the control plane. The
// response is an outcome in Protobuf.

import AgentAPI
import HTTPTypes
import Hummingbird
import Membership
import NIOCore
import NodeOptions
import Platform
import Replication
import Schema

extension Routes {
  func commands(_ router: AgentRouter) {
    route(router, .post, "/v1/commands") { request, context in
      let client = await clientIdentity(request, context)
      let body = try await request.body.collect(upTo: context.maxUploadSize)
      let outcome = await daemon.submitAfterDrain(
        try allowedRequest(body, from: client), on: try daemon.controlPlane("decide"),
        timeout: Query(request).timeout)
      return Response(
        status: .ok, headers: [.contentType: "application/x-protobuf"],
        body: .init(byteBuffer: ByteBuffer(bytes: Frame.answer(id: 0, outcome: outcome).encoded())))
    }
  }

  /// Decodes a request, checks that the client may send it, and makes the client its actor.
  private func allowedRequest(_ body: ByteBuffer, from client: ClientIdentity) throws
    -> Membership.Request
  {
    var request: Membership.Request
    do throws(MalformedData) {
      request = try Membership.Request(decoding: Array(buffer: body))
    } catch {
      throw Failure("the body is not a request: \(error)", .usage)
    }
    switch client {
    case .local(let user): request.actor = "\(user)@\(daemon.settings.name)"
    case .key(let key):
      let member = try daemon.member(key)
      // A worker may only send commands about itself.
      guard member.role == .controlPlane || request.command.affectsOnly(member.id) else {
        throw Self.forbidden
      }
      request.actor = member.name
      request.origin = member.id
    case .anonymous: throw Self.forbidden
    }
    guard request.command.isClientCommand else { throw Self.forbidden }
    return request
  }
}

extension Command {
  /// Returns whether the command affects only this node.
  func affectsOnly(_ node: NodeID) -> Bool {
    switch self {
    case .leave(let id): id == node
    case .refreshEndpoints(let refreshed): refreshed.node == node
    default: false
    }
  }
}
