// What a test of a service needs: a task that runs it, a log, and other nodes.

import Basics
import Fakes
import FeatureKit
import Testing

@testable import Agent
@testable import Membership
@testable import NodeKit
@testable import Platform

/// Runs a service while `body` does, and then requires that it ends.
/// - Parameter signal: one that the service waits for without a time limit.
func running(
  _ service: any NodeService, on clock: FakeClock, idleAt signal: VersionSignal? = nil,
  _ body: () async throws -> Void
) async {
  clock.isIdle.replace(by: { $0.hasTimer || $0.hasNoTasks || signal?.hasWaiters == true })
  let task = clock.start { await service.run() }
  do { try await body() } catch { Issue.record(error) }
  task.cancel()
  _ = await task.result
}

/// A log of cluster 7 that n1 has formed, to which a test appends.
final class TestLog: ClusterLog {
  let applied = VersionSignal()
  private let state = Shared(Cluster())

  init() { append(.clusterFormed(ClusterFormed(cluster: ClusterID(7), first: Self.record(1)))) }

  static func record(_ n: UInt64, _ role: NodeRole = .controlPlane) -> NodeRecord {
    let endpoints = Endpoints(
      cluster: Address("10.0.0.\(n):25000")!, datastore: Address("10.0.0.\(n):19001"))
    return NodeRecord(
      id: NodeID(n), name: "n\(n)", role: role, endpoints: endpoints,
      key: Digest(words: [n, 0, 0, 0]), failureDomain: "1", version: "0.7.0")
  }

  func append(_ event: Event) {
    let index = state.value.lastIndex + 1
    let envelope = Envelope(
      time: Timestamp(milliseconds: Int64(index)), command: CommandID(high: 1, low: index),
      fingerprint: 0, actor: "n1", event: event)
    #expect(
      state.withLock { $0.evolve(RecordedEvent(index: index, term: 1, envelope: envelope)) } == nil)
    applied.advance(to: index)
  }

  func admit(_ n: UInt64) {
    let secret = TokenIssued.Secret(hash: Digest(words: [0, n, 0, 0]), roles: [.controlPlane])
    append(.tokenIssued(TokenIssued(id: TokenID(n), secrets: [secret], uses: 1, expires: nil)))
    append(.nodeJoined(NodeJoined(node: Self.record(n), token: TokenID(n))))
  }

  var memberDirectory: MemberDirectory {
    MemberDirectory(cluster: ClusterID(7)).updated(with: state.value)
  }
  func cluster() async -> Cluster { state.value }
  func confirm(within limit: Duration) async -> Bool { true }
}

/// Other nodes, which answer as a test says. Nil is no answer.
final class TestNodes: NodeCaller {
  /// The requests so far, like `10.0.0.2:25000 /v1/self`.
  let requests = Shared<[String]>([])
  private let answer: @Sendable (NodeAddress) -> (any Encodable)?

  init(_ answer: @escaping @Sendable (NodeAddress) -> (any Encodable)?) { self.answer = answer }

  func send(_ route: Route<some Any, some Any>, to node: NodeAddress, timeout: Duration)
    async throws -> [UInt8]
  {
    requests.withLock { $0.append("\(node.address) \(route.target)") }
    guard let answer = answer(node) else { throw Failure("no answer", .unreachable) }
    return try JSON.encode(answer)
  }
}
