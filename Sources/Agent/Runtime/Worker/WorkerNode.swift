// A running worker: it follows the control plane's endpoints, writes provider.yaml and forwards
// connections to the API servers.
//
// It starts from the last list that it accepted, stored with the keys of the control plane. Nodes
// of earlier lists stay seeds, so that any one that is left leads back to the cluster. It asks the
// control plane directly, never through its own proxy; if the proxy finds the machine that it waits
// for unhealthy, it asks another one. It never accepts an empty list, or one of another cluster or
// an older incarnation. It accepts a lower index only if a leader confirmed that there is no newer
// list. With a newer incarnation, it gives up all servers that are not in it.

package import Basics
import Kubernetes
import Logging
import Membership
package import NodeKit
package import Platform
import Synchronization
package import Transport

package final class WorkerNode: HookEndpointsSource {
  package let context: NodeContext
  let client: ClusterClient
  package let proxy: TCPProxy
  private let notify: NoticeHandler
  private let memory: Mutex<WorkerRuntimeState>
  /// Grows with each list that the worker accepts.
  package let listChanges = VersionSignal()
  private let tasks = OwnedTasks()
  private let clock = SystemClock()
  /// The flags in args/apiserver-proxy.
  private let arguments: Shared<ProxyArguments>
  /// Ends the long poll in progress.
  private let pollEnds = VersionSignal()

  /// Whether provider.yaml belongs to the operator, who then chooses the API servers.
  package var isPinned: Bool { arguments.value.isPinned }

  private init(
    context: NodeContext, client: ClusterClient, proxy: TCPProxy, notify: @escaping NoticeHandler,
    state: WorkerState, arguments: ProxyArguments
  ) {
    self.context = context
    self.client = client
    self.proxy = proxy
    self.notify = notify
    memory = Mutex(WorkerRuntimeState(state, at: clock.now))
    self.arguments = Shared(arguments)
  }

  /// Starts the proxy and follows the control plane.
  package static func start(
    _ context: NodeContext, client: ClusterClient, notify: @escaping NoticeHandler
  ) async throws -> WorkerNode {
    let directory = context.directory
    let (state, recoveryProblem) = WorkerState.recover(directory, context.file)
    if let recoveryProblem {
      context.logger.warning(
        """
        \(recoveryProblem). It is rebuilt from the other files here, which name \
        \(counted(state.seeds.count, "server"))
        """)
    }
    let noticeHandler = Shared<(@Sendable (ProxyNotice) -> Void)?>(nil)
    let proxy = ProxyFactory.make(
      context.group, logger: context.logger, options: context.settings.proxyOptions,
      credentials: try ClientCredentials(context.identity),
      renewCredentials: { directory.readinessCredentials() },
      onNotice: { notice in noticeHandler.value?(notice) })
    var argumentsPoller = ProxyArgumentsPoller(directory, logger: context.logger)
    let worker = WorkerNode(
      context: context, client: client, proxy: proxy, notify: notify, state: state,
      arguments: try argumentsPoller.begin())
    noticeHandler.replace(by: { [weak worker] in worker?.noticed($0) })
    do {
      try await worker.listen()
      worker.begin(polling: argumentsPoller)
    } catch {
      await proxy.shutdown()
      throw error
    }
    return worker
  }

  private func listen() async throws {
    let port = Int(context.settings.apiserverPort)
    guard context.settings.hasProxy else { return }
    let hosts =
      context.settings.address.isLoopback
      ? [context.settings.address.description] : AgentSettings.loopback
    var bound = 0
    var problem: (any Error)?
    for host in hosts {
      do {
        _ = try await proxy.listen(on: HostPort(host, port))
        bound += 1
      } catch {
        problem = error
      }
    }
    // A machine without IPv6 has only the IPv4 address.
    if bound == 0, let problem { throw Failure.cannot("listen for the API servers", problem) }
  }

  private func begin(polling argumentsPoller: ProxyArgumentsPoller) {
    use(endpoints.candidates)
    var providerPoller = newProviderPoller()
    if isPinned {
      do {
        use(try providerPoller.begin())
      } catch {
        context.logger.warning("\(error); the servers known so far are used")
      }
    }
    tasks.start { [providerPoller] in await self.followFiles(argumentsPoller, providerPoller) }
    save()
    tasks.start { await self.follow() }
  }

  package func stop() async {
    await tasks.stop()
    await proxy.shutdown()
  }

  var unreadiness: String? { memory.withLock { $0.unreadiness(at: clock.now) } }

  /// The time since a control-plane node last answered.
  package var timeWithoutContact: Duration {
    memory.withLock { $0.timeWithoutContact(at: clock.now) }
  }

  /// The control plane as this worker knows it now.
  var state: WorkerState { memory.withLock { $0.state } }

  /// The last accepted list of the control plane.
  package var endpoints: EndpointsAnswer { state.list }

  /// The names of all current and former control-plane nodes that this worker knows.
  package var knownServers: [String] { state.seeds.map(\.name) }

  /// Returns whether a key is or was that of a control-plane node.
  package func knows(_ key: Digest) -> Bool { state.knows(key.description) }

  // MARK: Following

  private func follow() async {
    var failures = 0
    // The first poll does not wait, but a random delay keeps workers from polling at the same
    // moment.
    var wait = Duration.zero
    try? await Task.sleep(for: .milliseconds(Random.number() % 500))
    while !Task.isCancelled {
      let start = MonotonicClock.now()
      do {
        if let list = memory.withLock({ $0.takeNoticedList() }) { _ = accept(list) }
        let answer = try await longPoll(wait)
        memory.withLock { $0.noteAnswer(at: clock.now) }
        let isNewer = accept(answer)
        failures = 0
        if endpoints.servers.contains(where: isItself) {
          notify(.promoted)
          // If the promotion fails, the next poll reports it again.
          try? await Task.sleep(for: .seconds(1))
          wait = .zero
          continue
        }
        // A server that answers without waiting must not be polled in a busy loop.
        if !isNewer, wait > .zero, MonotonicClock.now() - start < .milliseconds(500) {
          try? await Task.sleep(for: .seconds(1))
        }
        wait = pollTime
      } catch let error as APIError where error.code == .departed {
        if await departed() { return }
        try? await Task.sleep(for: .seconds(1))
      } catch {
        if Task.isCancelled { return }
        // The polled machine became unhealthy: another one is asked.
        if error is CancellationError {
          wait = .zero
          try? await Task.sleep(for: .milliseconds(50))
          continue
        }
        memory.withLock { $0.noteFailedPoll() }
        failures += 1
        wait = .zero
        if failures == 1 { context.logger.warning("endpoints cannot be refreshed: \(error)") }
        let pause = min(5000, 100 << min(failures, 6))
        try? await Task.sleep(
          for: .milliseconds(UInt64(pause / 2) + Random.number() % UInt64(pause)))
      }
    }
  }

  /// Takes the list of a server that has come looking for this worker. While a known server
  /// answers, no other counts: a former one may have kept the key of the CA.
  package func follow(_ notice: ServerNotice, from key: Digest) throws {
    let caCertificates = try KubernetesFiles(context.directory).caPEM()?.certificate ?? ""
    guard notice.isProven(for: key, by: caCertificates) else { throw APIError.forbidden }
    guard memory.withLock({ $0.keepNoticed(notice.list, at: clock.now) }) else { return }
    pollEnds.raise()
  }

  /// Only the start of a poll counts as contact, and after 30 s without one a worker is missed.
  private static let longestPoll = Duration.seconds(20)

  /// The duration of a long poll: the refresh interval at most. A random part keeps
  /// workers from falling into step.
  private var pollTime: Duration {
    let interval = arguments.value.refreshInterval
    let longest = interval == .zero ? Self.longestPoll : min(interval, Self.longestPoll)
    let jitter = Random.number() % UInt64(max(1, longest.wholeSeconds / 5))
    return max(.seconds(1), longest - .seconds(jitter))
  }

  /// Polls for a newer list. The poll is cancelled if the polled machine becomes unhealthy.
  private func longPoll(_ wait: Duration) async throws -> EndpointsAnswer {
    let route = API.endpoints.with(.after, endpoints.index).with(.wait, UInt64(wait.wholeSeconds))
    defer { memory.withLock { $0.polledHost = nil } }
    return try await pollEnds.interrupting {
      try await self.ask(route, as: EndpointsAnswer.self, timeout: wait + .seconds(5)) { host in
        self.memory.withLock { $0.polledHost = host }
      }
    }
  }

  /// Cancels the poll if the proxy finds the polled machine unhealthy: its control-plane node may
  /// be unhealthy, too. Also polls anew after a change of a server without an agent, whose health
  /// only the proxy knows.
  private func noticed(_ notice: ProxyNotice) {
    let (server, isDown): (HostPort, Bool)
    switch notice {
    case .down(let address, _):
      server = address
      isDown = true
    case .up(let address):
      server = address
      isDown = false
    default: return
    }
    let isUnwatched = endpoints.servers.contains { $0.unwatched == server.description }
    let isPolled = memory.withLock { $0.polledHost == server.host }
    if isUnwatched || isDown && isPolled { pollEnds.raise() }
  }

  /// Accepts a list and saves it.
  /// - Returns: whether it is newer than the known one.
  private func accept(_ answer: EndpointsAnswer) -> Bool {
    guard memory.withLock({ $0.accept(answer) }) else {
      // Restores the list in case somebody edited provider.yaml.
      save(listOnly: memory.withLock { !$0.isUnsaved })
      return false
    }
    listChanges.raise()
    if !isPinned {
      // The proxy is updated before the files: a full disk must not keep clients on removed
      // servers.
      use(endpoints.candidates)
      context.logger.info(
        "\(answer.addresses.count) API servers", metadata: ["index": "\(answer.index)"])
    }
    save()
    return true
  }

  /// The API servers of the last list. Those without a running agent count only if the proxy finds
  /// them healthy.
  private var usableServers: [Address] {
    let unhealthy = Set(proxy.backends.filter { $0.failureReason != nil }.map(\.address))
    return endpoints.servers.compactMap { server in
      if let address = server.apiserver { return Address(address) }
      return server.unwatched.flatMap { Address($0) }.flatMap {
        unhealthy.contains(HostPort($0)) ? nil : $0
      }
    }
  }

  /// Writes worker.json and provider.yaml. Every poll tries again until it succeeds.
  private func save(listOnly: Bool = false) {
    do {
      if !listOnly { try state.save(context.directory) }
      let servers = usableServers
      let written = memory.withLock { $0.written }
      let mayWrite = mayWriteProviderFile
      if mayWrite, !servers.isEmpty,
        try ProviderStore(context.directory).write(servers), listOnly, written == servers
      {
        context.logger.warning(
          """
          provider.yaml did not list what the control plane said and was put right; with \
          --refresh-interval 0 in args/apiserver-proxy it is yours
          """)
      }
      if mayWrite, hasLostAllServers { try ProviderStore(context.directory).removeServers() }
      memory.withLock {
        $0.written = servers
        $0.isUnsaved = false
      }
    } catch {
      let wasUnsaved = memory.withLock { exchange(&$0.isUnsaved, with: true) }
      if !wasUnsaved {
        context.logger.warning("\(error); the proxy uses the new servers anyway")
      }
    }
  }

  /// Whether the agent maintains provider.yaml. It reads the flags anew, since the operator may
  /// have saved both files a moment ago.
  private var mayWriteProviderFile: Bool {
    // `followFiles` logs why the flags cannot be read.
    !isPinned && (try? ProxyArguments.load(context.directory))?.isPinned != true
  }

  /// Whether a recovery left no API server, so that the old ones must not be used.
  private var hasLostAllServers: Bool { !isPinned && state.hasLostAllServers }

  private func use(_ addresses: [Address]) {
    guard !addresses.isEmpty || hasLostAllServers else { return }
    proxy.setBackends(addresses.map { HostPort($0) })
  }

  private func newProviderPoller() -> ProviderFilePoller {
    ProviderFilePoller(context.directory.provider, logger: context.logger)
  }

  /// Follows the flags, and provider.yaml while it is the operator's.
  private func followFiles(_ flags: ProxyArgumentsPoller, _ list: ProviderFilePoller) async {
    var argumentsPoller = flags
    var providerPoller = list
    while await clock.sleep(ProviderFilePoller.pause) {
      if let new = argumentsPoller.look(), new != arguments.value {
        arguments.replace(by: new)
        providerPoller = newProviderPoller()
        if !new.isPinned { use(endpoints.candidates) }
        // The next poll has the new interval, and writes provider.yaml if it may.
        pollEnds.raise()
      }
      if isPinned, let addresses = providerPoller.look() { use(addresses) }
    }
  }

  /// Asks when and by whom this node was removed, after a verified member said that it departed.
  /// - Returns: whether a node answered that.
  private func departed() async -> Bool {
    guard let departure = try? await ask(API.membershipState).departure else { return false }
    notify(.departed(departure))
    return true
  }
}
