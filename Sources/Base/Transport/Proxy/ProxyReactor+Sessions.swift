// The stages of a session: connect to a server, wait for its first byte, forward bytes both ways.
//
// A server that fails before its first byte is replaced, unnoticed, as long as the client has sent
// nothing but a ClientHello. No byte is lost or reordered. An end of stream is forwarded in its own
// direction only, after the last byte; a reset is forwarded as a reset.

import Basics
import Glibc
import NIOCore
import Synchronization

extension ProxyReactor {
  // MARK: Finding a server

  /// Tries servers until one accepts or a connection attempt is under way.
  func connectToServer(_ session: ProxySession) {
    while true {
      guard let next = takeServer(for: session) else {
        if session.tried.isEmpty {
          shared.meter.withoutBackend.increment()
        } else {
          shared.meter.allServersFailed.increment()
        }
        return close(session, reset: false)
      }
      session.backend = next.id
      session.tried.append(next.id)
      switch Socket.connect(to: next.address) {
      case .connected(let server):
        guard watch(server, of: session) else { return close(session, reset: true) }
        established(session, server)
        return pump(session)
      case .inProgress(let server):
        guard watch(server, of: session) else { return close(session, reset: true) }
        session.phase = .connecting
        return startConnectTimeout(session)
      case .failed(let code) where Socket.isLocalError(code):
        pauseForResources("connect: " + Socket.errorText(code))
        return close(session, reset: true)
      case .failed(let code):
        failed(session, Self.failureReason(code))
      }
    }
  }

  private func takeServer(for session: ProxySession) -> (
    id: BackendTable.ID, address: SocketAddress
  )? {
    if let untried = shared.table.withLock({ $0.take(except: session.tried) }) { return untried }
    guard let slow = session.slowServer.take() else { return nil }
    return shared.table.withLock { $0.take(except: session.tried.filter { $0 != slow }) }
  }

  /// Records that the session's server failed, and disconnects from it.
  func failed(_ session: ProxySession, _ why: String) {
    shared.meter.failures.increment()
    if let id = session.backend { shared.failed(id, why: why, byCheck: false) }
    disconnectServer(session, reset: true)
  }

  private static func failureReason(_ code: Int32) -> String {
    code == ECONNREFUSED ? "refused a connection" : "cannot be reached: " + Socket.errorText(code)
  }

  private func established(_ session: ProxySession, _ server: Socket) {
    server.setOptions()
    session.phase = .awaitingFirstByte
    session.connectedAt = now
    session.lastReceivedAt = now
    if !session.wasConnected {
      session.wasConnected = true
      shared.meter.connected.increment()
    }
    session.down = Flow()
    discardPending(&session.up)
    session.up.writable = true
    session.up.targetEnded = false
    if let hello = session.hello, !hello.isEmpty {
      session.up.pending = hello.bytes
      session.up.offset = 0
      if hello.isComplete { startFirstByteTimeout(session) }
    }
  }

  // MARK: Changes

  func clientChanged(_ session: ProxySession, _ ready: Poller.Ready) {
    if ready.readable || ready.ended || ready.broken { session.up.readable = true }
    if ready.ended || ready.broken { session.up.endAnnounced = true }
    if ready.writable || ready.broken { session.down.writable = true }
    if session.phase == .connecting {
      // Closes a client that is gone; otherwise its bytes stay in the kernel until there is a
      // server.
      if ready.broken { close(session, reset: true) }
      return
    }
    pump(session)
  }

  func serverChanged(_ session: ProxySession, _ ready: Poller.Ready) {
    guard let server = session.server else { return }
    if session.phase == .connecting {
      let code = server.pendingError
      guard code == 0, !ready.broken, ready.writable else {
        failed(session, Self.failureReason(code))
        return connectToServer(session)
      }
      // The server may already have sent something: this event is not repeated, so go on with it.
      established(session, server)
    }
    if ready.readable || ready.ended || ready.broken { session.down.readable = true }
    if ready.ended || ready.broken { session.down.endAnnounced = true }
    if ready.writable || ready.broken { session.up.writable = true }
    pump(session)
  }

  /// Switches to another server after a complete ClientHello went unanswered, if a healthy one is
  /// left.
  func firstByteTimedOut(_ session: ProxySession) {
    guard session.hello != nil, !session.up.sourceEnded,
      shared.table.withLock({ $0.hasHealthyBackend(except: session.tried) })
    else { return }
    session.slowServer = session.backend
    failed(session, "accepted a client and did not answer it in time")
    connectToServer(session)
  }

  // MARK: Moving bytes

  /// Moves all bytes that can be moved, both ways.
  func pump(_ session: ProxySession) {
    guard let server = session.server else { return }
    if session.phase == .awaitingFirstByte {
      guard tryServer(session, server) else { return }
    }
    if session.hello == nil {
      let before = session.up.total
      handleResult(
        session, up: move(&session.up, session.client, server, shared.meter.bytesToBackends))
      if session.up.total != before { session.lastSentAt = now }
    }
    guard session.server == server, session.phase == .open || session.hello == nil else { return }
    let before = session.down.total
    let outcome = move(&session.down, server, session.client, shared.meter.bytesToClients)
    if session.down.total != before { session.lastReceivedAt = now }
    handleResult(session, down: outcome)
    if session.up.targetEnded, session.down.targetEnded { close(session, reset: false) }
  }

  /// Forwards the ClientHello and reads the server's first bytes.
  /// - Returns: whether the session goes on with this server.
  private func tryServer(_ session: ProxySession, _ server: Socket) -> Bool {
    if session.hello != nil, !sendHello(session, server) {
      return serverClosedEarly(session, reset: true)
    }
    guard session.server != nil else { return false }
    guard session.down.readable else { return session.hello == nil }
    switch server.read(into: scratch.bytes) {
    case .bytes(let count):
      if let id = session.backend { shared.answered(id, byCheck: false) }
      session.phase = .open
      session.hello = nil
      session.lastReceivedAt = now
      session.down.total += UInt64(count)
      shared.meter.bytesToClients.increment(UInt64(count))
      if write(
        &session.down, UnsafeRawBufferPointer(rebasing: scratch.bytes[..<count]), session.client)
        != .done
      {
        handleResult(session, down: .targetFailed)
      }
      return session.server != nil
    case .wouldBlock:
      session.down.readable = false
      return session.hello == nil
    case .endOfStream: return serverClosedEarly(session, reset: false)
    case .failed: return serverClosedEarly(session, reset: true)
    }
  }

  /// Forwards the client's bytes, and keeps them while they are a ClientHello.
  /// - Returns: false if the server does not take them.
  private func sendHello(_ session: ProxySession, _ server: Socket) -> Bool {
    while true {
      switch flush(&session.up, server) {
      case .done: break
      case .wouldBlock: return true
      case .failed: return false
      }
      if session.up.sourceEnded {
        if !session.up.targetEnded { server.shutdownOutput() }
        session.up.targetEnded = true
        return true
      }
      guard session.up.readable else { return true }
      switch session.client.read(into: scratch.bytes) {
      case .bytes(let count):
        let bytes = UnsafeRawBufferPointer(rebasing: scratch.bytes[..<count])
        shared.meter.bytesToBackends.increment(UInt64(count))
        if count < scratch.bytes.count, !session.up.endAnnounced { session.up.readable = false }
        if session.hello?.append(bytes) != true { session.hello = nil }
        if session.hello?.isComplete == true { startFirstByteTimeout(session) }
        switch write(&session.up, bytes, server) {
        case .failed: return false
        default: if session.hello == nil { return true }
        }
      case .wouldBlock:
        session.up.readable = false
        return true
      case .endOfStream:
        session.up.sourceEnded = true
      case .failed:
        close(session, reset: true)
        return true
      }
    }
  }

  /// Handles a server that closed before its first byte.
  /// - Returns: whether the session goes on with this server all the same.
  private func serverClosedEarly(_ session: ProxySession, reset: Bool) -> Bool {
    guard session.server != nil else { return false }
    let isEarly = now < session.connectedAt + Duration(options.firstByteTimeout)
    let isToBlame: Bool
    if let hello = session.hello, !session.up.sourceEnded {
      isToBlame = isEarly || hello.isComplete
    } else {
      isToBlame = false
    }
    if isToBlame {
      failed(session, "closed a connection before it said anything")
      connectToServer(session)
      return false
    }
    // The server is not to blame: the client sees the same end as without a proxy.
    if reset {
      close(session, reset: true)
      return false
    }
    session.hello = nil
    session.phase = .open
    return true
  }

  private func handleResult(_ session: ProxySession, up outcome: MoveResult) {
    switch outcome {
    case .idle: break
    case .more: queue(session)
    case .sourceFailed: close(session, reset: true)
    case .targetFailed:
      // Bytes that the server sent before it went away are still to be read.
      discardPending(&session.up)
      session.up.targetEnded = true
      session.up.readable = false
      session.down.readable = true
    }
  }

  private func handleResult(_ session: ProxySession, down outcome: MoveResult) {
    switch outcome {
    case .idle: break
    case .more: queue(session)
    case .sourceFailed: close(session, reset: true)
    case .targetFailed:
      close(session, reset: true)
    }
  }
}
