// One thread of the proxy: it waits for its sockets and moves bytes between them.
//
// Every socket is registered once, for both directions and edge-triggered, so a connection costs
// two registrations. Each change is reported only once, so it is recorded in the session's flows
// before anything else is done. A session stays on one loop for life.

import Basics
import CLinux
import NIOCore
import Synchronization

/// The event loop of one thread; it never leaves that thread.
final class ProxyReactor {
  /// The end of a wait: for a connection, or for a server's first byte.
  private struct Timeout {
    let at: Instant
    let slot: Int
    let serial: UInt32
  }

  let shared: ProxyShared
  let poller: Poller
  private let loop: ProxyLoop
  let options: ProxyOptions
  /// One buffer serves all sessions, because what is read is written at once.
  let scratch = ScratchBuffer(size: 128 << 10)
  private(set) var now: Instant
  private var events = [epoll_event](repeating: epoll_event(), count: 256)
  private var sessions: [ProxySession?] = []
  private var free: [Int] = []
  private var nextSerial: UInt32 = 1
  private var listeners: [Socket] = []
  /// No client is accepted before this time.
  private var pausedUntil: Instant?
  private var connecting = CircularBuffer<Timeout>()
  private var awaitingFirstByte = CircularBuffer<Timeout>()
  /// Sessions that used up their fair turn and have more to move.
  private var unfinished: [ProxySession] = []
  /// Empty pipes for large transfers.
  var pipes: [Pipe] = []

  init(_ shared: ProxyShared, _ poller: Poller, _ loop: ProxyLoop) {
    self.shared = shared
    self.poller = poller
    self.loop = loop
    options = shared.options
    now = shared.now
  }

  // MARK: One turn

  /// Waits for events and handles them.
  /// - Returns: false once the loop has stopped.
  func runOnce(commands: () -> [ProxyLoop.Command]) -> Bool {
    var hasCommands = false
    let count = poller.wait(waitMilliseconds, &events)
    now = shared.now
    for index in 0..<count {
      let ready = Poller.Ready(events[index])
      if ready.tag == Poller.wakeupTag { hasCommands = true } else { dispatch(ready) }
    }
    let again = exchange(&unfinished, [])
    for session in again where sessions[session.slot] === session {
      session.isQueued = false
      pump(session)
    }
    handleTimeouts()
    resumeAccepting()
    guard hasCommands else { return true }
    poller.clearWakeup()
    var mustStop = false
    for command in commands() {
      switch command {
      case .listen(let listener): listen(listener)
      case .serve(let client): if mustStop { client.close() } else { startSession(client) }
      case .closeConnections(let id, let moment): closeConnections(id, heardBefore: moment)
      case .closeQuietConnections: closeQuietConnections()
      case .stop:
        stop()
        mustStop = true
      }
    }
    return !mustStop
  }

  /// Milliseconds until the next timeout; -1 if there is none.
  private var waitMilliseconds: Int32 {
    if !unfinished.isEmpty { return 0 }
    var next = pausedUntil ?? .distantFuture
    if let timeout = connecting.first { next = min(next, timeout.at) }
    if let timeout = awaitingFirstByte.first { next = min(next, timeout.at) }
    if next == .distantFuture { return -1 }
    let now = shared.now
    return next <= now ? 0 : Int32(clamping: (next.nanoseconds - now.nanoseconds) / 1_000_000 + 1)
  }

  private func dispatch(_ ready: Poller.Ready) {
    if ready.tag & Tag.listener != 0 {
      return accept(listeners[Int(ready.tag & 0xffff)])
    }
    let slot = Int(ready.tag >> 1 & 0x7fff_ffff)
    let serial = UInt32(ready.tag >> 32) & Tag.serialMask
    guard let session = sessions[slot] else { return }
    if ready.tag & 1 == 0 {
      guard session.clientSerial == serial else { return }
      clientChanged(session, ready)
    } else {
      guard session.serverSerial == serial else { return }
      serverChanged(session, ready)
    }
  }

  private enum Tag {
    static let listener: UInt64 = 1 << 62
    static let serialMask: UInt32 = 0x3fff_ffff
  }

  private func serial() -> UInt32 {
    nextSerial = (nextSerial + 1) & Tag.serialMask
    return nextSerial
  }

  // MARK: Clients

  private func listen(_ listener: Socket) {
    listeners.append(listener)
    if pausedUntil == nil { watch(listeners.count - 1) }
  }

  private func watch(_ index: Int) {
    _ = poller.watch(listener: listeners[index], tag: Tag.listener | UInt64(index))
  }

  private func accept(_ listener: Socket) {
    guard pausedUntil == nil else { return }
    for _ in 0..<32 {
      guard shared.reserve() else {
        shared.reportOncePerMinute(
          .connectionLimitReached(limit: options.maxConnections), as: "full")
        return pauseAccepting(for: .milliseconds(20))
      }
      switch listener.accept() {
      case .success(let client?) where client.handle >= options.descriptorCeiling:
        client.close()
        shared.unreserve()
        return pauseForResources("\(options.descriptorCeiling) files are open")
      case .success(let client?): assign(client)
      case .success(nil): return shared.unreserve()
      case .failure(let error):
        shared.unreserve()
        pauseForResources("accept: " + Socket.errorText(error.errnoCode))
        return
      }
    }
  }

  /// Reports that the process has no descriptors, or the system no memory, for one more client, and
  /// pauses accepting.
  func pauseForResources(_ text: String) {
    shared.reportOncePerMinute(.noDescriptors(text), as: "lack")
    pauseAccepting(for: .milliseconds(100))
  }

  private func pauseAccepting(for pause: Duration) {
    if pausedUntil == nil { for listener in listeners { poller.unwatch(listener) } }
    pausedUntil = now + pause
  }

  private func resumeAccepting() {
    guard let until = pausedUntil, now >= until else { return }
    pausedUntil = nil
    for index in listeners.indices { watch(index) }
  }

  /// Serves a client on this loop, or hands it to a loop with fewer clients.
  private func assign(_ client: Socket) {
    shared.meter.accepted.increment()
    let other = shared.loops.withLock { loops in
      loops.min { $0.load.load(ordering: .relaxed) < $1.load.load(ordering: .relaxed) }
    }
    let own = loop.load.load(ordering: .relaxed)
    if let other, other !== loop, other.load.load(ordering: .relaxed) + 1 < own {
      other.load.wrappingAdd(1, ordering: .relaxed)
      if other.send(.serve(client)) { return }
      other.load.wrappingSubtract(1, ordering: .relaxed)
    }
    loop.load.wrappingAdd(1, ordering: .relaxed)
    startSession(client)
  }

  private func startSession(_ client: Socket) {
    let slot = free.popLast() ?? sessions.count
    if slot == sessions.count { sessions.append(nil) }
    let session = ProxySession(slot: slot, client: client, serial: serial())
    sessions[slot] = session
    guard poller.watch(client, tag: tag(session, session.clientSerial, server: false)) else {
      return close(session, reset: true)
    }
    connectToServer(session)
  }

  private func tag(_ session: ProxySession, _ serial: UInt32, server: Bool) -> UInt64 {
    UInt64(serial) << 32 | UInt64(session.slot) << 1 | (server ? 1 : 0)
  }

  /// Watches a server that was just dialled.
  func watch(_ server: Socket, of session: ProxySession) -> Bool {
    session.server = server
    session.serverSerial = serial()
    return poller.watch(server, tag: tag(session, session.serverSerial, server: true))
  }

  /// Ends a session.
  func close(_ session: ProxySession, reset: Bool) {
    guard sessions[session.slot] === session else { return }
    sessions[session.slot] = nil
    free.append(session.slot)
    if reset { session.client.reset() } else { session.client.close() }
    disconnectServer(session, reset: reset)
    discardPending(&session.up)
    discardPending(&session.down)
    loop.load.wrappingSubtract(1, ordering: .relaxed)
    shared.unreserve()
  }

  func disconnectServer(_ session: ProxySession, reset: Bool) {
    if let server = session.server {
      if reset { server.reset() } else { server.close() }
      session.server = nil
      session.serverSerial = 0
    }
    if let id = session.backend {
      session.backend = nil
      shared.table.withLock { $0.release(id) }
    }
  }

  // MARK: Timeouts

  /// Fails the server `connectTimeout` from now, unless it has accepted by then.
  func startConnectTimeout(_ session: ProxySession) {
    connecting.append(makeTimeout(options.connectTimeout, session))
  }

  /// Gives up the server `firstByteTimeout` from now, unless it has sent something by then.
  func startFirstByteTimeout(_ session: ProxySession) {
    awaitingFirstByte.append(makeTimeout(options.firstByteTimeout, session))
  }

  private func makeTimeout(_ time: TimeAmount, _ session: ProxySession) -> Timeout {
    Timeout(at: now + Duration(time), slot: session.slot, serial: session.serverSerial)
  }

  private func handleTimeouts() {
    while let timeout = connecting.first, timeout.at <= now {
      connecting.removeFirst()
      if let session = session(timeout), session.phase == .connecting {
        failed(session, "did not accept a connection in time")
        connectToServer(session)
      }
    }
    while let timeout = awaitingFirstByte.first, timeout.at <= now {
      awaitingFirstByte.removeFirst()
      if let session = session(timeout), session.phase == .awaitingFirstByte {
        firstByteTimedOut(session)
      }
    }
  }

  private func session(_ timeout: Timeout) -> ProxySession? {
    guard let session = sessions[timeout.slot], session.serverSerial == timeout.serial else {
      return nil
    }
    return session
  }

  func queue(_ session: ProxySession) {
    guard !session.isQueued else { return }
    session.isQueued = true
    unfinished.append(session)
  }

  // MARK: Commands

  private func closeConnections(_ id: BackendTable.ID, heardBefore moment: Instant) {
    var count = 0
    var name: HostPort?
    for session in sessions.compactMap({ $0 })
    where session.backend == id && session.phase != .connecting && session.lastReceivedAt < moment {
      name = name ?? shared.table.withLock { $0[id]?.name }
      close(session, reset: true)
      count += 1
    }
    if let name { shared.report(.connectionsClosed(name, connections: count)) }
  }

  /// The bytes are encrypted, so an answer is taken for complete once the server spoke last.
  private func closeQuietConnections() {
    for session in sessions.compactMap({ $0 })
    where session.phase == .open && now > session.connectedAt + .milliseconds(300) {
      let pause = Duration.milliseconds(session.lastReceivedAt >= session.lastSentAt ? 30 : 500)
      guard now > max(session.lastReceivedAt, session.lastSentAt) + pause else { continue }
      close(session, reset: false)
    }
  }

  private func stop() {
    for session in sessions.compactMap({ $0 }) { close(session, reset: false) }
    for listener in listeners { poller.unwatch(listener) }
    listeners = []
    for pipe in exchange(&pipes, []) { pipe.close() }
  }
}
