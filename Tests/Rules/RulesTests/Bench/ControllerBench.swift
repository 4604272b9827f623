import FakeKubernetes
import Fakes
import Kubernetes
import Logging
import Platform
import Projections
import Rules

/// One controller in the agent's loop, with a fake API server that has the Nodes n1 to n3.
final class ControllerBench: Sendable {
  let api = FakeAPIServer()
  let clock = FakeClock(isWallStopped: true)
  let host: FakeHost
  let group: ControllerGroup
  let logLines: Shared<[String]>
  private let services = ServiceStack()
  private let subscriber = VersionSignal()

  /// Makes the situation of a case. Nothing runs before `start`.
  init(_ example: ControllerCase) throws {
    let lines = Shared<[String]>([])
    logLines = lines
    host = FakeHost(clock: clock)
    group = ControllerGroup(
      [example.controller], client: KubernetesClient(api), host: host, clock: clock,
      logger: Logger(label: "test") { _ in LineCollector(lines: lines) })
    for number in 1...3 {
      var node = Node(named: "n\(number)")
      node.status.addresses = [.init(type: "InternalIP", address: "10.0.0.\(number)")]
      node.status.conditions.setReady("True", reason: "KubeletReady", at: "")
      try api.put(node)
    }
    try example.prepare(self)
  }

  deinit {
    services.cancel()
    group.cache.subscribe(subscriber, to: [])
  }

  var loop: ControllerLoop { group.loops[0] }
  var alerts: [String] { group.alerts.map(\.text) }

  func start() {
    // In an agent, other controllers watch the Nodes.
    group.cache.subscribe(subscriber, to: [Node.all.erased])
    services.start([group])
  }

  /// Lets time pass until a fact holds.
  func wait(for what: String, _ holds: () throws -> Bool) async throws {
    try await clock.wait(for: what, holds)
  }

  /// Waits for a pass that begins after this call, and for the changes that it has started.
  func nextPass() async throws {
    let end = loop.passes.version + 2
    try await wait(for: "a pass") {
      host.signals[0].raise()
      return loop.passes.version >= end && !loop.state.isBusy
    }
  }

  /// Waits until the controller has seen all objects as they are now, and has nothing left to do.
  func settle() async throws {
    for _ in 0..<100 {
      let writes = api.writes
      let queries = loop.state.queries
      for query in queries { try await catchUp(query.type, query) }
      try await nextPass()
      let state = loop.state
      let isIdle = state.isComplete && state.wanted.isEmpty
      if isIdle, state.queries == queries, api.writes == writes { return }
    }
    throw Failure("the controller still wants to \(loop.state.wanted.map(\.action))")
  }

  private func catchUp<Object: APIObject>(_: Object.Type, _ query: AnyObjectQuery) async throws {
    let typed = ObjectQuery<Object>(query)
    try await wait(for: "the cache") {
      guard loop.state.queries.contains(query) else { return true }
      return group.cache.current[typed].map { Array($0) } == (try api.objects(typed))
    }
  }
}

private struct LineCollector: LogHandler {
  let lines: Shared<[String]>
  var metadata: Logger.Metadata = [:]
  var logLevel = Logger.Level.info

  subscript(metadataKey key: String) -> Logger.Metadata.Value? {
    get { metadata[key] }
    set { metadata[key] = newValue }
  }

  func log(event: LogEvent) { lines.withLock { $0.append("\(event.message)") } }
}
