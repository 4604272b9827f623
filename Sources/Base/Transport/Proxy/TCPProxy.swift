import Basics
package import NIOCore
import NIOPosix
import Synchronization

/// A layer-4 proxy in front of a changing list of servers.
///
/// Each client gets a healthy server with few connections. If that server does not accept in time,
/// or closes or stays silent before its first byte, the proxy switches to another one, unnoticed,
/// while it can still resend the client's first message. Then it forwards bytes both ways, no
/// faster than the receiver reads.
///
/// A new list affects neither the listeners nor open connections. No byte is lost or reordered. A
/// client is refused only after every listed server has failed it.
package final class TCPProxy: Sendable {
  private struct State {
    var loops: [ProxyLoop] = []
    var running = 0
    var listening: [HostPort] = []
    var listeners: [Socket] = []
    var drains: [BackendTable.ID: Scheduled<Void>] = [:]
    var isShutDown = false
    var shutdownWaiters: [CheckedContinuation<Void, Never>] = []
  }

  private let shared: ProxyShared
  private let checks: HealthChecks
  private let state: Mutex<State>
  private let threads: NIOThreadPool

  /// Creates a proxy that does not listen yet.
  ///
  /// - Parameters:
  ///   - group: runs the health checks; clients have threads of their own.
  ///   - backends: the servers.
  ///   - options: timeouts and limits.
  ///   - seed: for random choices; different seeds keep many proxies from choosing alike.
  ///   - credentials: what the health checks present.
  ///   - renewCredentials: returns what they present after a server has rejected that.
  ///   - log: receives notices for the operator, on any thread.
  package init(
    group: any EventLoopGroup, backends: [HostPort] = [], options: ProxyOptions = ProxyOptions(),
    seed: UInt64 = 1, credentials: ClientCredentials? = nil,
    renewCredentials: (@Sendable () -> ClientCredentials?)? = nil,
    log: @escaping @Sendable (ProxyNotice) -> Void = { _ in }
  ) {
    shared = ProxyShared(options: options, seed: seed, clock: group.next(), log: log)
    state = Mutex(State())
    threads = NIOThreadPool(numberOfThreads: max(1, options.threads))
    let probe = HealthProbe(shared, group: group, credentials: credentials, renew: renewCredentials)
    checks = HealthChecks(shared, probe: probe, seed: seed)
    shared.onClientFailure.withLock { [checks] in $0 = { checks.checkSoon($0) } }
    checks.closeConnections.withLock { cut in
      cut = { [weak self] id, moment in self?.broadcast(.closeConnections(id, heardBefore: moment))
      }
    }
    setBackends(backends)
  }

  /// Listens on one more address.
  ///
  /// - Parameters:
  ///   - address: with port 0 the system chooses one.
  ///   - floats: whether the machine may lack the address.
  /// - Returns: the address with the actual port.
  /// - Throws: `TransportError`; for a port in use it names the process that listens there, if
  ///   found.
  @discardableResult
  package func listen(on address: HostPort, floats: Bool = false) async throws -> HostPort {
    var resolved = address.literal
    let listener: Socket
    do {
      let socketAddress =
        try resolved ?? SocketAddress.makeAddressResolvingHost(address.host, port: address.port)
      resolved = socketAddress
      try startLoops()
      listener = try Socket.listen(on: socketAddress, floats: floats)
    } catch {
      var problem = TransportError(error, subject: address.description)
      if problem.kind == .portInUse { problem.holder = resolved.flatMap(PortHolder.find) }
      throw problem
    }
    let own = listener.localAddress ?? address
    let isLate = state.withLock { state in
      state.listening.append(own)
      if !state.isShutDown { state.listeners.append(listener) }
      return state.isShutDown
    }
    if isLate { listener.close() } else { broadcast(.listen(listener)) }
    return own
  }

  private func startLoops() throws {
    try state.withLock { state in
      guard state.loops.isEmpty, !state.isShutDown else { return }
      threads.start()
      for _ in 0..<max(1, shared.options.threads) {
        let loop = try ProxyLoop(shared, on: threads) { [self] in loopEnded() }
        state.loops.append(loop)
        shared.loops.withLock { $0.append(loop) }
        state.running += 1
      }
    }
  }

  private func broadcast(_ command: ProxyLoop.Command) {
    for loop in state.withLock({ $0.loops }) { loop.send(command) }
  }

  /// Replaces the list of servers. Connections to removed servers may go on for `drainGrace`, but
  /// close at once if the server is dead.
  package func setBackends(_ backends: [HostPort]) {
    let own = state.withLock { $0.listening }
    let others = backends.filter { backend in
      let isOwn = own.contains {
        $0 == backend
          || $0.port == backend.port && ["0.0.0.0", "::"].contains($0.host)
            && ["127.0.0.1", "::1", "localhost"].contains(backend.host)
      }
      if isOwn { shared.report(.ownAddress(backend)) }
      return !isOwn
    }
    let (added, removed) = shared.table.withLock { $0.setList(others) }
    for id in added {
      state.withLock { $0.drains.removeValue(forKey: id) }?.cancel()
      resolve(id)
      checks.start(id)
    }
    for id in removed {
      // If the server is dead, a check closes its connections sooner.
      checks.checkSoon(id)
      let drain = shared.clock.scheduleTask(in: shared.options.drainGrace) { [self] in
        state.withLock { $0.drains[id] = nil }
        broadcast(.closeConnections(id, heardBefore: .distantFuture))
      }
      state.withLock { $0.drains[id] = drain }
    }
  }

  /// Resolves the server's name, unless it is an IP literal.
  private func resolve(_ id: BackendTable.ID) {
    guard let backend = shared.table.withLock({ $0[id] }), backend.address == nil else { return }
    NIOThreadPool.singleton.submit { [shared] _ in
      let name = backend.name
      if let address = try? SocketAddress.makeAddressResolvingHost(name.host, port: name.port) {
        shared.table.withLock { $0.resolve(id, to: address) }
      } else {
        shared.failed(id, why: "has a name that is not known", byCheck: false)
      }
    }
  }

  /// The counters so far.
  package var counters: ProxyCounters { shared.meter.counters }

  /// The servers, including removed ones with open connections.
  package var backends: [ProxyBackend] {
    shared.table.withLock { table in
      table.backends.map {
        ProxyBackend(
          address: $0.name, failureReason: $0.failure?.why, connections: $0.connections,
          isListed: $0.isListed, isReady: $0.lastPassed != nil && $0.outage == nil)
      }
    }
  }

  /// Returns the outages of servers, several times a second while they are new. Only the last
  /// caller's stream gets them.
  package func outages() -> AsyncStream<[ProxyOutage]> {
    let (stream, continuation) = AsyncStream<[ProxyOutage]>.makeStream(
      bufferingPolicy: .bufferingNewest(1))
    checks.follower.withLock { $0 = continuation }
    return stream
  }

  /// The number of clients on each thread.
  package var loads: [Int] {
    shared.loops.withLock { loops in loops.map { $0.load.load(ordering: .relaxed) } }
  }

  /// Prepares the move of the address to another machine: new clients have to try again, and each
  /// connection is closed between two requests. Returns when none is left, or after a second.
  package func dismissClients() async {
    for listener in state.withLock({ $0.listeners }) { listener.ignoreNewClients() }
    let end = shared.now + .seconds(1)
    repeat {
      broadcast(.closeQuietConnections)
      guard (try? await Task.sleep(for: .milliseconds(10))) != nil else { return }
    } while shared.now < end && loads.contains { $0 > 0 }
  }

  /// Stops listening, closes every connection, and returns once all are closed.
  package func shutdown() async {
    await checks.stop()
    // Breaks the reference cycle between `shared` and `checks`.
    shared.onClientFailure.withLock { $0 = nil }
    checks.closeConnections.withLock { $0 = nil }
    let drains = state.withLock { state in
      state.isShutDown = true
      return state.drains.values
    }
    for drain in drains { drain.cancel() }
    broadcast(.stop)
    await withCheckedContinuation { continuation in
      let isOver = state.withLock { state in
        if state.running > 0 { state.shutdownWaiters.append(continuation) }
        return state.running == 0
      }
      if isOver { continuation.resume() }
    }
    // No loop polls the listeners any more.
    for listener in state.withLock({ exchange(&$0.listeners, []) }) { listener.close() }
    // All connections and listeners are closed, so a failure leaves only idle threads.
    try? await threads.shutdownGracefully()
  }

  private func loopEnded() {
    let waiting = state.withLock { state in
      state.running -= 1
      defer { if state.running == 0 { state.shutdownWaiters = [] } }
      return state.running == 0 ? state.shutdownWaiters : []
    }
    for continuation in waiting { continuation.resume() }
  }
}
