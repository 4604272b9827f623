// Accepts the loss of events where no leader can be elected otherwise.

import AgentAPI
import Hummingbird
import Membership
import Platform
import Projections
import Replication

extension LocalClient {
  /// Returns why the running nodes cannot elect a leader and what to do; nil if nothing prevents
  /// it.
  /// - Throws: the errors of `call`.
  package func stalledElection() async throws -> (reason: String, remedy: String)? {
    struct Answer: Decodable {
      var standstill: String?
      var next: String?
    }
    let answer: Answer = try await call(
      "GET", "/v1/status?format=json", timeout: .seconds(10))
    return answer.standstill.map { ($0, answer.next ?? "") }
  }

  /// Lets the running nodes continue with the newest log among them.
  /// - Returns: a sentence that names the new leader.
  /// - Throws: `APIError` if no loss needs to be accepted, or if the nodes elect no leader.
  package func acceptLoss() async throws -> String {
    String(decoding: try await raw("POST", "/v1/node/accept-loss"), as: UTF8.self)
  }
}

extension Routes {
  func acceptLoss(_ router: AgentRouter) {
    route(router, .post, "/v1/node/accept-loss") { _, _ in
      let node = try daemon.controlPlane("go on without what is missing")
      let (stalledElection, state) = await node.driver.withReplica {
        ($0.stalledElection, $0.cluster)
      }
      guard let stalledElection, !stalledElection.hasDuplicateAgent else {
        throw Failure(
          "nothing was given up: the nodes can elect a leader without that. See: muster status")
      }
      node.driver.post(.acceptLoss)
      let hasLeader = await node.appliedState.waitForLeadership(timeout: .seconds(20)) { $0 != nil }
      guard hasLeader, let leader = node.appliedState.leader else {
        throw Failure(
          "there is no leader yet: \(state.voters.count / 2 + 1) of"
            + " \(counted(state.voters.count, "voter")) must be running. If fewer are left:"
            + " muster recover", .timedOut)
      }
      return AgentResponse.text(
        "\(state.name(of: leader)) leads; events that its log lacks are lost\n")
    }
  }
}
