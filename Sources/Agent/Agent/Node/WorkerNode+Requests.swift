// Requests of a worker to any control-plane node that answers.

import AgentAPI
import Logging
import Membership
import NIOHTTP1
import NodeFiles
import NodeOptions
import Platform
import Proxy
import Synchronization
import Transport
import WorkerProxy

extension WorkerNode {
  /// Returns what a promoted worker needs to start as a control-plane node.
  /// - Throws: `Failure` or `APIError` if no node provides it.
  func membership() async throws -> JoinAnswer {
    try JSON.decode(
      JoinAnswer.self, try await askAny("/v1/membership", timeout: .seconds(5)))
  }

  func isItself(_ server: EndpointsAnswer.ListedServer) -> Bool {
    server.node == context.file.node
  }

  /// Returns a text from the control plane, for commands typed on this worker.
  func ask(_ path: String) async throws -> String {
    String(decoding: try await askAny(path, timeout: .seconds(5)), as: UTF8.self)
  }

  /// Submits an encoded request to the control plane and returns the encoded answer.
  func submit(_ request: [UInt8], timeout: Duration) async throws -> [UInt8] {
    try await askAny(
      "/v1/commands?timeout=\(timeout.components.seconds)", method: .POST, body: request,
      timeout: timeout + .seconds(2))
  }

  /// Returns the first answer of any control-plane node. Current nodes are asked before former
  /// ones. If none answers, the error has the reasons of all.
  /// - Parameter asking: called with the host of each node before it is asked.
  func askAny(
    _ path: String, method: ClusterClient.Method = .GET, body: [UInt8] = [], timeout: Duration,
    asking: @Sendable (String) -> Void = { _ in }
  ) async throws -> [UInt8] {
    let workerState = state.withLock { $0 }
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
        return try await client.call(
          method, path, at: address, key: key, body: body, timeout: timeout)
      } catch let error as APIError
        where error.exitCode != .timedOut && error.code != "worker"
        && !workerState.canIgnore(server, error)
      {
        throw error
      } catch {
        let problem = "\(server.name): \(error)"
        if !problems.contains(problem) { problems.append(problem) }
      }
    }
    try Task.checkCancellation()
    throw Failure(
      "no control-plane node could be asked: \(problems.joined(separator: "; ")). This worker goes "
        + "on with what it knows; muster doctor here says what is wrong on the way to them",
      .unreachable)
  }
}
