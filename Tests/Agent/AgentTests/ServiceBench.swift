// What a test of a service needs: a clock that the test moves, a log, and other nodes.

import Basics
import NodeKit
import Testing

@testable import AgentAPI
@testable import Membership
@testable import NodeRuntime
@testable import Platform

/// A clock that stands still until a test moves it.
final class TestClock: ServiceClock {
  private typealias Sleeper = (id: UInt64, due: Instant, wakeup: CheckedContinuation<Void, Never>)
  private let state = Shared<(now: Instant, sleepers: [Sleeper])>((.zero, []))
  private let signals: [VersionSignal]
  fileprivate let hasEnded = Shared(false)

  /// - Parameter signals: those that the service waits for without a time limit.
  init(idleAt signals: VersionSignal...) { self.signals = signals }

  var now: Instant { state.value.now }
  var wall: Timestamp { Timestamp(seconds: 1_800_000_000) + (now - .zero) }
  /// Whether the service has a timer, and does not only wait for a change.
  var hasTimer: Bool { !state.value.sleepers.isEmpty }

  func sleep(_ duration: Duration) async -> Bool {
    let id = Random.number()
    await withTaskCancellationHandler {
      await withCheckedContinuation { wakeup in
        state.withLock { $0.sleepers.append((id, $0.now + duration, wakeup)) }
        if Task.isCancelled { wake(id) }
      }
    } onCancel: {
      wake(id)
    }
    return !Task.isCancelled
  }

  private func wake(_ id: UInt64) {
    state.withLock { state in
      state.sleepers.firstIndex { $0.id == id }.map { state.sleepers.remove(at: $0) }
    }?.wakeup.resume()
  }

  /// Lets time pass, one timer after another, and returns once the service waits again.
  func pass(_ duration: Duration) async {
    let end = now + duration
    while true {
      while !hasTimer, !hasEnded.value, !signals.contains(where: \.hasWaiters) {
        await Task.yield()
      }
      guard let next = state.value.sleepers.min(by: { $0.due < $1.due }), next.due <= end else {
        break
      }
      state.withLock { $0.now = next.due }
      wake(next.id)
    }
    state.withLock { $0.now = end }
  }
}

/// Runs a service while `body` does, and then requires that it ends.
func running(_ service: any NodeService, on clock: TestClock, _ body: () async throws -> Void)
  async rethrows
{
  try await withThrowingTaskGroup(of: Void.self) { tasks in
    tasks.addTask {
      await service.run()
      clock.hasEnded.replace(by: true)
    }
    defer { tasks.cancelAll() }
    try await body()
  }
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
