// Requests of a worker to any control-plane node that answers.

import Basics
import FeatureKit
import Kubernetes
package import Membership
package import NodeKit
import Platform
package import Replication
import Transport

extension WorkerNode: WorkerAccess {

  func isItself(_ server: EndpointsAnswer.ListedServer) -> Bool {
    server.node == context.file.node
  }

  /// Submits a request to the control plane.
  package func submit(_ request: Request, timeout: Duration) async throws -> RequestOutcome {
    let route = API.commands(request.encoded()).with(.timeout, timeout)
    return try Self.outcome(in: await ask(route, timeout: timeout + .seconds(2)))
  }

  /// Submits this worker's leave, and also returns what became of its pods.
  package func depart(_ request: Request, timeout: Duration, ignoresBudgets: Bool) async throws -> (
    RequestOutcome, drain: String?
  ) {
    let route = API.depart(request.encoded()).with(.timeout, timeout).with(.force, ignoresBudgets)
    let answer = try await ask(route, timeout: timeout + .seconds(2))
    return (try Self.outcome(in: answer.outcome), answer.drain)
  }

  private static func outcome(in bytes: [UInt8]) throws -> RequestOutcome {
    guard case .answer(_, let outcome) = try Frame(decoding: bytes) else {
      throw Failure("the control plane's answer cannot be read")
    }
    return outcome
  }

  /// Returns the first answer of any control-plane node.
  package func ask<Answer>(_ route: Route<some Any, Answer>, timeout: Duration = .seconds(5))
    async throws -> Answer
  {
    try await ask(route, as: Answer.self, timeout: timeout)
  }

  /// Does the same for another form of the answer. Current nodes are asked before former ones. If
  /// none answers, the error has the reasons of all.
  /// - Parameter asking: called with the host of each node before it is asked.
  package func ask<Form: Decodable>(
    _ route: Route<some Any, some Any>, as type: Form.Type, timeout: Duration = .seconds(5),
    asking: @Sendable (String) -> Void = { _ in }
  ) async throws -> Form {
    let workerState = state
    let unhealthyHosts = Set(proxy.backends.filter { $0.failureReason != nil }.map(\.address.host))
    let current = Random.shuffled(workerState.list.servers.filter { !isItself($0) }).map {
      ($0, Address($0.cluster))
    }
    // A node whose API server is unhealthy may be unhealthy itself: it is asked after the others.
    let overridden = current.compactMap { server, address in
      address.flatMap { context.settings.addressOverride(for: $0, of: server.name) }.map {
        (server, Address?($0))
      }
    }
    let order =
      overridden + current.filter { !unhealthyHosts.contains($0.1?.host.description ?? "") }
      + current.filter { unhealthyHosts.contains($0.1?.host.description ?? "") }
      + Random.shuffled(workerState.earlier).map { ($0, Address($0.cluster)) }
    var problems: [String] = []
    for (server, address) in order {
      try Task.checkCancellation()
      guard let address, let key = Digest(server.key) else { continue }
      asking(address.host.description)
      do {
        let node = NodeAddress(server.name, at: address, key: key)
        return try route.decode(try await client.send(route, to: node, timeout: timeout), as: type)
      } catch let error as APIError
        where error.exitCode != .timedOut && error.code != .worker
        && !workerState.canIgnore(server, error)
      {
        throw error
      } catch {
        let problem = "\(server.name): \(error)"
        if !problems.contains(problem) { problems.append(problem) }
      }
    }
    try Task.checkCancellation()
    let reasons = problems.sorted().joined(separator: "; ")
    throw Failure(
      "no server could be asked: \(reasons). This worker goes "
        + "on with what it knows; muster doctor here says what is wrong on the way to them",
      .unreachable)
  }

  /// Returns whether a leader confirms the state of any server that this worker reaches.
  package func reachesLeader() async -> Bool {
    let route = API.status.with(.consistent).with(.timeout, .seconds(2))
    return await withTaskGroup(of: Bool.self) { group in
      for server in endpoints.servers.compactMap(NodeAddress.init) {
        group.addTask {
          // A server that fails or is late confirms nothing.
          (try? await self.client.send(route, to: server, timeout: .seconds(3))) != nil
        }
      }
      return await group.contains(true)
    }
  }
}
