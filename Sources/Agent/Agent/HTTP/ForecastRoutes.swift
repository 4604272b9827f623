// Tells whether a request would be accepted, so that `muster join --dry-run` gets the same answer
// from every control-plane node. Only the leader decides which nodes count as alive.

import AgentAPI
import Hummingbird
import Membership
import NIOCore
import NIOHTTP1
import Platform
import Replication
import Schema

/// The answer to `POST /v1/forecast`.
private struct Forecast: Codable, Sendable {
  /// Nil if the request would be accepted.
  var refusal: APIError?

  init(_ result: Result<Decision, Refusal>) {
    if case .failure(let refusal) = result { self.refusal = APIError(describing: refusal) }
  }
}

extension Routes {
  func forecast(_ router: AgentRouter) {
    route(router, .post, "/v1/forecast") { request, context in
      _ = try await requireControlPlane(request, context)
      let body = try await request.body.collect(upTo: context.maxUploadSize)
      let question = try Membership.Request(decoding: Array(buffer: body))
      let node = try daemon.controlPlane("decide")
      guard let result = await node.driver.withReplica({ $0.forecast(question) }) else {
        throw APIError("this node does not lead", code: "no-leader", .timedOut)
      }
      return try AgentResponse.json(Forecast(result))
    }
  }
}

extension Daemon {
  /// Returns why the leader would refuse a request now; nil if it would accept it. Changes nothing.
  /// If no leader answers, this node estimates what the leader observes.
  func expectedRefusal(
    of request: Membership.Request, on node: ControlPlane
  ) async -> APIError? {
    if let result = await node.driver.withReplica({ $0.forecast(request) }) {
      return Forecast(result).refusal
    }
    if let leader = node.appliedState.leader,
      let peer = node.appliedState.directory.controlPlane.first(where: { $0.id == leader }),
      let bytes = try? await client.call(
        .POST, "/v1/forecast", at: peer.cluster, key: peer.key, body: request.encoded(),
        timeout: .seconds(3)),
      let answer = try? JSON.decode(Forecast.self, bytes)
    {
      return answer.refusal
    }
    let estimate: Result<Decision, Refusal> = await node.driver.withReplica { replica in
      Result { () throws(Refusal) in
        try replica.cluster.decide(
          request, fingerprint: request.command.fingerprint,
          at: max(.now, replica.cluster.lastTime), observation: replica.estimatedObservation)
      }
    }
    return Forecast(estimate).refusal
  }
}
